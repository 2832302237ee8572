/** Runs every command of the Kubernetes guides, first on a transient installation and then on a durable one. @module */
import { readBlocks, readClusterBlocks, type Block } from '../guide/read-blocks.ts';
import { imageVariables, pageSeconds, placeChart, runBlocks } from '../run/pages.ts';
import type { Step } from '../run/story.ts';
import { gitopsPage } from './gitops-page.ts';
import { helmChartsPage } from './helm-charts-page.ts';
import { keepersPage } from './keepers-page.ts';
import { readmeExample } from './readme-example.ts';
import { vaultMigrationPage } from './vault-migration-page.ts';

/** The blocks of the two pages whose sections the steps below run in their own order. */
const operatorBlocks = ['docs/how-to/install-on-kubernetes.md', 'docs/how-to/operations.md'].flatMap(readBlocks);

/** The headings of those pages. The sections of one group share a shell, and so its variables and port-forwards. */
const sectionGroups = {
  transient: ['A transient installation', 'Check the installation'],
  durable: ['A durable installation', 'Initialise the service'],
  trust: ['Verify the servers before unsealing', 'Allow a new server image'],
  unseal: ['Unseal the service'],
  enlarge: ['Enlarge the bundled etcd'],
  uninstall: ['Uninstall'],
  withoutHelm: ['Install without Helm', 'Uninstall by hand'],
};

function createBlocksStep(title: string, blocks: readonly Block[]): Step {
  return {
    title,
    seconds: pageSeconds + 10,
    run: async (world) => runBlocks(world, blocks, await imageVariables(world)),
  };
}

function createSectionsStep(title: string, headings: readonly string[]): Step {
  const blocks = operatorBlocks.filter(({ heading }) => headings.includes(heading));
  return createBlocksStep(title, blocks);
}

function createLeftoversStep(title: string): Step {
  return {
    title,
    run(world) {
      const kinds =
        'namespaces,clusterroles,clusterrolebindings,validatingadmissionpolicies,mutatingwebhookconfigurations';
      const leftovers = world
        .kubectl(`get ${kinds} -o name`)
        .split('\n')
        .filter((name) => name.includes('letterlock'));
      if (leftovers.length > 0) throw new Error(`These objects remain:\n${leftovers.join('\n')}`);
    },
  };
}

export const steps: readonly Step[] = [
  {
    title: 'the images are built and imported, and the chart is at the path that the guides use',
    seconds: 240,
    async run(world) {
      await imageVariables(world);
      // Any other cluster pulls the published etcd image.
      if (world.isOwnCluster) await world.image('etcd');
      placeChart(world);
    },
  },
  {
    title: 'every command of the installation and operations guides belongs to a step of this story',
    run() {
      const tested = Object.values(sectionGroups).flat();
      const untested = operatorBlocks.map(({ heading }) => heading).filter((heading) => !tested.includes(heading));
      if (untested.length > 0) throw new Error(`No step runs these sections:\n${untested.join('\n')}`);
    },
  },
  createSectionsStep('the guide installs and checks a transient installation', sectionGroups.transient),
  readmeExample,
  createBlocksStep(
    'the tutorial and the delivery guide deliver and update a secret',
    ['docs/tutorials/deliver-secrets-to-pods.md', 'docs/how-to/configure-secret-delivery.md'].flatMap(readBlocks),
  ),
  vaultMigrationPage,
  helmChartsPage,
  createBlocksStep('every kind of writer in the guide can write', readBlocks('docs/how-to/write-secrets-for-pods.md')),
  keepersPage,
  gitopsPage,
  createSectionsStep('the guide uninstalls the transient installation', sectionGroups.uninstall),
  createLeftoversStep('uninstalling with Helm leaves no cluster-wide objects'),
  {
    title: 'the durable installation starts without the keys and pins of the transient one',
    run(world) {
      world.emptyFolder();
      placeChart(world);
    },
  },
  createSectionsStep('the guide installs and initialises a durable installation', sectionGroups.durable),
  createSectionsStep('the guide pins the cluster and allows a new server image', sectionGroups.trust),
  createSectionsStep('the guide unseals the service after all servers restart', sectionGroups.unseal),
  {
    title: 'the backup guide takes and verifies a backup of the bundled etcd',
    seconds: pageSeconds,
    run(world) {
      const headings = ['Create a backup key', 'Take a backup', 'Verify a backup'];
      const blocks = readClusterBlocks('docs/how-to/backup-and-restore.md');
      runBlocks(
        world,
        blocks.filter(({ heading }) => headings.includes(heading)),
      );
    },
  },
  createBlocksStep('the monitoring guide reads health and metrics', readBlocks('docs/how-to/monitoring.md')),
  createSectionsStep('the guide enlarges the bundled etcd', sectionGroups.enlarge),
  createBlocksStep('the guide replaces an admin', readBlocks('docs/how-to/change-the-admins.md')),
  createSectionsStep('the guide uninstalls the durable installation', sectionGroups.uninstall),
  createSectionsStep('the guide installs without Helm and uninstalls by hand', sectionGroups.withoutHelm),
  createLeftoversStep('uninstalling by hand leaves no cluster-wide objects'),
];
