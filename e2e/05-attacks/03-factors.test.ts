/**
 * Attacks the service with stolen and mismatched tokens and certificates. The test acts as a pod's agent. It first
 * enrols and writes successfully, so each later refusal is due to the one thing that the attack changes.
 * @module
 */
import { createIdentity } from '@letterlock/client';
import type { Step } from '../run/story.ts';
import type { World } from '../run/world.ts';
import { LogWatcher } from '../run/server-log.ts';
import { ci, serviceNamespace, writes } from './names.ts';
import { stopAgent, buildBlockedPod, unblockAgent, getTunnelSource, waitForAgent } from './blocked-agents.ts';
import { audiences, createSelfSignedCredentials, mintToken, catchRefusal, Thief, type Credentials } from './thief.ts';

const victim = { namespace: ci, pod: 'victim' };
/** The key and certificate that the test enrolled as the victim pod's agent. */
const victimCredentials = new WeakMap<World, Credentials>();

function getVictimCredentials(world: World): Credentials {
  const credentials = victimCredentials.get(world);
  if (credentials === undefined) throw new Error("The test has not enrolled as the victim's agent yet");
  return credentials;
}

const mintWriterToken = (world: World, pod: string): string =>
  mintToken(world, { namespace: ci, pod }, audiences.write);
const readApiToken = (world: World, pod: string): string =>
  world.kubectl(`-n ${ci} exec ${pod} -c place -- cat /var/run/secrets/kubernetes.io/serviceaccount/token`).trim();

interface Attack {
  readonly title: string;
  /** The error code that the thief receives. */
  readonly code: string;
  /** The reason that the server logs. */
  readonly reason: string;
  /** The pod that the thief connects from. Defaults to the victim. */
  readonly pod?: string;
  readonly run: (thief: Thief, world: World) => Promise<unknown>;
}

/** The attacks. Each differs in one respect from the successful enrolment or write of the first two steps. */
const attacks: readonly Attack[] = [
  {
    title: 'an enrolment with the token of another pod',
    code: 'denied',
    reason: 'source_address',
    run: (thief, world) => thief.enrol(mintToken(world, { namespace: ci, pod: 'writer' }, audiences.enrol)),
  },
  {
    title: 'an enrolment with a writer token',
    code: 'denied',
    reason: 'token_not_authenticated',
    run: (thief, world) => thief.enrol(mintWriterToken(world, 'victim')),
  },
  {
    title: "an enrolment with the pod's Kubernetes API token",
    code: 'denied',
    reason: 'token_not_authenticated',
    run: (thief, world) => thief.enrol(readApiToken(world, 'victim')),
  },
  {
    title: "a write with the pod's Kubernetes API token",
    code: 'denied',
    reason: 'token_not_authenticated',
    run: (thief, world) => thief.write(getVictimCredentials(world), readApiToken(world, 'victim'), 'stolen'),
  },
  {
    title: 'the certificate of one pod with the token of another',
    code: 'denied',
    reason: 'token_other_pod',
    run: (thief, world) => thief.write(getVictimCredentials(world), mintWriterToken(world, 'writer'), 'stolen'),
  },
  {
    title: 'a write with a valid certificate and no token',
    code: 'denied',
    reason: 'writer_token_missing',
    run: (thief, world) => thief.write(getVictimCredentials(world), undefined, 'stolen'),
  },
  {
    title: 'a write with a valid token and a self-signed certificate',
    code: 'bad_proof',
    reason: 'cert_chain',
    run: (thief, world) => thief.write(createSelfSignedCredentials(), mintWriterToken(world, 'victim'), 'stolen'),
  },
  {
    title: 'a read by a ServiceAccount that has a listed name but is in another namespace',
    code: 'not_found',
    reason: 'binding_selects_not',
    pod: 'namesake',
    run: async (thief, world) => {
      const token = mintToken(world, { namespace: ci, pod: 'namesake' }, audiences.enrol);
      await thief.read(await thief.enrol(token), 'orders');
    },
  },
];

async function checkRefused(world: World, { code, reason, pod = 'victim', run }: Attack): Promise<void> {
  using thief = await Thief.in(world, getTunnelSource(pod));
  const lines = new LogWatcher(world, serviceNamespace);
  const found = await catchRefusal(() => run(thief, world));
  if (found === undefined) throw new Error('token accepted');
  if (found !== code) throw new Error(`The service responded with ${found}, expected ${code}`);
  await lines.waitForRefusal(reason);
  writes.assertNoOtherWrite(world);
}

/**
 * Enrols as the agent of a new pod, calls `end` to trigger a revocation, and checks that the certificate stops working.
 */
async function checkRevocation(world: World, pod: string, end: () => Promise<void> | void): Promise<void> {
  world.apply([buildBlockedPod(await world.image('app'), pod)]);
  await waitForAgent(world, pod);
  let credentials: Credentials;
  {
    using thief = await Thief.in(world, getTunnelSource(pod));
    credentials = await thief.enrol(mintToken(world, { namespace: ci, pod }, audiences.enrol));
    writes.count(world, await thief.write(credentials, mintWriterToken(world, pod), 'kept'));
  }
  const token = mintWriterToken(world, pod);
  const revoked = new LogWatcher(world, serviceNamespace);
  await end();
  await revoked.waitForLine('that it revoked the workload', ({ msg }) => msg === 'Revoked a workload', 60);
  await checkRefused(world, {
    title: '',
    code: 'bad_proof',
    reason: 'key_unknown',
    run: (thief) => thief.write(credentials, token, 'stolen'),
  });
}

