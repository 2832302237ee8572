/** Periodic tasks that purge the secrets of deleted SecretBindings and destroy unused binding keys. @module */
import type { ControllerView, UnsealedSources } from '../controller-ports.ts';
import type { PeriodicTask } from '../periodic-tasks.ts';

const purgeEveryTicks = 200;

/** @param swept - Receives a description of each namespace's deleted and missing bindings after every sweep. */
export function createCleanUpTasks(
  { options, bindings, world, readDeletions }: ControllerView,
  swept: (deleted: ReadonlyMap<string, string>) => void,
): readonly PeriodicTask[] {
  /** The missing bindings that the previous sweep found, as `namespace/name`. */
  let reported: ReadonlySet<string> = new Set();

  /** Purges the secrets of deleted bindings whose retention period has expired. */
  async function purgeRetained(sources: UnsealedSources): Promise<void> {
    if (!world.isCurrent()) return;
    const deletions = await readDeletions();
    if (deletions === undefined) return;
    // The watch on SecretBindings may fail during the purge, and a stale cache cannot prove that a binding is gone.
    // Before each binding is purged, therefore check again that the cache is up to date.
    let isStale = false;
    const mayExist = (namespace: string, name: string): boolean => {
      isStale ||= !world.isCurrent();
      return isStale || bindings.get(`${namespace}/${name}`) !== undefined;
    };
    const deleted = new Map<string, string>();
    const retained = (namespace: string, name: string, destroyAtSeconds: number): void =>
      void deleted.set(namespace, `${deleted.get(namespace) ?? ''}${name} ${destroyAtSeconds},`);
    const absent = new Set<string>();
    const missing = (namespace: string, name: string): void => {
      const binding = `${namespace}/${name}`;
      absent.add(binding);
      retained(namespace, name, Infinity);
      if (!reported.has(binding))
        options.log.warn(
          { binding },
          'Retaining the secrets of a binding that is missing but was not seen being deleted',
        );
    };
    const sweep = { exists: mayExist, hasSkipped: () => isStale, deletions, retained, missing };
    for (const binding of await sources.purgeRetained(sweep)) {
      options.log.info({ binding }, 'Purged the secrets of a deleted binding');
      // The binding may have been listed and purged between two sweeps.
      retained(binding.split('/')[0]!, binding, 0);
    }
    reported = absent;
    swept(deleted);
  }

  return [
    { action: 'purge the secrets of deleted bindings', everyTicks: purgeEveryTicks, run: purgeRetained },
    // This task runs at every tick, because `sweepKeys` decides for itself when work is due and otherwise does nothing.
    {
      action: 'destroy the unused encryption keys of SecretBindings',
      everyTicks: 1,
      run: (sources) => sources.sweepKeys(),
    },
  ];
}
