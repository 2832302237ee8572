import { expect, test } from '@jest/globals';
import { planRollout, type Rollout, type RolloutPod } from './plan-rollout.ts';

const rolling: Rollout = { currentRevision: 'old', updateRevision: 'new', partition: 0, pausedRevision: undefined };
const paused: Rollout = { ...rolling, partition: 2, pausedRevision: 'new' };

/** Parses pods in the order of their ordinals. `!` marks a blocked pod, `?` an unknown one, and `-` a missing one. */
const parsePods = (text: string): readonly RolloutPod[] =>
  text.split(' ').flatMap((word, ordinal) => {
    const state = word.endsWith('!') ? 'blocked' : word.endsWith('?') ? 'unknown' : 'accepted';
    return word === '-' ? [] : [{ ordinal, revision: word.replace(/[!?]$/, ''), state }];
  });

test.each([
  { name: 'leaves an approved rollout alone', rollout: rolling, pods: 'old old new', partition: 0 },
  { name: 'waits for the digest of a new pod', rollout: rolling, pods: 'old old new?', partition: 0 },
  { name: 'pauses at the blocked pod', rollout: rolling, pods: 'old old new!', partition: 2 },
  { name: 'pauses below a pod that admins unsealed', rollout: rolling, pods: 'old new! new', partition: 1 },
  { name: 'does not pause at the last pod', rollout: rolling, pods: 'new! new new', partition: 0 },
  { name: 'replaces a pod lost before the pause', rollout: rolling, pods: 'new! old new!', partition: 2, stale: [0] },
  { name: 'stays paused while the blocked pod is missing', rollout: paused, pods: 'old old -', partition: 2 },
  { name: 'stays paused while the blocked pod terminates', rollout: paused, pods: 'old old new?', partition: 2 },
  { name: 'does not replace a pod whose old image is refused', rollout: paused, pods: 'old! old new!', partition: 2 },
  { name: 'resumes once the image is accepted', rollout: paused, pods: 'old old new', partition: 0 },
  {
    name: 'resumes and replaces the blocked pod after a revert',
    rollout: { ...paused, updateRevision: 'old' },
    pods: 'old old new!',
    partition: 0,
    stale: [2],
  },
  {
    name: 'does not pause without a rollout',
    rollout: { ...rolling, updateRevision: 'old' },
    pods: 'old old old!',
    partition: 0,
  },
])('$name', ({ rollout, pods, partition, stale = [] }) => {
  const plan = planRollout(rollout, parsePods(pods));
  expect({ ...plan, stale: plan.stale.map(({ ordinal }) => ordinal) }).toEqual({
    partition,
    pausedRevision: partition === 0 ? undefined : 'new',
    stale,
  });
});

test.each(['old old new', 'old old new!'])('retains a partition that an operator set, with the pods %s', (pods) => {
  const plan = planRollout({ ...rolling, partition: 1 }, parsePods(pods));
  expect(plan).toEqual({ partition: 1, pausedRevision: undefined, stale: [] });
});
