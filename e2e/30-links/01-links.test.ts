/** Tests the chart's web listener, invitations and links with three replicas and no session affinity. @module */
import { deepStrictEqual, match, notStrictEqual, ok, rejects, strictEqual } from 'node:assert';
import { join } from 'node:path';
import { connectToPage, createGuestKeys, LinkVisit } from '@letterlock/client/guest';
import {
  createDurableValues,
  helm,
  namespaceFlag,
  servers,
  serviceNamespace,
  waitForServers,
} from '../04-durable/installation.ts';
import { withForwards } from '../run/forward.ts';
import { namespaceObject } from '../run/installation.ts';
import { networkPolicyStep } from '../run/own-cluster-step.ts';
import { readNextCommand, runAs } from '../run/people.ts';
import type { Step } from '../run/story.ts';
import { plainPod } from '../run/workloads.ts';
import type { Outcome, World } from '../run/world.ts';
import { edge, outside } from './teardown.ts';

const origin = 'https://secrets.example.com';
const service = `http://letterlock-web.${serviceNamespace}.svc`;

function fetchFromPod(world: World, namespace: string, url: string): Outcome {
  return world.tryKubectl(`-n ${namespace} exec visitor -- curl --silent --show-error --fail --max-time 5 ${url}`);
}

/** Runs a command as the invited member, through the last replica, and returns its standard output. */
function runAsMember(world: World, words: string, input = ''): Promise<string> {
  return withForwards(world, { namespace: serviceNamespace, pods: [servers[2]], port: 8443 }, ([place]) =>
    world.letterlock(`${words} --dial ${place}`, { input, variables: { HOME: join(world.folder, 'home', 'dave') } }),
  );
}

/** Visits a link as the page does. Each request goes to the next replica, as it may behind an Ingress. */
function visit(world: World, link: string, work: (visit: LinkVisit) => Promise<void>): Promise<void> {
  const [page, token = ''] = link.split('#');
  strictEqual(page, `${origin}/`);
  return withForwards(world, { namespace: serviceNamespace, pods: servers, port: 8080 }, async (places) => {
    const fetchDirectly = globalThis.fetch;
    let turn = 0;
    globalThis.fetch = (url, init) =>
      fetchDirectly((url as string).replace(origin, `http://${places[turn++ % places.length]}`), init);
    try {
      await work(new LinkVisit(token, connectToPage(page)));
    } finally {
      globalThis.fetch = fetchDirectly;
    }
  });
}

export const steps: readonly Step[] = [
  {
    title: 'Helm installs three replicas with the web listener and its Ingress, and the admins initialise them',
    seconds: 600,
    async run(world) {
      const from = [{ namespaceSelector: { matchLabels: { 'kubernetes.io/metadata.name': edge } } }];
      const values = { ...(await createDurableValues(world)), web: { enabled: true, origin, from } };
      helm(world, 'install --take-ownership', values);
      const image = await world.image('app');
      for (const name of [edge, outside]) {
        world.apply([namespaceObject(name)]);
        const input = JSON.stringify(plainPod(image, name, 'visitor'));
        await world.eventually('a pod was not admitted', () => world.tryKubectl('apply -f -', { input }).status === 0);
      }
      const isListening = (pod: string): boolean =>
        world.tryKubectl(`${namespaceFlag} logs ${pod}`).stdout.includes('"msg":"Listening"');
      await world.eventually('not every server was listening', () => servers.every(isListening), 300);
      const output = runAs(world, 'anna', 'init --certificates anna.crt ben.crt carla.crt --threshold 2');
      await waitForServers(world);
      for (const name of ['ben', 'carla']) runAs(world, name, readNextCommand(output));
      const host = world.kubectl(`${namespaceFlag} get ingress letterlock-web -o jsonpath={.spec.rules[0].host}`);
      strictEqual(host, 'secrets.example.com');
    },
  },
  {
    title: "the Service serves the page from the server's image, and does not serve the API",
    async run(world) {
      world.kubectl(`-n ${edge} wait --for=condition=Ready pod/visitor`);
      await world.eventually('the page was not served', () => fetchFromPod(world, edge, service).status === 0);
      const [, script] = /<script[^>]* src="([^"]+)"/.exec(fetchFromPod(world, edge, service).stdout) ?? [];
      ok(fetchFromPod(world, edge, `${service}/${script}`).stdout.includes('subtle'));
      deepStrictEqual(JSON.parse(fetchFromPod(world, edge, `${service}/service.json`).stdout), { origin });
      match(fetchFromPod(world, edge, `${service}/v1/state`).stderr, /404/);
    },
  },
  networkPolicyStep({
    title: 'the NetworkPolicy keeps other namespaces away from the web listener',
    run(world) {
      world.kubectl(`-n ${outside} wait --for=condition=Ready pod/visitor`);
      match(fetchFromPod(world, outside, service).stderr, /timed out|Timeout|connect/);
    },
  }),
  {
    title: 'an admin invites a member through kubectl, and the member joins through another replica',
    async run(world) {
      const words = 'invite dave --path team --verbs wrap --join-address https://localhost:8443 --quiet';
      const [invitation = ''] = /letterlock:\/\/\S+/.exec(runAs(world, 'anna', words)) ?? [];
      const joining = `join ${invitation} --no-wait -o json`;
      const { code } = JSON.parse(await runAsMember(world, joining)) as { readonly code: string };
      runAs(world, 'anna', `link confirm ${invitation} ${code}`);
      match(await runAsMember(world, joining), /"state": ?"joined"/);
    },
  },
  {
    title: 'a sent secret reaches the guest whose code was confirmed, and not a stranger who came first',
    async run(world) {
      const link = (await runAsMember(world, 'send --quiet', 'canary')).trim();
      await visit(world, link, async (page) => {
        const [stranger, guest] = [await createGuestKeys(), await createGuestKeys()];
        const [first, second] = [await page.offer(stranger), await page.offer(guest)];
        notStrictEqual(first.code, second.code);
        await runAsMember(world, `link confirm ${link} ${second.code}`);
        await rejects(page.fetchEnvelope(stranger), { code: 'already_claimed' });
        const { view, envelope } = await page.fetchEnvelope(guest);
        const { content, envelopeHash } = await page.decrypt(guest, view.descriptor, envelope);
        strictEqual(Buffer.from(content).toString(), 'canary');
        strictEqual((await page.acknowledge(guest, envelopeHash)).state, 'OPENED');
      });
      match(await runAsMember(world, `link status ${link}`), /signed by the service and the recipient/);
    },
  },
  {
    title: 'a requested secret reaches the member',
    async run(world) {
      const made = JSON.parse(await runAsMember(world, 'request key --no-wait -o json')) as Record<string, string>;
      await visit(world, made['link']!, async (page) => {
        const { descriptor } = await page.view();
        await page.submit(await createGuestKeys(), descriptor, { content: new TextEncoder().encode('answer') });
      });
      strictEqual(await runAsMember(world, `link open ${made['id']}`), 'answer');
    },
  },
];
