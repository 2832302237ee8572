/** Runs the guide for an external etcd: creates the etcd user, installs the chart and initialises the service. @module */
import { imageVariables, pageSeconds, pagesNamespace, placeChart, runBlocks } from '../run/pages.ts';
import type { Step } from '../run/story.ts';
import { endpoint, readSection, runAsPlatformTeam, startEtcd } from './platform.ts';
import { inServiceNamespace } from './service.ts';

export const steps: readonly Step[] = [
  {
    title: 'the images are built and imported, and the chart is at the path that the guide uses',
    seconds: 240,
    async run(world) {
      await imageVariables(world);
      placeChart(world);
    },
  },
  {
    title: 'an external etcd starts with TLS, client certificates and authentication',
    run: startEtcd,
  },
  {
    title: 'the guide creates an etcd user with a certificate and access to one prefix',
    run: (world) => runAsPlatformTeam(world, readSection('Create an etcd user')),
  },
  {
    title: 'the guide installs the chart without the bundled etcd',
    seconds: pageSeconds,
    async run(world) {
      const variables = { ETCD_ENDPOINT: endpoint, SERVER_DIGEST: await world.imageDigest('server') };
      runBlocks(world, readSection('Install the chart'), { ...(await imageVariables(world)), ...variables });
      const sets = world.kubectl(`${inServiceNamespace} get statefulsets -o name`).trim();
      if (sets !== 'statefulset.apps/letterlock-server')
        throw new Error(`Expected only the servers' StatefulSet, but found ${sets}`);
    },
  },
  {
    title: 'three servers become ready after the admins initialise the service and check their shares',
    seconds: pageSeconds,
    run(world) {
      world.kubectl(`-n ${pagesNamespace} wait --for=jsonpath={.status.phase}=Running pod/letterlock-server-0`);
      runBlocks(world, readSection('Initialise the service'));
    },
  },
];
