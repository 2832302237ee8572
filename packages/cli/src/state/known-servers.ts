/**
 * The pins of servers: which instance key answers at which address, and the commitments of this admin's shares. A changed key
 * is the alarm, so no pin is replaced unasked.
 * @module
 */
import { join } from 'node:path';
import { answer, array, boolean, imageDigest, integer, matching, optional, seconds } from '@letterlock/protocol';
import { anyText, recordOf, SharedFile } from './json-file.ts';
import type { Warn } from './own-folder.ts';

/** Commitment of one admin's share; the pin of it is what stops a substituted seal configuration. */
const sharePin = answer({
  /** Id of the installation, 22 characters. */
  instance: anyText,
  generation: integer(),
  /** 43 characters. */
  commitment: anyText,
  /** Boot fingerprint of the process that was seen, verified, when the share was checked. */
  boot: anyText,
});
export type SharePin = ReturnType<typeof sharePin>;

/** A Kubernetes cluster: who signs tokens there, where the service runs, and which of its images are right. */
const clusterPin = answer({
  issuer: anyText,
  /** Public JWKs with `kid`. */
  keys: array(recordOf(anyText), Infinity, 1),
  namespace: anyText,
  serviceAccount: anyText,
  /** Digests of server images; none: images are not compared. */
  images: array(imageDigest, Infinity),
  /** Whether this user can ask the cluster itself, with kubectl. */
  isReachable: boolean,
  /** As kubectl was told, when it was pinned. */
  kubeconfig: optional(anyText),
  context: optional(anyText),
  pinnedAt: seconds,
});
export type ClusterPin = ReturnType<typeof clusterPin>;

const thumbprint = matching(/^[A-Za-z0-9_-]{43}$/, 'a thumbprint');
const knownServer = answer({
  /** Thumbprint of the instance key. */
  fingerprint: thumbprint,
  /** Id of the installation, 22 characters. */
  instance: anyText,
  trustDomain: anyText,
  pinnedAt: seconds,
  /** PEM of what the server presented when it was pinned: what `curl --cacert` takes. */
  certificates: optional(array(anyText, Infinity)),
  /** Admin id → pin. */
  shares: optional(recordOf(sharePin)),
  /** Thumbprints of the static identities that may attest its processes; absent: none was met. */
  bootIdentities: optional(array(thumbprint, Infinity)),
  /** The cluster that attests its processes; absent: none is pinned. */
  cluster: optional(clusterPin),
  /** Number of the last checkpoint that it has shown; absent: none. */
  checkpoint: optional(integer()),
  /** Boot fingerprint → when that process was last seen sealed with a share from here. */
  waiting: optional(recordOf(seconds)),
  /** Set by `trust add --address`: commands without an address use this one, in this order and with these `--dial` values. */
  remembered: optional(answer({ order: integer(), dial: array(anyText, Infinity) })),
});
export type KnownServer = ReturnType<typeof knownServer>;
const knownServers = recordOf(knownServer);
export type KnownServers = Readonly<Record<string, KnownServer>>;

/** A service that commands use when they are given no address. */
export interface RememberedService {
  readonly fingerprint: string;
  readonly addresses: readonly string[];
  readonly dial: readonly string[];
}

/** Origin → pin, in `known-servers.json`. */
export class KnownServersFile {
  readonly path: string;
  readonly #file: SharedFile<KnownServers>;

  constructor(folder: string, warn?: Warn) {
    this.path = join(folder, 'known-servers.json');
    this.#file = new SharedFile(this.path, knownServers, {}, warn);
  }

  all(): KnownServers {
    return this.#file.read();
  }

  find(origin: string): KnownServer | undefined {
    const all = this.all();
    return Object.hasOwn(all, origin) ? all[origin] : undefined;
  }

  /** What all addresses of an installation have in common, by the thumbprint of its instance key. */
  installation(fingerprint: string) {
    const own = Object.values(this.all()).filter((server) => server.fingerprint === fingerprint);
    return {
      bootIdentities: [...new Set(own.flatMap(({ bootIdentities = [] }) => bootIdentities))],
      cluster: own.find(({ cluster }) => cluster !== undefined)?.cluster,
      checkpoint: Math.max(0, ...own.map(({ checkpoint = 0 }) => checkpoint)),
      // A share is of the installation, not of the address where it was checked.
      shares: new Map(own.toReversed().flatMap(({ shares = {} }) => Object.entries(shares))),
      waiting: new Map(own.flatMap(({ waiting = {} }) => Object.entries(waiting))),
    };
  }

  put(origin: string, server: KnownServer): void {
    this.#file.change((all) => ({ ...all, [origin]: server }));
  }

  /**
   * Remembers pinned addresses for commands that name none, instead of the earlier addresses of the same service.
   * @param isOnly - Whether the addresses of other services are forgotten too.
   */
  remember(origins: readonly string[], dial: readonly string[], isOnly: boolean): void {
    this.#file.change((all) => {
      const fingerprint = all[origins[0]!]?.fingerprint;
      const entries = Object.entries(all).map(([origin, server]): readonly [string, KnownServer] => {
        const order = origins.indexOf(origin);
        if (order >= 0) return [origin, { ...server, remembered: { order, dial } }];
        const { remembered: _, ...forgotten } = server;
        return [origin, isOnly || server.fingerprint === fingerprint ? forgotten : server];
      });
      return Object.fromEntries(entries);
    });
  }

  /** Lists the services whose addresses are remembered. */
  remembered(): readonly RememberedService[] {
    const entries = Object.entries(this.all())
      .flatMap(([origin, { fingerprint, remembered }]) => (remembered ? [{ origin, fingerprint, ...remembered }] : []))
      .toSorted((a, b) => a.order - b.order);
    return Array.from(
      Map.groupBy(entries, ({ fingerprint }) => fingerprint),
      ([fingerprint, own]) => ({
        fingerprint,
        addresses: own.map(({ origin }) => origin),
        dial: own[0]!.dial,
      }),
    );
  }

  /** Changes the entry of each address of an installation. */
  changeAll(fingerprint: string, change: (server: KnownServer) => KnownServer): void {
    this.#file.change((all) => {
      const own = Object.entries(all).filter(([, server]) => server.fingerprint === fingerprint);
      if (own.length === 0) return all;
      return { ...all, ...Object.fromEntries(own.map(([origin, server]) => [origin, change(server)] as const)) };
    });
  }

  /** @returns whether there was one. */
  remove(origin: string): boolean {
    const isKnown = this.find(origin) !== undefined;
    if (isKnown)
      this.#file.change((all) => Object.fromEntries(Object.entries(all).filter(([each]) => each !== origin)));
    return isKnown;
  }

  pinShare(origin: string, adminId: string, pin: SharePin): void {
    this.#file.change((all) => {
      const server = Object.hasOwn(all, origin) ? all[origin] : undefined;
      if (server === undefined) throw new TypeError('Cannot pin a share: the server is not pinned');
      return { ...all, [origin]: { ...server, shares: { ...server.shares, [adminId]: pin } } };
    });
  }
}
