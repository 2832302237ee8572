import { describe, expect, test } from '@jest/globals';
import { buildHealthyCluster, fakeKubectl, metadata } from '../testing/fake-cluster.ts';
import { buildEtcdObjects } from '../testing/fake-etcd.ts';
import { startNewEtcdCluster } from './bundled-etcd.ts';
import type { Kubectl } from './kubectl.ts';

/** Simulates a cluster whose members are ready once they have been restarted, and records each change. */
function simulate(states: Parameters<typeof buildEtcdObjects>[0], denied?: string) {
  const changes: string[] = [];
  const kubectl: Kubectl = async (words, input) => {
    if (words[0] === denied) return { isOk: false, stdout: '', stderr: 'Forbidden' };
    if (words[0] !== 'get') {
      const permit = input && (JSON.parse(input) as { data: { state: string } });
      changes.push(permit ? `permit ${permit.data.state}` : words.slice(0, 3).join(' '));
      return { isOk: true, stdout: '', stderr: '' };
    }
    const isReleased = changes.includes('delete pod letterlock-etcd-0');
    const claim = { ...metadata('data-letterlock-etcd-0'), spec: { volumeName: isReleased ? 'new' : 'old' } };
    const etcd = buildEtcdObjects(changes.includes('delete pod -n') ? states.map(() => 'ready') : states);
    return fakeKubectl({ ...buildHealthyCluster(0), objects: { ...etcd, persistentvolumeclaim: [claim] } })(words);
  };
  const reported: string[] = [];
  const onRetained = (volume: string): void => void reported.push(volume);
  return { changes, reported, start: () => startNewEtcdCluster(kubectl, 'll', { onRetained, pollMilliseconds: 1 }) };
}

describe('startNewEtcdCluster()', () => {
  test("retains a survivor's volume, and stops the survivor before it permits a new cluster", async () => {
    const { changes, start } = simulate(['down', 'empty', 'empty']);
    expect(await start()).toEqual({ retainedVolumes: ['old'] });
    expect(changes).toEqual([
      'permit existing',
      'patch persistentvolume old',
      'delete persistentvolumeclaim data-letterlock-etcd-0',
      'delete pod letterlock-etcd-0',
      'permit new',
      'delete pod -n',
    ]);
  });

  test('reports the retained volume even if the next step fails', async () => {
    const { reported, start } = simulate(['down', 'empty', 'empty'], 'delete');
    await expect(start()).rejects.toMatchObject({ exit: 'denied' });
    expect(reported).toEqual(['old']);
  });

  test('deletes nothing if it may not retain the volume', async () => {
    const { changes, start } = simulate(['down', 'empty', 'empty'], 'patch');
    await expect(start()).rejects.toMatchObject({ exit: 'denied' });
    expect(changes).toEqual(['permit existing']);
  });

  test.each([
    { name: 'has a quorum', states: ['ready', 'ready', 'empty'] as const },
    { name: 'can regain its quorum', states: ['down', 'down', 'empty'] as const },
  ])('changes nothing in a cluster that $name', async ({ states }) => {
    const { changes, start } = simulate(states);
    await expect(start()).rejects.toThrow('has not lost most of its volumes');
    expect(changes).toEqual([]);
  });
});
