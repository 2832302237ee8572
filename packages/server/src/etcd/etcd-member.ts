/**
 * One member of the etcd cluster and the calls that are made to it: the only place where the client library is constructed. No call is tried again: what became
 * of one without an answer is for the caller to read (docs/protocol.md#9-storage).
 * @module
 */
import { noop } from 'cockatiel';
import { Etcd3, type IRangeRequest, type IRangeResponse, type ITxnRequest, type ITxnResponse } from 'etcd3';
import { countsNestedWrites, type VersionedMember } from './etcd-version.ts';

/** PEM files' contents; all three are needed. */
export interface EtcdCredentials {
  /** Who may have signed the members' certificates. */
  readonly ca: string;
  readonly certificate: string;
  readonly key: string;
}

/** What a member says of itself. Shape: decimal integers as strings. */
export interface MemberStatus {
  readonly revision: string;
  readonly databaseBytes: string;
  readonly usedBytes: string;
}

/** A member; every call ends by its deadline, and answers are as the member gave them. Its version is that of its last status. */
export interface EtcdMember extends VersionedMember {
  readonly endpoint: string;
  range(request: IRangeRequest): Promise<IRangeResponse>;
  transact(request: ITxnRequest): Promise<ITxnResponse>;
  /** Forgets what was changed before a revision. @param o - `isPhysical`: wait until this member's database has free pages instead */
  compact(revision: number, o?: { readonly isPhysical: boolean }): Promise<void>;
  status(): Promise<MemberStatus>;
  /** Gives free pages back to the file system; the member answers nothing meanwhile. */
  defragment(): Promise<void>;
  /** Alarms that are raised anywhere in the cluster. */
  alarms(): Promise<readonly { readonly memberID: string; readonly alarm: string }[]>;
  disarm(alarm: { readonly memberID: string; readonly alarm: string }): Promise<void>;
  /** Connects anew for the next call; calls under way end on the connection that they began on. */
  renew(credentials: EtcdCredentials): void;
  close(): void;
}

export interface MemberOptions {
  readonly endpoint: string;
  /** Undefined: plain text, for a member on this machine's loopback in tests. */
  readonly credentials: EtcdCredentials | undefined;
  /** Time for one call. */
  readonly timeoutMilliseconds: number;
}

/** Longest answer that is taken in, bytes: a page of many small records, or a few of the largest. */
export const answerLimitBytes = 16_777_216;
/** A member walks or rewrites its whole file meanwhile: some seconds for each GiB. */
const wholeFileMilliseconds = 600_000;

const channelOptions = {
  // etcd answers pings more often than every 5 s, or without a call, by closing the connection.
  'grpc.keepalive_time_ms': 10_000,
  'grpc.keepalive_timeout_ms': 3000,
  'grpc.keepalive_permit_without_calls': 0,
  'grpc.enable_retries': 0,
  // Statistics of each call, which nobody reads.
  'grpc.enable_channelz': 0,
  'grpc.initial_reconnect_backoff_ms': 100,
  'grpc.max_reconnect_backoff_ms': 2000,
  'grpc.max_receive_message_length': answerLimitBytes,
  // What the environment or the DNS says must not decide where records go.
  'grpc.service_config_disable_resolution': 1,
  'grpc.enable_http_proxy': 0,
} as const;

/** One connection, kept until nothing is under way on it. */
interface Connection {
  readonly client: Etcd3;
  underWay: number;
  isOld: boolean;
}

/** The library's own client of a member; it connects with the first call. */
export function createClient(endpoint: string, credentials: EtcdCredentials | undefined): Etcd3 {
  return new Etcd3({
    hosts: endpoint,
    // By default three attempts of everything, transactions included, and a circuit breaker that turns one fault into 5 s of them.
    faultHandling: { global: noop, host: () => noop },
    grpcOptions: channelOptions,
    ...(credentials === undefined
      ? {}
      : {
          credentials: {
            rootCertificate: Buffer.from(credentials.ca),
            certChain: Buffer.from(credentials.certificate),
            privateKey: Buffer.from(credentials.key),
          },
        }),
  });
}

function connect(endpoint: string, credentials: EtcdCredentials | undefined): Connection {
  return { client: createClient(endpoint, credentials), underWay: 0, isOld: false };
}

/** Makes the client of one member; it connects with the first call. */
export function connectMember({ endpoint, credentials, timeoutMilliseconds }: MemberOptions): EtcdMember {
  let current = connect(endpoint, credentials);
  let version: string | undefined;
  let counts: boolean | undefined;
  const call = async <T>(ask: (client: Etcd3) => Promise<T>): Promise<T> => {
    const used = current;
    used.underWay += 1;
    try {
      return await ask(used.client);
    } finally {
      used.underWay -= 1;
      if (used.isOld && used.underWay === 0) used.client.close();
    }
  };
  const within = (milliseconds = timeoutMilliseconds) => ({ deadline: Date.now() + milliseconds });
  return {
    endpoint,
    get version() {
      return version;
    },
    get countsNestedWrites() {
      return counts;
    },
    range: (request) => call(({ kv }) => kv.range(request, within())),
    transact: (request) => call(({ kv }) => kv.txn(request, within())),
    async compact(revision, { isPhysical } = { isPhysical: false }) {
      const deadline = within(isPhysical ? wholeFileMilliseconds : undefined);
      await call(({ kv }) => kv.compact({ revision, physical: isPhysical }, deadline));
    },
    async status() {
      const status = await call(({ maintenance }) => maintenance.status(within()));
      const { header, dbSize, dbSizeInUse } = status;
      ({ version } = status);
      counts = countsNestedWrites(version);
      return { revision: header.revision, databaseBytes: dbSize, usedBytes: dbSizeInUse };
    },
    async defragment() {
      await call(({ maintenance }) => maintenance.defragment(within(wholeFileMilliseconds)));
    },
    async alarms() {
      return (await call(({ maintenance }) => maintenance.alarm({ action: 'Get' }, within()))).alarms;
    },
    async disarm({ memberID, alarm }) {
      const request = { action: 'Deactivate', memberID, alarm: alarm as 'Nospace' } as const;
      await call(({ maintenance }) => maintenance.alarm(request, within()));
    },
    renew(renewed) {
      const old = current;
      current = connect(endpoint, renewed);
      old.isOld = true;
      if (old.underWay === 0) old.client.close();
    },
    close: () => current.client.close(),
  };
}