/** Checks that a double enrolment is reported by an event for the pod's owner, and by a metric for the operator. */
async function demandAlarm(world: World, pod: string): Promise<void> {
  await world.eventually(
    'no DoubleEnrolment event appeared',
    () => {
      const which = `reason=DoubleEnrolment,type=Warning,involvedObject.name=${pod}`;
      return world.kubectl(`-n ${ci} get events --field-selector=${which} -o name`) !== '';
    },
    90,
  );
  const url = `http://letterlock-health.${serviceNamespace}.svc:9090/metrics`;
  const metrics = world.kubectl(`-n ${ci} exec writer -c app -- curl -sf --max-time 5 ${url}`);
  if (!/^letterlock_enrolment_alarms_total [1-9]/m.test(metrics))
    throw new Error('letterlock_enrolment_alarms_total is still zero');
}

/**
 * Checks that a thief who enrols before the agent triggers the alarm, and loses access once the pod is deleted, as the
 * alarm advises.
 */
async function checkThiefEnrolsFirst(world: World): Promise<void> {
  const pod = 'overtaken';
  await checkRevocation(world, pod, async () => {
    using _ = unblockAgent(world, pod);
    await demandAlarm(world, pod);
    const path =
      '{.status.containerStatuses[0].started} {.status.initContainerStatuses[?(@.name=="letterlock-agent")].started}';
    const started = world.kubectl(['-n', ci, 'get', 'pod', pod, '-o', `jsonpath=${path}`]);
    if (started !== 'false false')
      throw new Error(`Expected neither the application nor the agent to have started: ${started}`);
    // The agent is refused only on a later attempt. For ten seconds, the service allows for an unreported restart.
    const log = (): string => world.kubectl(`-n ${ci} logs ${pod} -c letterlock-agent`);
    await world.eventually(
      'the agent did not log that it was refused',
      () => log().includes('"because":"Refused"'),
      60,
    );
    world.kubectl(`-n ${ci} delete pod ${pod} --wait=true`);
  });
}

async function checkSecondKeyRefused(world: World): Promise<void> {
  using thief = await Thief.in(world, getTunnelSource('victim'));
  const identity = createIdentity({ name: 'thief' });
  const token = mintToken(world, victim, audiences.enrol);
  const lines = new LogWatcher(world, serviceNamespace);
  const attempt = async (): Promise<string> => {
    const code = await catchRefusal(() => thief.enrol(token, identity));
    if (code === undefined) throw new Error('token accepted');
    return code;
  };
  // At first, the second key could belong to a restarted agent whose restart the kubelet has not reported yet.
  const first = await attempt();
  if (first !== 'unavailable' && first !== 'denied') throw new Error(`The service responded with ${first}`);
  await world.eventually('the second key was not denied', async () => (await attempt()) === 'denied', 120);
  await lines.waitForRefusal('container_key_taken');
  await demandAlarm(world, victim.pod);
  // The key that enrolled first still works.
  writes.count(world, await thief.write(getVictimCredentials(world), mintWriterToken(world, victim.pod), 'kept'));
  writes.assertNoOtherWrite(world);
}

export const steps: readonly Step[] = [
  {
    title: "the test enrols as a pod's agent with that pod's enrolment token",
    async run(world) {
      using thief = await Thief.in(world, getTunnelSource(victim.pod));
      victimCredentials.set(world, await thief.enrol(mintToken(world, victim, audiences.enrol)));
    },
  },
  {
    title: "the test writes as the pod's agent with a valid certificate and writer token",
    async run(world) {
      using thief = await Thief.in(world, getTunnelSource(victim.pod));
      writes.count(world, await thief.write(getVictimCredentials(world), mintWriterToken(world, victim.pod), 'kept'));
    },
  },
  ...attacks.map((attack): Step => ({
    title: `rejects ${attack.title}`,
    isRow: true,
    run: (world) => checkRefused(world, attack),
  })),
  {
    title: 'rejects a write with the certificate of a deleted pod',
    isRow: true,
    seconds: 240,
    run: (world) =>
      checkRevocation(world, 'deleted', () => void world.kubectl(`-n ${ci} delete pod deleted --wait=true`)),
  },
  {
    title: 'rejects a write with a certificate issued before the agent restarted',
    isRow: true,
    seconds: 240,
    run: (world) => checkRevocation(world, 'restarted', () => stopAgent(world, 'restarted')),
  },
  {
    title: 'raises an alarm when a thief enrols before the agent, and revokes the thief once the pod is deleted',
    isRow: true,
    seconds: 240,
    run: checkThiefEnrolsFirst,
  },
  {
    title: 'rejects a second key for the same start of an agent, and raises an alarm',
    isRow: true,
    seconds: 240,
    run: checkSecondKeyRefused,
  },
];
