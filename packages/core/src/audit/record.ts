/**
 * Defines the audit record: who did what to which object, by which factor, and with which outcome. Records hold paths
 * and the reason that a caller gave, but never content, keys or tokens.
 * @module
 */
import { formatWhyObject, whyAct } from '@letterlock/protocol';

export const auditActs = [
  'wrap.store',
  'wrap.open',
  'wrap.redeliver',
  'wrap.acknowledge',
  'wrap.revoke',
  'wrap.status',
  'wrap.burn',
  'wrap.expire',
  'wrap.purge',
  'secret.write',
  'secret.read',
  'secret.list',
  'secret.versions',
  'secret.destroy',
  'secret.expire',
  'key.pass',
  'identity.register',
  'identity.rotate',
  'identity.put',
  'identity.revoke',
  'identity.read',
  'grant.put',
  'grant.delete',
  'grant.list',
  'explain',
  'init',
  'unseal.share',
  'unseal',
  'seal',
  'share.ack',
  'authority.create',
  'authority.publish',
  'authority.switch',
  'authority.retire',
  'peer.unseal',
  'peer_unseal.set',
  'images.set',
  'workload.enrol',
  'workload.renew',
  'workload.restart',
  'workload.token',
  'workload.revoke',
  'workload.alarm',
  'binding.key',
  'binding.purge',
  /** Fills a number whose transaction had no answer and is now known not to have happened, or lists such numbers. */
  'audit.void',
  /** The service deletes all records up to a checkpoint, since their time is over. */
  'audit.purge',
  /** Holds the reason that the caller gave for the record before it. */
  whyAct,
] as const;
export type AuditAct = (typeof auditActs)[number];

/**
 * How the caller proved itself. `admin`: signature inside the body; `configuration`: applied at initialisation; `service`: the
 * sweeper; `peer`: an attested boot key; `svid`: a pod's certificate; `svid-token`: that and its application's token;
 * `token`: a key that a pod's token has registered for a short time; `mtls`: a TLS client certificate;
 * `connection`: an earlier proof that signed the connection in.
 */
export type AuditFactor =
  'proof' | 'mtls' | 'connection' | 'admin' | 'configuration' | 'service' | 'peer' | 'svid' | 'svid-token' | 'token';
export type AuditListener = 'direct' | 'agent' | 'peer' | 'none';
/** What bound the proof to the connection. */
export type ChannelBindingKind = 'exporter' | 'key' | 'none';

/** What the deciding code knows; the trail adds v, rep, seq, at and void. */
export interface AuditFacts {
  readonly act: AuditAct;
  /** Identity id of the caller, or `service`. */
  readonly who: string;
  readonly factor: AuditFactor;
  readonly listener: AuditListener;
  readonly cb: ChannelBindingKind;
  /** Logical name of the object: `wrap/<id>`, `secret/<path>` or `secret/<path>#<version>`, `id/<id>`, `grant/<who>`, `sys/seal`, a pod's SPIFFE id, `bk/<namespace>/<binding>`. */
  readonly obj: string;
  readonly outcome: 'ok' | 'refused';
  /** Lower snake case reason; `ok` for success. */
  readonly reason: string;
  /** Request id. */
  readonly req: string;
  /** The reason that the caller gave. It is stored as a second record; see `withWhyRecord`. */
  readonly why?: string;
}
export interface AuditRecord extends Omit<AuditFacts, 'why'> {
  readonly v: 1;
  /** Replica id: first 8 bytes of the boot TLS key's thumbprint, b64u, 11 characters. */
  readonly rep: string;
  readonly seq: number;
  /** Seconds. */
  readonly at: number;
  /** Earlier numbers of this replica whose transaction did not happen. */
  readonly void: readonly number[];
}

/** What a proven caller did. */
export function factsOfCaller(
  caller: Pick<AuditFacts, 'factor' | 'listener'> & {
    readonly id: string;
    readonly binding: AuditFacts['cb'];
    readonly requestId: string;
    readonly why?: string | undefined;
  },
  act: AuditAct,
  obj: string,
): AuditFacts {
  return {
    act,
    who: caller.id,
    factor: caller.factor,
    listener: caller.listener,
    cb: caller.binding,
    obj,
    outcome: 'ok',
    reason: 'ok',
    req: caller.requestId,
    ...(caller.why === undefined ? {} : { why: caller.why }),
  };
}

/** Returns the facts of every record to store: the given ones, and an `audit.why` record if the caller gave a reason. */
export function withWhyRecord(facts: AuditFacts): readonly AuditFacts[] {
  if (facts.why === undefined) return [facts];
  // The outcome is always `ok`, so that programs which count refusals do not count one twice.
  return [facts, { ...facts, act: whyAct, obj: formatWhyObject(facts.obj, facts.why), outcome: 'ok', reason: 'ok' }];
}

/** What the service did by itself. @param req - what made it do so, in the place of a request's id */
export function factsOfService(act: AuditAct, obj: string, req: string): AuditFacts {
  return {
    act,
    who: 'service',
    factor: 'service',
    listener: 'none',
    cb: 'none',
    obj,
    outcome: 'ok',
    reason: 'ok',
    req,
  };
}

/** What the configuration asks for at initialisation. */
export function factsOfConfiguration(act: AuditAct, obj: string): AuditFacts {
  return { ...factsOfService(act, obj, 'configuration'), factor: 'configuration' };
}
