/** Defines the options with which `backup` and `restore` choose a store. @module */
import { clusterOptions } from '../kubernetes/kubectl.ts';
import type { OptionValues } from '../program/command.ts';

export const storeOptions = {
  ...clusterOptions,
  '--config <file>': 'outside Kubernetes: use the SQLite file or the etcd that this server configuration file names',
  '--sqlite-file <file>': 'use this SQLite store, instead of a cluster or a configuration file',
  '--etcd-endpoints <url...>': 'use the etcd with these members, instead of a cluster or a configuration file',
  '--etcd-ca-file <file>': "with --etcd-endpoints: the CA that signs the members' certificates",
  '--etcd-cert-file <file>': 'with --etcd-endpoints: the client certificate',
  '--etcd-key-file <file>': "with --etcd-endpoints: the client certificate's private key",
  '--etcd-prefix <prefix>':
    "the prefix of the installation's keys in etcd; default: the servers' prefix, or letterlock/",
} as const;

export type StoreFlags = OptionValues<typeof storeOptions>;
