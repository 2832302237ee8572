/**
 * Defines pods that contain something only the injector may add. The webhook refuses each of them, and the cluster
 * admits each once the webhook is removed. None of them violates an admission policy, because a test could then not
 * tell which of the two refused it.
 * @module
 */
import type { Outcome, World } from '../run/world.ts';
import { podSpec } from '../run/workloads.ts';
import { ci } from './names.ts';

export interface Intruder {
  readonly title: string;
  readonly run: (world: World, image: string) => Outcome;
}

interface Spec {
  readonly containers: readonly [object];
}

const submitPod =
  (annotations: Readonly<Record<string, string>>, change: (spec: Spec, world: World) => object): Intruder['run'] =>
  (world, image) => {
    const metadata = { name: 'intruder', namespace: ci, annotations };
    const spec = change(podSpec(image, 'deployer') as Spec, world);
    const pod = { apiVersion: 'v1', kind: 'Pod', metadata, spec };
    return world.trySubmit(['create', '-f', '-', '--dry-run=server'], JSON.stringify(pod));
  };
const injectAnnotation = { 'letterlock.dev/inject': 'true' };
const volume = { name: 'letterlock-secrets', emptyDir: {} };
const enrolment = {
  name: 'mine',
  projected: { sources: [{ serviceAccountToken: { audience: 'letterlock-enrol:cluster.local', path: 'token' } }] },
};

/** Returns the real agent image, so that the admission policies accept the container and only the webhook objects. */
function readAgentImage(world: World): string {
  return world.kubectl(`-n ${ci} get pod writer -o jsonpath={.spec.initContainers[0].image}`);
}

export const intruders: readonly Intruder[] = [
  {
    title: 'a pod with its own container named letterlock-agent',
    run: submitPod(injectAnnotation, (spec, world) => ({
      ...spec,
      initContainers: [{ ...spec.containers[0], name: 'letterlock-agent', image: readAgentImage(world) }],
    })),
  },
  {
    title: 'a pod with its own volume named letterlock-secrets',
    run: submitPod(injectAnnotation, (spec) => ({ ...spec, volumes: [volume] })),
  },
  {
    title: 'a pod that projects an enrolment token and requests injection',
    run: submitPod(injectAnnotation, (spec) => ({ ...spec, volumes: [enrolment] })),
  },
  {
    title: 'a pod that projects an enrolment token and does not request injection',
    run: submitPod({}, (spec) => ({ ...spec, volumes: [enrolment] })),
  },
];

/** Copies the legitimate writer's pod with `kubectl debug`, as a person who is debugging it would. */
export function copyWriterPod(world: World, image: string): Outcome {
  const words = ['-n', ci, 'debug', 'writer', '--copy-to=copy', `--image=${image}`, '--container=debugger'];
  return world.tryKubectl([...words, '--profile=restricted', '--share-processes=false', '--', '/bin/sleep', '600']);
}

/** Throws unless the webhook refused the pod with the reason `reserved_name`. */
export function demandRefused({ status, stdout, stderr }: Outcome): void {
  if (status === 0) throw new Error(`pod accepted: ${stdout}`);
  const isExpected = stderr.includes('injector.letterlock.dev" denied the request') && stderr.includes('reserved_name');
  if (!isExpected) throw new Error(`The pod was refused, but not by the webhook for a reserved name: ${stderr}`);
}
