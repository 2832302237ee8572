import { describe, expect, test } from '@jest/globals';
import type { KeyRequest } from '@letterlock/client';
import type { Witness } from '@letterlock/keeper';
import { podToWriteTo } from './keep-bindings.ts';

const place = { namespace: 'shop', binding: 'jobs', secret: 'token' };
const secrets = [{ name: 'token', opens: 'Once' }, { name: 'db' }];
const requestOf = (name: string, once: readonly string[]): KeyRequest =>
  ({ pod: { name }, keyset: { id: `key of ${name}` }, secrets: [], once }) as unknown as KeyRequest;

/** The answers of the service, one for each look. */
function find(looks: readonly (readonly KeyRequest[])[], spec: object = {}, secret = place.secret) {
  const warnings: string[] = [];
  const answers = [...looks];
  const output = { note: () => undefined, warn: (text: string) => void warnings.push(text) };
  const client = { keyRequests: async () => answers.shift() ?? [] };
  const witness: Witness = {
    binding: async () => ({ spec: { keyHeldBy: 'Pod', secrets, ...spec } }),
    verify: async (_place, _binding, { pod }) =>
      pod.name === 'thief'
        ? { reason: 'key_not_logged', says: 'the log does not name the key' }
        : { understandsPlans: false, isAnchored: false, trustsSigner: true, trustedKeepers: undefined, warnings: [] },
  };
  const context = { output, signal: new AbortController().signal } as never;
  return {
    warnings,
    found: podToWriteTo(context, { client, identity: { id: 'W' } } as never, { ...place, secret }, witness),
  };
}

describe('podToWriteTo()', () => {
  test('gives the key of the first pod that waits for the secret and is what the cluster shows', async () => {
    const looks = [[requestOf('other', ['mail'])], [requestOf('thief', ['token']), requestOf('job-1', ['token'])]];
    const { found, warnings } = find(looks);
    expect(await found).toEqual({ id: 'key of job-1' });
    expect(warnings).toEqual(['Passes over the pod thief: the log does not name the key.']);
  });

  test.each([
    { name: 'a secret that all pods read', secret: 'db' },
    { name: 'a binding whose key the service holds', spec: { keyHeldBy: 'Service' } },
  ])('gives nothing for $name', async ({ spec, secret }) => {
    expect(await find([], spec, secret).found).toBeUndefined();
  });
});
