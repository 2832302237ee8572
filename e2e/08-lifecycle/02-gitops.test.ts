/** Checks that Argo CD and Flux would render what Helm installed, and would report no drift. @module */
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { parseAllDocuments } from 'yaml';
import { chart, release } from '../run/installation.ts';
import type { Step } from '../run/story.ts';
import type { World } from '../run/world.ts';
import { facts, service } from './lifecycle.ts';

interface Applied {
  readonly kind: string;
  readonly metadata: { readonly name: string; readonly annotations?: Readonly<Record<string, string>> };
}

/** Returns a manifest's objects as sorted JSON strings, without Helm hooks. */
function parseManifest(manifest: string): readonly string[] {
  return parseAllDocuments(manifest)
    .flatMap((document) => (document.toJS() as Applied | null) ?? [])
    .filter(({ metadata }) => metadata.annotations?.['helm.sh/hook'] === undefined)
    .map((object) => JSON.stringify(object))
    .toSorted();
}

/** Serialises an object without the metadata that changes on every write. */
function serialiseStableFields({ metadata, ...rest }: Applied): string {
  const { managedFields: _m, resourceVersion: _r, generation: _g, ...own } = metadata as Record<string, unknown>;
  return JSON.stringify({ ...rest, metadata: own });
}

const readItems = (world: World, words: string): readonly Applied[] =>
  (JSON.parse(world.kubectl(`${words} -o json`, { seconds: 60 })) as { readonly items: readonly Applied[] }).items;

export const steps: readonly Step[] = [
  {
    title: 'rendering the chart offline, as Argo CD does, produces the objects that Helm installed',
    run(world) {
      writeFileSync(join(world.folder, 'values.json'), world.facts.get(facts.values)!);
      const { serverVersion } = JSON.parse(world.kubectl('version -o json')) as {
        readonly serverVersion: { readonly gitVersion: string };
      };
      // https://github.com/argoproj/argo-cd/blob/master/util/helm/cmd.go
      const words = `template ${chart} --name-template ${release} --namespace ${service} --kube-version ${serverVersion.gitVersion}`;
      const rendered = parseManifest(world.helm(`${words} --values values.json --include-crds`));
      const installed = world.helm(`get manifest ${release} --namespace ${service}`);
      writeFileSync(join(world.folder, 'manifest.yaml'), installed);
      const others = rendered.filter((object) => !parseManifest(installed).includes(object));
      if (others.length > 0)
        throw new Error(`These rendered objects differ from the installed ones: ${others.join('\n').slice(0, 2000)}`);
    },
  },
  {
    title: 'a server-side dry run, as Argo CD and Flux use to detect drift, changes no object',
    run(world) {
      // https://github.com/fluxcd/helm-controller/blob/main/internal/action/diff.go, and Argo CD with ServerSideDiff=true
      const how = '--server-side --dry-run=server --force-conflicts --field-manager=helm-controller';
      const wanted = readItems(world, `-n ${service} apply -f manifest.yaml ${how}`);
      const live = new Set(readItems(world, `-n ${service} get -f manifest.yaml`).map(serialiseStableFields));
      const changed = wanted.filter((object) => !live.has(serialiseStableFields(object)));
      if (wanted.length < 30) throw new Error(`Only ${wanted.length} objects were compared`);
      if (changed.length > 0)
        throw new Error(changed.map(({ kind, metadata }) => `${kind} ${metadata.name}`).join(', '));
    },
  },
];
