/** Stores the fingerprint that each installation of the chart had when this machine last reached it. @module */
import { join } from 'node:path';
import { hash } from '@letterlock/protocol';
import type { ClusterService } from '../kubernetes/find-service.ts';
import type { Context } from '../program/context.ts';
import { createRecordReader, SharedFile } from './json-file.ts';
import { storeOrWarn } from './own-folder.ts';

/** The entry of one installation in `known-clusters.json`. */
export interface KnownCluster {
  readonly fingerprint: string | undefined;
  /** Replaces the fingerprint, or warns if the file cannot be written. */
  record(fingerprint: string): void;
  forget(): void;
}

/** Reads the entry of an installation. */
export function readKnownCluster({ folders, output }: Context, service: ClusterService): KnownCluster {
  const warn = (text: string): void => output.warn(text);
  const file = new SharedFile(join(folders.config, 'known-clusters.json'), createRecordReader(hash), {}, warn);
  const key = `${service.uid}/${service.isTransient ? 'transient' : 'durable'}`;
  return {
    fingerprint: file.read()[key],
    record: (fingerprint) =>
      void storeOrWarn(warn, 'A later change of the service’s fingerprint would go unnoticed', () =>
        file.change((all) => (all[key] === fingerprint ? all : { ...all, [key]: fingerprint })),
      ),
    forget: () => file.change((all) => Object.fromEntries(Object.entries(all).filter(([each]) => each !== key))),
  };
}
