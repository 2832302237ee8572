/** Installs a transient service, and checks that the chart's admission policies are in force. @module */
import { withForwards } from '../run/forward.ts';
import type { Step } from '../run/story.ts';
import { attacks } from './attacks.ts';
import {
  editor,
  installChart,
  injectedPod,
  keeperBinding,
  createNamespaces,
  release,
  serviceNamespace,
  sharingBinding,
  shop,
} from './world.ts';

interface Policies {
  readonly items: readonly {
    readonly metadata: { readonly name: string };
    readonly status?: {
      readonly typeChecking?: { readonly expressionWarnings?: readonly { readonly warning: string }[] };
    };
  }[];
}

interface Check {
  readonly check: string;
  readonly level: string;
  readonly found: string;
}

export const steps: readonly Step[] = [
  {
    title: 'the server and application images are built and imported',
    async run(world) {
      for (const name of ['server', 'app'] as const) world.note(await world.image(name));
    },
  },
  {
    title: 'helm installs the chart, and its server becomes Ready under Pod Security restricted',
    async run(world) {
      createNamespaces(world);
      await installChart(world);
    },
  },
  {
    title: 'the API server type-checks the admission policies without warnings',
    async run(world) {
      const words = 'validatingadmissionpolicies -l app.kubernetes.io/component=guard';
      await world.eventually('the policies were not type-checked', () =>
        (world.read(words) as Policies).items.every(({ status }) => status?.typeChecking !== undefined),
      );
      const { items } = world.read(words) as Policies;
      const warnings = items.flatMap(({ metadata, status }) =>
        (status?.typeChecking?.expressionWarnings ?? []).map(({ warning }) => `${metadata.name}: ${warning}`),
      );
      if (items.length === 0 || warnings.length > 0)
        throw new Error(warnings.join('\n') || 'No admission policies are installed');
      world.note(`${items.length} policies`);
    },
  },
  {
    title: '"letterlock kubernetes doctor" passes every check, including injection by the webhook',
    async run(world) {
      let checks: readonly Check[] = [];
      await world.eventually('doctor did not report a working webhook', () => {
        const { stdout, stderr } = world.tryLetterlock('kubernetes doctor -o json');
        if (!stdout.startsWith('{')) throw new Error(`${stdout}${stderr}`);
        ({ checks } = JSON.parse(stdout) as { readonly checks: readonly Check[] });
        return checks.some(({ check, level }) => check === 'webhook' && level === 'ok');
      });
      const bad = checks.filter(({ level }) => level !== 'ok');
      if (bad.length > 0) throw new Error(JSON.stringify(bad));
      world.note(checks.map(({ check, found }) => `${check}: ${found}`).join('; '));
    },
  },
  {
    title: "the server's metrics report that the four admission policies that it probes are enforced",
    async run(world) {
      const pods = ['letterlock-server-0'];
      await withForwards(world, { namespace: serviceNamespace, pods, port: 9090 }, ([place]) => {
        const areFourEnforced = async (): Promise<boolean> => {
          const text = await (await fetch(`http://${place}/metrics`)).text();
          return text.match(/^letterlock_guard_open\{guard="[a-z-]+"\} 0$/gm)?.length === 4;
        };
        return world.eventually('the metrics did not report four enforced policies', areFourEnforced, 150);
      });
    },
  },
  {
    title: 'the admission policies allow a user to create a binding with a keeper',
    run: (world) => void world.kubectl('create -f -', { input: JSON.stringify(keeperBinding) }),
  },
  {
    title: 'the admission policies allow a user who may create pods to create a binding that shares its values',
    run: (world) => void world.kubectl(`create -f - ${editor}`, { input: JSON.stringify(sharingBinding) }),
  },
  {
    title: 'a pod with an agent container starts after the webhook is deleted',
    async run(world) {
      // The webhook would reject many of the later attacks before they reached an admission policy.
      world.kubectl('delete mutatingwebhookconfiguration letterlock-injector');
      const image = await world.image('app');
      await world.eventually('the pod was still rejected', () => {
        const input = JSON.stringify(injectedPod(image, 'victim'));
        return world.tryKubectl('apply -f -', { input }).status === 0;
      });
      world.kubectl(`-n ${shop} wait --for=condition=Ready pod/victim --timeout=50s`);
    },
  },
  {
    title: 'helm test confirms that every admission policy is enforced',
    run(world) {
      const words = `test ${release} --namespace ${serviceNamespace} --logs --timeout 80s`;
      const output = world.helm(words, { seconds: 90 });
      const untried = Object.keys(attacks).filter((policy) => !output.includes(`ok - letterlock-${policy} refuses`));
      if (untried.length > 0)
        throw new Error(`helm test did not confirm these policies: ${untried.join(', ')}\n${output}`);
    },
  },
];
