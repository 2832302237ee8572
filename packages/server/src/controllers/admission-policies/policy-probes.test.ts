import { afterEach, beforeEach, describe, expect, jest, test } from '@jest/globals';
import { pino } from 'pino';
import { ApiError, type ApiRequest } from '../../kube/api-client.ts';
import { FakeApi } from '../../kube/testing/fake-api.ts';
import { runPolicyProbes, probePolicies, type RunningPolicyProbes } from './policy-probes.ts';

const namespace = 'letterlock-system';
const pod = 'letterlock-server-0';
const tokens = `/api/v1/namespaces/${namespace}/serviceaccounts/letterlock-server/token`;
const secrets = `/api/v1/namespaces/${namespace}/secrets`;
/** Creates a predicate for requests whose body contains this text. */
const bodyIncludes =
  (text: string) =>
  ({ body = {} }: ApiRequest): boolean =>
    JSON.stringify(body).includes(text);

/** Matches, for each policy, the request that only this policy rejects. */
const policies: Readonly<Record<string, (request: ApiRequest) => boolean>> = {
  token: bodyIncludes('"audiences":["letterlock-enrol:prod.example"]'),
  'boot-token': bodyIncludes('"audiences":["letterlock-boot:prod.example:'),
  'server-token': bodyIncludes('"audiences":["letterlock-guard-trial"]'),
  'server-secrets': bodyIncludes('"kubernetes.io/service-account.name":"letterlock-server"'),
};
const names = Object.keys(policies);

let api: FakeApi;
let logged: string[];
beforeEach(async () => {
  api = new FakeApi();
  logged = [];
  await api.send({
    method: 'POST',
    path: `/api/v1/namespaces/${namespace}/pods`,
    body: { metadata: { name: pod }, spec: { serviceAccountName: 'letterlock-server' } },
  });
  api.responses.set(tokens, () => ({ status: { token: 'a.secret.token' } }));
});

const run = () =>
  probePolicies({
    api,
    namespace,
    pod,
    trustDomain: 'prod.example',
    log: pino({}, { write: (line: string) => void logged.push(line) }),
  });

describe('probePolicies()', () => {
  test('logs nothing when every policy rejects its probe', async () => {
    api.rejects = (request) => names.some((name) => policies[name]!(request));
    expect([...(await run())]).toEqual(expect.arrayContaining(names.map((name) => [name, false])));
    expect(logged).toEqual([]);
  });

  test.each(names)(
    'reports only %s when it allows its probe, and neither logs a token nor creates a Secret',
    async (gone) => {
      api.rejects = (request) => names.some((name) => name !== gone && policies[name]!(request));
      expect([...(await run())].filter(([, isOpen]) => isOpen)).toEqual([[gone, true]]);
      expect(logged).toHaveLength(1);
      expect(logged[0]).toContain(`"guard":"letterlock-${gone}"`);
      expect(logged[0]).not.toContain('a.secret.token');
      const { items } = (await api.send({ method: 'GET', path: secrets })) as { readonly items: readonly unknown[] };
      expect(items).toEqual([]);
    },
  );

  test('treats a 403 response as inconclusive, not as a working policy', async () => {
    api.rejects = ({ path }) => path === secrets;
    api.responses.set(tokens, () => {
      throw new ApiError(403, 'Forbidden');
    });
    expect([...(await run())]).toEqual([['server-secrets', false]]);
    expect(logged).toHaveLength(3);
  });
});

describe('runPolicyProbes()', () => {
  const minute = 60_000;
  let isLeading: boolean;
  let isOpen: boolean;
  let probes: number;
  let conclusive: string[];
  let running: RunningPolicyProbes;

  beforeEach(() => {
    jest.useFakeTimers();
    [isLeading, isOpen, probes, conclusive] = [true, false, 0, names];
    running = runPolicyProbes(
      async () => {
        probes += 1;
        return new Map(conclusive.map((name) => [name, name === 'token' && isOpen]));
      },
      () => isLeading,
      pino({ level: 'silent' }),
    );
  });
  afterEach(async () => {
    await running.stop();
    jest.useRealTimers();
  });

  test('probes soon after startup, and then every ten minutes', async () => {
    await jest.advanceTimersByTimeAsync(5000);
    expect([probes, running.outcomes().get('token')]).toEqual([1, false]);
    await jest.advanceTimersByTimeAsync(9 * minute);
    expect(probes).toBe(1);
    await jest.advanceTimersByTimeAsync(minute + 5000);
    expect(probes).toBe(2);
  });

  test('probes every minute while a policy is not enforced', async () => {
    isOpen = true;
    await jest.advanceTimersByTimeAsync(5000);
    expect(running.outcomes().get('token')).toBe(true);
    isOpen = false;
    await jest.advanceTimersByTimeAsync(minute + 5000);
    expect([probes, running.outcomes().get('token')]).toEqual([2, false]);
  });

  test('probes again after a minute if one probe was inconclusive', async () => {
    conclusive = names.slice(1);
    await jest.advanceTimersByTimeAsync(5000);
    conclusive = names;
    await jest.advanceTimersByTimeAsync(minute + 5000);
    expect([probes, running.outcomes().size]).toEqual([2, names.length]);
  });

  test('probes only on the leader, and discards its results when it loses leadership', async () => {
    isLeading = false;
    await jest.advanceTimersByTimeAsync(minute);
    expect(probes).toBe(0);
    isLeading = true;
    await jest.advanceTimersByTimeAsync(5000);
    expect(running.outcomes().size).toBe(names.length);
    isLeading = false;
    expect(running.outcomes().size).toBe(0);
    await jest.advanceTimersByTimeAsync(5000);
    isLeading = true;
    expect(running.outcomes().size).toBe(0);
  });
});
