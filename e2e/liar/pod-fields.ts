/** Lists what the webhook adds to a pod, by running the injection rules on a template that uses every feature. @module */
import { injectTemplate } from '@letterlock/core/injection';
import { readBinding, type Binding } from '@letterlock/core/binding';
import { settings as injectionSettings } from '../../packages/core/src/injection/testing/injection-world.ts';
import { agentContainerName, agentVariables, podDelivery } from '@letterlock/protocol';
import { listFieldsOf, type Field } from './fields.ts';
import { createBinding, createTemplate, featureAnnotations } from './tenant.ts';

type Members = Readonly<Record<string, unknown>>;

export function listPodFields(): readonly Field[] {
  const id = 'A'.repeat(43);
  const binding = createBinding('shop', 'orders-db', { scenario: 'restart', keeperId: id, writerId: id });
  const stored = { ...binding, metadata: { ...binding.metadata, uid: 'uid', generation: 1 } };
  const options = {
    namespace: 'shop',
    bindings: [readBinding(stored) as Binding],
    settings: { ...injectionSettings, imagePullSecrets: ['registry'] },
    canRestartContainers: true,
  };
  // A writer pod gets no derived list of keepers, so it takes two templates to see everything.
  const paths = [{}, featureAnnotations('orders-db', id)].flatMap((annotations) => {
    const template = createTemplate('app:1', 'orders-db', annotations);
    const result = injectTemplate(template, options);
    if (!result.isInjected) throw new Error(`Cannot inject the template: ${result.message}`);
    const before = flatten(template);
    return [...flatten(result.pod)].filter(([path, value]) => before.get(path) !== value).map(([path]) => path);
  });
  const added = [...new Set(paths)].map((path) => JSON.parse(path) as string[]);
  const delivery = { encoding: 'json', content: podDelivery.schema };
  return [
    ...added
      .filter((path) => path.at(-1) !== agentVariables.delivery)
      .map((path) => ({ name: ['pod', ...path].join('.'), message: 'pod', path, schema: {} })),
    ...listFieldsOf('pod', { type: 'object', properties: { delivery } }),
  ];
}

/** Maps the path of each member, variable, mount, volume and annotation to its value. Both are JSON. */
function flatten(pod: object): ReadonlyMap<string, string> {
  const { metadata, spec } = pod as { metadata: Members; spec: Members };
  const { containers, initContainers = [], ...others } = spec;
  const { annotations, labels } = metadata;
  const parts = [containers, initContainers].flat() as Members[];
  const named = parts.map((each) => [each['name'] === agentContainerName ? 'agent' : each['name'], each]);
  const entries: [string, string][] = [];
  const visit = (value: unknown, path: readonly string[]): void => {
    const name = path.at(-1)!;
    const isContainer = path.length === 1 && named.some(([each]) => each === name);
    if (['env', 'volumeMounts', 'volumes'].includes(name)) {
      for (const item of value as Members[]) visit(item, [...path, String(item['mountPath'] ?? item['name'])]);
    } else if (path.length === 0 || isContainer || ['annotations', 'labels', 'securityContext'].includes(path.join())) {
      for (const [member, inner] of Object.entries(value ?? {})) visit(inner, [...path, member]);
    } else entries.push([JSON.stringify(path), JSON.stringify(value)]);
  };
  visit({ annotations, labels, ...Object.fromEntries(named), ...others }, []);
  return new Map(entries);
}
