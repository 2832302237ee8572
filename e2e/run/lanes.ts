/**
 * Assigns each story to a cluster, and lists the stories and files that CI leaves out.
 *
 * A cluster holds one installation of Letterlock, and stories spend most of their time waiting for it. Several clusters
 * therefore run side by side. A lane is one of these clusters with the stories that run on it, one after the other.
 * @module
 */

export interface Lane {
  readonly name: string;
  /** One node is enough unless a story breaks nodes or spreads replicas, and an idle node costs CPU time. */
  readonly nodeCount: number;
  /** The names of the stories' folders, in the order in which they run. */
  readonly stories: readonly string[];
}

/**
 * Every story is in exactly one lane. Keep the lanes about equally long, and follow two rules:
 * - Stories that share an installation must be neighbours, or each of them installs it again.
 * - Stories that run pages of the guide must be in the same lane, because the pages forward fixed local ports.
 */
export const lanes: readonly Lane[] = [
  {
    name: 'replicas',
    nodeCount: 3,
    stories: [
      '01-boot',
      '04-durable',
      '10-guides',
      '17-publish',
      '20-create-and-import',
      '21-change-values',
      '04-external',
      '25-admins',
      '28-etcd',
      '12-nodes',
      '27-backup',
    ],
  },
  {
    name: 'delivery',
    nodeCount: 1,
    // 05-attacks deletes the webhook, so it must be the last story on the shared installation.
    stories: [
      '03-deliver',
      '14-keepers',
      '16-as-secret',
      '07-outages',
      '18-secret-problems',
      '19-kubectl-only',
      '05-attacks',
      '11-neighbours',
      '24-unsealer',
      '29-expired-ca',
      '30-links',
    ],
  },
  {
    name: 'lifecycle',
    nodeCount: 1,
    stories: [
      '02-bindings',
      '02-guards',
      '08-lifecycle',
      '09-attestation',
      '06-lifetimes',
      '13-restarts',
      '15-liar',
      '22-sharing',
      '22-released-agents',
      '23-envelopes',
      '26-upgrades',
    ],
  },
];

/** The stories that do not fit into CI's 45 minutes. Only `make e2e` runs them; CI runs all others. */
export const storiesOutsideCi: readonly string[] = [
  '01-boot',
  '02-bindings',
  '04-external',
  '06-lifetimes',
  '07-outages',
  '09-attestation',
  '10-guides',
  '11-neighbours',
  '12-nodes',
  '13-restarts',
  '14-keepers',
  '15-liar',
  '16-as-secret',
  '17-publish',
  '18-secret-problems',
  '19-kubectl-only',
  '20-create-and-import',
  '21-change-values',
  '22-released-agents',
  '22-sharing',
  '23-envelopes',
  '24-unsealer',
  '25-admins',
  '26-upgrades',
  '27-backup',
  '28-etcd',
  '29-expired-ca',
  '30-links',
];

/** The files that CI leaves out of the stories that it runs. No later file of a story may depend on one of them. */
export const filesOutsideCi: readonly string[] = ['04-durable/05-force', '08-lifecycle/02-gitops'];

/** Returns the lanes with only the chosen stories, and leaves out lanes that become empty. */
export function selectLanes(isChosen: (story: string) => boolean): readonly Lane[] {
  return lanes
    .map((lane) => ({ ...lane, stories: lane.stories.filter(isChosen) }))
    .filter(({ stories }) => stories.length > 0);
}
