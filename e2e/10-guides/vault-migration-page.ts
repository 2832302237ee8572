/** Runs the guide for migrating from Vault. It writes to the tutorial's binding, so it must run afterwards. @module */
import { copyFileSync, mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { readClusterBlocks } from '../guide/read-blocks.ts';
import { pageSeconds, runBlocks } from '../run/pages.ts';
import type { Step } from '../run/story.ts';
import type { World } from '../run/world.ts';

const shop = 'shop';
/** The output of `kv get -format=json` in OpenBao 2.6, whose command line is the same as Vault's. */
const vaultOutput = {
  data: { data: { password: 'from-vault', username: 'orders' }, metadata: { custom_metadata: null, version: 1 } },
  warnings: null,
};

/** An application that still has Vault's annotations. The guide only lists it, so it needs no pods. */
const application = {
  apiVersion: 'apps/v1',
  kind: 'Deployment',
  metadata: { name: 'billing', namespace: shop },
  spec: {
    replicas: 0,
    selector: { matchLabels: { app: 'billing' } },
    template: {
      metadata: {
        labels: { app: 'billing' },
        annotations: {
          'vault.hashicorp.com/agent-inject': 'true',
          'vault.hashicorp.com/role': 'billing',
          'vault.hashicorp.com/agent-inject-secret-db': 'secret/data/billing',
        },
      },
      spec: { serviceAccountName: 'billing', containers: [{ name: 'app', image: 'app' }] },
    },
  },
};

export const vaultMigrationPage: Step = {
  title: 'the migration guide lists the Deployments that use Vault, and copies a secret to their pods',
  seconds: pageSeconds,
  async run(world) {
    const [list, copy] = readClusterBlocks('docs/how-to/migrate-from-vault-agent.md');
    if (list === undefined || copy === undefined)
      throw new Error('The guide must have a block that lists and a block that copies');
    world.apply([application]);
    const { stdout } = world.tryShell(list.script);
    const expected = [shop, 'billing', 'billing', 'billing', 'secret/data/billing'].join('\t');
    if (stdout.trim() !== expected) throw new Error(`The guide listed other Deployments: ${stdout}`);
    copyFileSync(join(world.folder, 'me.key'), join(world.folder, 'move.key'));
    runBlocks(world, [{ heading: '', script: `PATH="${createFakeVault(world)}:$PATH"` }, copy]);
    await world.eventually(
      'the pods did not receive the password from Vault',
      () => world.kubectl(`-n ${shop} exec deploy/orders -c app -- cat /run/letterlock/db/password`) === 'from-vault',
    );
  },
};

/** Creates a `vault` program that prints one secret, and returns its folder. */
function createFakeVault(world: World): string {
  const folder = join(world.folder, 'vault');
  mkdirSync(folder);
  writeFileSync(join(folder, 'vault'), `#!/bin/sh\ncat <<'END'\n${JSON.stringify(vaultOutput)}\nEND\n`, {
    mode: 0o755,
  });
  return folder;
}
