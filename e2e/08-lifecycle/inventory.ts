/** Lists all objects in a cluster, to find what an installation leaves behind. @module */
import type { World } from '../run/world.ts';

/** The CRDs, which Helm does not uninstall, and the APIService that Kubernetes creates for them. */
export const definitions: ReadonlySet<string> = new Set([
  'CustomResourceDefinition /secretbindings.letterlock.dev',
  'CustomResourceDefinition /secretenvelopes.letterlock.dev',
  'CustomResourceDefinition /secretrecipients.letterlock.dev',
  'APIService /v1alpha1.letterlock.dev',
]);

/** Lists every object except events, as `<kind> <namespace>/<name>`. The namespace is empty at cluster scope. */
export function listObjects(world: World): readonly string[] {
  const kinds = world
    .kubectl('api-resources --verbs=list -o name')
    .split('\n')
    .filter((kind) => kind !== '' && !kind.startsWith('events'));
  const path = '{range .items[*]}{.kind} {.metadata.namespace}/{.metadata.name}{"\\n"}{end}';
  const output = world.kubectl(['get', kinds.join(','), '-A', '-o', `jsonpath=${path}`]);
  return [...new Set(output.split('\n').filter((line) => line !== ''))].toSorted();
}

/** Waits until every object in the cluster is in either `before` or `allowed`. */
export async function demandNothingNew(
  world: World,
  before: readonly string[],
  allowed: ReadonlySet<string> = new Set(),
): Promise<void> {
  let found: readonly string[] = [];
  try {
    await world.eventually(
      'objects were left behind',
      () => {
        const known = new Set(before);
        try {
          found = listObjects(world).filter((each) => !known.has(each) && !allowed.has(each));
        } catch (error) {
          // Discovery can still list the kinds of a CRD that was just deleted.
          found = [(error as Error).message];
        }
        return found.length === 0;
      },
      90,
    );
  } catch (error) {
    throw new Error(`${(error as Error).message}:\n${found.join('\n')}`, { cause: error });
  }
}
