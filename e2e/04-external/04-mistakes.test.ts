/**
 * Upgrades the chart with wrong etcd settings. The first replaced server must log an error that the guide explains, and
 * the other servers must stay ready.
 * @module
 */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import type { Step } from '../run/story.ts';
import type { World } from '../run/world.ts';
import { endpoint, runAsPlatformTeam } from './platform.ts';
import { inServiceNamespace } from './service.ts';

/** A StatefulSet's rollout starts with the pod that has the highest number. */
const firstReplaced = 'letterlock-server-2';
const guide = readFileSync(join(import.meta.dirname, '../../docs/how-to/external-etcd.md'), 'utf8');

interface Mistake {
  readonly title: string;
  /** The wrong chart value, as an argument for `--set`. */
  readonly values: string;
  /** Commands that create the wrong certificate. */
  readonly script?: string;
  /** The reason that the server must log. */
  readonly message: string;
}

const buildCertificateScript = (user: string, ca: string): string => `
openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 2 -subj /CN=others -keyout others.key -out others.crt
openssl req -new -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=${user} -keyout ${user}.key -out ${user}.csr
openssl x509 -req -in ${user}.csr -CA ${ca}.crt -CAkey ${ca}.key -days 2 -out ${user}.crt
kubectl ${inServiceNamespace} create secret generic ${user} --from-file=ca.crt=members.crt --from-file=tls.crt=${user}.crt --from-file=tls.key=${user}.key
`;

const mistakes: readonly Mistake[] = [
  {
    title: 'the endpoint has the wrong port',
    values: `etcd.endpoints={${endpoint.replace('2379', '2378')}}`,
    message: 'etcd does not respond',
  },
  {
    title: 'the client certificate is signed by an unknown CA',
    values: 'etcd.tls.secretName=forged',
    script: buildCertificateScript('forged', 'others'),
    message: 'etcd refuses the client certificate',
  },
  {
    title: 'the etcd user has no role',
    values: 'etcd.tls.secretName=stranger',
    script: buildCertificateScript('stranger', 'clients'),
    message: "etcd denies access to the client certificate's user",
  },
];

async function expectStartupError(world: World, { values, script, message }: Mistake): Promise<void> {
  if (script !== undefined) await runAsPlatformTeam(world, [{ heading: '', script }]);
  const correctValues = '--values letterlock-values.yaml --values etcd-values.yaml';
  world.helm(`upgrade letterlock charts/letterlock ${inServiceNamespace} ${correctValues} --set ${values}`);
  let log = '';
  try {
    await world.eventually(
      'the server did not log the error',
      () => {
        const logs = `${inServiceNamespace} logs ${firstReplaced}`;
        log = [logs, `${logs} --previous`].map((words) => world.tryKubectl(words).stdout).join('');
        return log.includes(`Cannot start: ${message}`);
      },
      100,
    );
  } catch {
    throw new Error(`${firstReplaced} did not log the expected error. Its log is:\n${log}`);
  }
  if (!guide.includes(`\`${message}\``)) throw new Error(`The guide does not explain "${message}"`);
  const ready = `${inServiceNamespace} get statefulset letterlock-server -o jsonpath={.status.readyReplicas}`;
  await world.eventually('the other two servers were not ready', () => world.kubectl(ready) === '2', 30);
}

export const steps: readonly Step[] = mistakes.map((mistake) => ({
  title: `the server logs the cause when ${mistake.title}`,
  isRow: true,
  run: (world) => expectStartupError(world, mistake),
}));
