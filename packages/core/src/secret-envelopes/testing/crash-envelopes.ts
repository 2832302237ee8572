/** The storing of a SecretEnvelope, for the test that simulates a crash at every store call. @module */
import { expect } from '@jest/globals';
import { AuditTrail } from '../../audit/audit-trail.ts';
import { versions } from '../../secrets/secret-record.ts';
import type { Store } from '../../store/store.ts';
import type { CrashScene } from '../../store/testing/kill-everywhere.ts';
import { secretPath as path } from '../../workloads/testing/binding-world.ts';
import { readHistory } from '../secret-history.ts';
import { EnvelopeWorld, forKeeper, keeper } from './envelope-world.ts';

/** Prepares an envelope for a keeper. An envelope for the service is stored by the same transaction. */
export async function prepareEnvelope(store: Store): Promise<CrashScene> {
  const world = new EnvelopeWorld();
  const { barrier, clock } = world;
  world.bind(forKeeper);
  const spec = await world.sign({ holders: [keeper] });
  const ver = clock.nowSeconds();
  const key = versions.getKey(barrier, { path, ver });
  const readVersions = async () => {
    const { newest, latest } = await readHistory({ store, barrier }, path);
    return { newest: newest?.ver, latest: latest?.ver };
  };
  return {
    start: (from, replica) => {
      const audit = new AuditTrail({ replica, barrier, clock });
      return { replica, lastSeq: () => audit.lastSeq, run: () => world.apply(spec, {}, { store: from, audit }) };
    },
    barrier: () => barrier,
    isChange: ({ puts }) => puts.includes(key),
    acts: ['secret.write'],
    expectWhole: async () => {
      const { newest, latest } = await readVersions();
      expect(newest).toBe(latest);
    },
    expectDone: async () => expect(await readVersions()).toEqual({ newest: ver, latest: ver }),
  };
}
