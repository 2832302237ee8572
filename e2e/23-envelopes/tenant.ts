/** Defines a team that has only the role `admin` in its namespaces, and reads the statuses of its envelopes. @module */
import { deepStrictEqual } from 'node:assert';
import { execFileSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { parse } from 'yaml';
import { createNamespaceAdmin, type NamespaceAdmin } from '../run/namespace-admin.ts';
import type { World } from '../run/world.ts';

export const service = 'letterlock-envelopes';
export const shop = 'letterlock-envelopes-shop';
export const other = 'letterlock-envelopes-other';
/** The name of the keeper, which is also the name of its namespace. */
export const keeper = 'letterlock-envelopes-keeper';
/** The name that `envelope create` gives to the envelope of the binding `orders-db`. */
export const ordersEnvelope = 'orders-db.db';

export interface StoredEnvelope {
  readonly metadata: { readonly name: string; readonly generation: number; readonly resourceVersion: string };
  readonly status: {
    readonly observedGeneration: number;
    readonly version?: number;
    readonly signedBy?: string;
    readonly conditions?: readonly { readonly type: string; readonly reason: string; readonly message: string }[];
  };
}

/** How kstatus and Argo CD's health check judge an envelope. */
export const health = { stored: 'Current Healthy', waiting: 'InProgress Progressing', refused: 'Failed Degraded' };

let user: NamespaceAdmin;

/** Creates the team's user and its default key. Returns the key's id. */
export function createTeam(world: World): string {
  user = createNamespaceAdmin(world, shop, { alsoIn: [other] });
  asTeam('letterlock key generate');
  return asTeam('letterlock key show --quiet').trim();
}

/** Runs kubectl as the team's user, and returns its standard output. */
export function asTeam(words: string, input?: string | object): string {
  if (input === undefined) return user.kubectl(words);
  return user.kubectl(words, { input: typeof input === 'string' ? input : JSON.stringify(input) });
}

export function canTeam(request: string): boolean {
  return user.tryKubectl(`auth can-i ${request}`).stdout.trim() === 'yes';
}

/** Builds a binding whose secret `db` has a username and a password, and whose only writer is the team. */
export function buildBinding(world: World, name: string, spec: object = {}): object {
  return {
    apiVersion: 'letterlock.dev/v1alpha1',
    kind: 'SecretBinding',
    metadata: { name, namespace: shop },
    spec: {
      workload: { serviceAccountNames: [name === 'orders-db' ? 'orders' : name] },
      secrets: [{ name: 'db', keys: ['username', 'password'], files: [{ path: 'db/password', key: 'password' }] }],
      writers: { identities: [{ name: 'team', thumbprint: world.facts.get('team'), secrets: ['*'] }] },
      ...spec,
    },
  };
}

/** Creates an envelope offline, and returns its YAML. */
export function createEnvelope(password: string, binding = 'orders-db', publicKey = 'letterlock.pub'): string {
  const words = `letterlock envelope create db --binding ${shop}/${binding} --public-key ${publicKey} --from-env-file -`;
  return asTeam(words, `username=orders\npassword=${password}\n`);
}

export function readEnvelope(name = ordersEnvelope, namespace = shop): StoredEnvelope {
  return JSON.parse(asTeam(`-n ${namespace} get lse ${name} -o json`)) as StoredEnvelope;
}

/**
 * Waits until the condition `Current` of an envelope's present generation has a reason, and checks the envelope's
 * health.
 * @returns The condition's message.
 */
export async function waitForReason(
  world: World,
  reason: string,
  expectedHealth: keyof typeof health,
  { name = ordersEnvelope, namespace = shop } = {},
): Promise<string> {
  let envelope = readEnvelope(name, namespace);
  const findCurrent = () => envelope.status.conditions?.find(({ type }) => type === 'Current');
  const hasReason = (): boolean => {
    envelope = readEnvelope(name, namespace);
    return envelope.status.observedGeneration === envelope.metadata.generation && findCurrent()?.reason === reason;
  };
  await world.eventually(`${name} did not have the reason ${reason}`, hasReason).catch((error: unknown) => {
    throw new Error(`${(error as Error).message}: ${JSON.stringify(envelope.status)}`);
  });
  deepStrictEqual(judgeHealth(envelope), health[expectedHealth]);
  return findCurrent()!.message;
}

/** Runs the command at the end of a status message as the team, and returns its output. */
export function runSuggestedCommand(message: string): string {
  return asTeam(message.slice(message.lastIndexOf('kubectl letterlock ') + 'kubectl '.length));
}

/** Returns the verdicts of kstatus and of the health check in deploy/argocd-health.yaml, separated by a space. */
export function judgeHealth(object: object): string {
  const patch = readFileSync(join(import.meta.dirname, '../../deploy/argocd-health.yaml'), 'utf8');
  const { data } = parse(patch) as { readonly data: Readonly<Record<string, string>> };
  const script = data['resource.customizations.health.letterlock.dev_SecretEnvelope']!;
  const program = execFileSync(join(import.meta.dirname, '../../tools/gitops-health/build.sh'), {
    encoding: 'utf8',
  }).trim();
  return execFileSync(program, [script], { input: JSON.stringify(object), encoding: 'utf8' }).trim();
}
