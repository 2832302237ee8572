/** The cluster as a keeper's witness: what a binding demands, and whose key a request is for. @module */
import type { BindingPlace, KeyRequest } from '@letterlock/client';
import { agentContainerName, kubernetesGroup } from '@letterlock/protocol';
import { KeeperError } from '../keeper-error.ts';
import type { ReadApi } from '../read-api.ts';
import { listOf, looseOf, type Loose } from './check-agent.ts';
import { changeOfPod } from './compare-pod.ts';
import { agentOf, isKeyLogged, judgePod, type Refusal } from './judge-pod.ts';

/** Whom a keeper believes about pods. */
export interface Witness {
  /** The SecretBinding as it is now; undefined where there is none. @throws KeeperError */
  binding(place: BindingPlace): Promise<Loose | undefined>;
  /** Why the pod gets nothing; undefined if the key is its agent's. @throws KeeperError */
  judge(place: BindingPlace, binding: Loose, request: KeyRequest): Promise<Refusal | undefined>;
}

export interface ClusterWitnessOptions {
  readonly read: ReadApi;
  /** Digests of the agent's image that are believed now; asked again when a pod has another one. */
  readonly images: () => Promise<readonly string[]>;
  /** Pods are not compared with the template that they were made from. Default: they are. */
  readonly withoutTemplate?: boolean | undefined;
}

/** Agents whose log has named their key: new versions ask for the same pods again. */
const mostKept = 10_000;
/** An agent says its key as it starts, and again each hour; at its most talkative it writes less in that time. */
const logLines = 10_000;

export class ClusterWitness implements Witness {
  readonly #o: ClusterWitnessOptions;
  readonly #logged = new Set<string>();
  #images: readonly string[] = [];

  constructor(options: ClusterWitnessOptions) {
    this.#o = options;
  }

  binding({ namespace, binding }: BindingPlace): Promise<Loose | undefined> {
    return this.#object(`/apis/${kubernetesGroup}/v1alpha1/namespaces/${namespace}/secretbindings/${binding}`);
  }

  async judge({ namespace }: BindingPlace, binding: Loose, request: KeyRequest): Promise<Refusal | undefined> {
    const path = `/api/v1/namespaces/${namespace}/pods/${encodeURIComponent(request.pod.name)}`;
    const pod = await this.#object(path);
    const facts = { request, binding, pod };
    const refusal = judgePod({ ...facts, images: this.#images });
    if (refusal?.reason === 'agent_image') {
      this.#images = await this.#o.images();
      const again = judgePod({ ...facts, images: this.#images });
      if (again !== undefined) return again;
    } else if (refusal !== undefined) return refusal;
    const change = this.#o.withoutTemplate === true ? undefined : await this.#compare(namespace, binding, pod!);
    if (change !== undefined) return change;
    const proven = `${request.pod.uid} ${agentOf(pod!).container} ${request.keyset.id}`;
    if (this.#logged.has(proven)) return undefined;
    const log = await this.#o.read(`${path}/log?container=${agentContainerName}&tailLines=${logLines}`);
    if (!isKeyLogged(log ?? '', request.keyset.id)) {
      return { reason: 'key_not_logged', says: 'the log of its agent does not name the key' };
    }
    this.#logged.add(proven);
    const [oldest] = this.#logged;
    if (this.#logged.size > mostKept) this.#logged.delete(oldest!);
    return undefined;
  }

  async #compare(namespace: string, binding: Loose, pod: Loose): Promise<Refusal | undefined> {
    try {
      const template = await findTemplate((path) => this.#object(path), namespace, pod);
      if (template === undefined) {
        const says =
          'no Deployment, StatefulSet, DaemonSet or Job has made it, with whose template it could be compared';
        return { reason: 'template_unknown', says };
      }
      const change = changeOfPod({ pod, template, binding });
      return change === undefined ? undefined : { reason: 'pod_changed', says: `it is not as its template: ${change}` };
    } catch (error) {
      if (!(error instanceof KeeperError) || error.kind !== 'denied') throw error;
      // Of other pods it may read the template.
      return { reason: 'template_unknown', says: [error.message, error.next].filter(Boolean).join(': ') };
    }
  }

  async #object(path: string): Promise<Loose | undefined> {
    const text = await this.#o.read(path);
    // Revisions are kept as they were written, by some releases with null for what is absent.
    return text === undefined ? undefined : looseOf(JSON.parse(text, (_, value: unknown) => value ?? undefined));
  }
}

/**
 * By API version and kind of the pod's controller: API and object. StatefulSets and DaemonSets have pods of former templates too, and keep each template as a revision,
 * which a label of the pod names.
 * @source https://github.com/kubernetes/kubernetes pkg/controller/statefulset/stateful_set_utils.go, pkg/controller/daemon/update.go
 */
const places: Readonly<Record<string, (name: string, revision: string) => readonly [api: string, object: string]>> = {
  'v1 ReplicationController': (name) => ['api/v1', `replicationcontrollers/${name}`],
  'apps/v1 ReplicaSet': (name) => ['apis/apps/v1', `replicasets/${name}`],
  'apps/v1 StatefulSet': (_, revision) => ['apis/apps/v1', `controllerrevisions/${revision}`],
  'apps/v1 DaemonSet': (name, revision) => ['apis/apps/v1', `controllerrevisions/${name}-${revision}`],
  'batch/v1 Job': (name) => ['apis/batch/v1', `jobs/${name}`],
};
/** What a keeper must be allowed to read for this. */
export const templateRights = {
  apiGroups: ['', 'apps', 'batch'],
  resources: ['replicationcontrollers', 'replicasets', 'controllerrevisions', 'jobs'],
  verbs: ['get'],
} as const;

/** An owner's name is any text, and must not lead to another object. */
const plainObject = /^[a-z]+\/[a-z0-9](?:[a-z0-9.-]*[a-z0-9])?$/;

/** The template that a pod was made from, in an object that the service may not write. @param read - gives an object by its path. @returns undefined where no controller of a known kind has made the pod, or it is gone */
async function findTemplate(
  read: (path: string) => Promise<Loose | undefined>,
  namespace: string,
  pod: Loose,
): Promise<Loose | undefined> {
  const controller = controllerOf(pod);
  const kind = `${String(controller['apiVersion'])} ${String(controller['kind'])}`;
  if (!Object.hasOwn(places, kind)) return undefined;
  const revision = looseOf(looseOf(pod['metadata'])['labels'])['controller-revision-hash'];
  const [api, object] = places[kind]!(String(controller['name']), String(revision));
  if (!plainObject.test(object)) return undefined;
  const found = (await read(`/${api}/namespaces/${namespace}/${object}`)) ?? {};
  const isRevision = object.startsWith('controllerrevisions/');
  const { uid } = isRevision ? controllerOf(found) : looseOf(found['metadata']);
  // Another one can have the name since.
  if (uid === undefined || uid !== controller['uid']) return undefined;
  return looseOf(looseOf((isRevision ? looseOf(found['data']) : found)['spec'])['template']);
}

function controllerOf(object: Loose): Loose {
  const owners = listOf(looseOf(object['metadata'])['ownerReferences']);
  return owners.find(({ controller }) => controller === true) ?? {};
}
