/** Tests that the transcript and the status of an unseal include the latest audit checkpoint. @module */
import { describe, expect, test } from '@jest/globals';
import { generateSigningKey, importVerifyingKey, openJws, type SigningKey } from '@letterlock/crypto';
import { encodeUtf8, transcriptClaims, typ } from '@letterlock/protocol';
import { checkpointPaths } from '../audit/checkpoint-paths.ts';
import { Checkpoints } from '../audit/checkpoints.ts';
import { FakeSink } from '../audit/testing/fake-sink.ts';
import { SealWorld } from './testing/seal-world.ts';

/** Starts a sealed process on an installation whose first process has written a checkpoint. */
async function checkpointed(keyOf: (instance: SigningKey) => SigningKey = (key) => key) {
  const first = await SealWorld.unsealed();
  const { audit, instanceKey } = first.installation.unsealed!;
  const { store, clock } = first;
  const sink = new FakeSink();
  const checkpoints = new Checkpoints({ store, trail: audit, clock, sink, rolledBack: () => undefined });
  checkpoints.use(keyOf(instanceKey));
  await checkpoints.write();
  const [head] = (await store.range({ key: checkpointPaths.head })).entries;
  return { world: await first.restarted(), jws: new TextDecoder().decode(head!.value) };
}

async function checkpointInTranscript(world: SealWorld): Promise<string | undefined> {
  const transcript = await world.unseal();
  const key = importVerifyingKey(world.installation.configuration!.sik);
  return openJws(transcript, { typ: typ.transcript, key, claims: transcriptClaims }).ckpt;
}

describe('the transcript', () => {
  test('includes the latest checkpoint', async () => {
    const { world, jws } = await checkpointed();
    expect(await checkpointInTranscript(world)).toBe(jws);
  });

  test('omits a checkpoint that another key signed', async () => {
    const { world } = await checkpointed(() => generateSigningKey('P-256'));
    expect(await checkpointInTranscript(world)).toBeUndefined();
  });

  test('omits a malformed checkpoint', async () => {
    const { world } = await checkpointed();
    const put = { do: 'put', key: checkpointPaths.head, value: encodeUtf8('something else') } as const;
    await world.store.transact({ compare: [], then: [put] });
    expect(await checkpointInTranscript(world)).toBeUndefined();
  });
});

describe('the status of an unseal', () => {
  test('shows the latest checkpoint both while sealed and after the unseal', async () => {
    const { world, jws } = await checkpointed();
    expect(await world.installation.lastCheckpoint()).toBe(jws);
    await world.unseal();
    expect(await world.installation.lastCheckpoint()).toBe(jws);
  });

  test('shows no checkpoint if another key signed it, or if there is none', async () => {
    const { world } = await checkpointed(() => generateSigningKey('P-256'));
    expect(await world.installation.lastCheckpoint()).toBeUndefined();
    expect(await (await SealWorld.unsealed()).installation.lastCheckpoint()).toBeUndefined();
  });
});
