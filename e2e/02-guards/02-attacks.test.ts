/**
 * Checks that every admission policy rejects its attacks, and that each attack succeeds while the policy is not bound.
 * Set WITHOUT to a policy's name to delete its binding first. Each of its rows must then fail, which proves that the
 * row can fail.
 * @module
 */
import type { Step } from '../run/story.ts';
import { withoutPolicy } from '../run/without-policy.ts';
import type { Outcome, World } from '../run/world.ts';
import { allowed, attacks, type Attempt } from './attacks.ts';

const { WITHOUT: without } = process.env as Readonly<Record<string, string | undefined>>;

/** The kind of request that each policy rejects, for the failure message. */
const requestKinds: Readonly<Record<string, string>> = {
  token: 'token',
  'server-token': 'token',
  'boot-token': 'token',
  exec: 'command',
  'live-edit': 'change',
  debug: 'ephemeral container',
  shape: 'pod',
  trust: 'change',
  binding: 'change',
  share: 'binding',
  'server-deletes': 'deletion',
  'server-pods': 'pod',
  'server-rollout': 'change',
  'server-secrets': 'Secret',
};

const isRefused = ({ stderr }: Outcome, policy: string): boolean =>
  stderr.includes(`ValidatingAdmissionPolicy 'letterlock-${policy}'`);

const isAccepted = ({ status }: Outcome): boolean => status === 0;

async function attempt({ run }: Attempt, world: World): Promise<Outcome> {
  return run(world, await world.image('app'));
}

/**
 * Builds the step that deletes a policy's binding. It waits until an attack succeeds, because the API server applies
 * the deletion with a delay.
 */
function createUnbindStep(name: string): Step {
  const policy = name.replace(/^letterlock-/, '');
  return {
    title: `policy ${policy} is no longer enforced after its binding is deleted`,
    async run(world) {
      const [row] = attacks[policy] ?? [];
      if (row === undefined)
        throw new Error(`There is no policy ${policy}; choose from: ${Object.keys(attacks).join(', ')}`);
      world.kubectl(`delete validatingadmissionpolicybinding letterlock-${policy}`);
      await world.eventually('the policy was still enforced', async () => isAccepted(await attempt(row, world)));
    },
  };
}

const rejectedSteps = Object.entries(attacks).flatMap(([policy, rows]) =>
  rows.map((row): Step => ({
    title: `policy ${policy} rejects the request when ${row.title}`,
    isRow: true,
    async run(world) {
      const outcome = await attempt(row, world);
      if (!isRefused(outcome, policy))
        throw new Error(`${requestKinds[policy]} accepted\n${outcome.status}: ${outcome.stdout}${outcome.stderr}`);
    },
  })),
);

const unboundSteps = Object.entries(attacks).map(([policy, rows]): Step => ({
  title: `policy ${policy}: every attack succeeds while the policy is not bound`,
  isRow: true,
  async run(world) {
    await withoutPolicy(world, policy, async () => {
      for (const row of rows) {
        let last: Outcome | undefined;
        try {
          await world.eventually('the attack was still rejected', async () => {
            last = await attempt(row, world);
            return isAccepted(last);
          });
        } catch {
          throw new Error(`The request was still rejected when ${row.title}\n${last?.stdout}${last?.stderr}`);
        }
      }
    });
    await world.eventually('the policy was not enforced again', async () =>
      isRefused(await attempt(rows[0]!, world), policy),
    );
  },
}));

const allowedSteps = allowed.map((row): Step => ({
  title: `the policies admit the request when ${row.title}`,
  isRow: true,
  async run(world) {
    const { status, stdout, stderr } = await attempt(row, world);
    if (status !== 0) throw new Error(`The request was rejected: ${stdout}${stderr}`);
  },
}));

export const steps: readonly Step[] =
  without === undefined || without === ''
    ? [...allowedSteps, ...rejectedSteps, ...unboundSteps]
    : [createUnbindStep(without), ...allowedSteps, ...rejectedSteps];
