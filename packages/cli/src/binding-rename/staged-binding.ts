/**
 * Builds the new SecretBinding of a rename, and records the rename's progress in that binding.
 *
 * A pod does not start while one of its bindings has an unwritten secret, or while two of its bindings write the same
 * file. The new binding is therefore staged: it selects no pods until every secret has been copied.
 * @module
 */
import { isDeepStrictEqual } from 'node:util';
import { kubernetesGroup } from '@letterlock/protocol';
import type { PatchOperation } from '../binding-change/suggest-patch.ts';
import type { BindingObject, BindingSpec } from '../binding-write/binding-object.ts';
import { createUsageError } from '../errors/exit-status.ts';

/** How far a rename has come. */
export interface RenameProgress {
  /** The name of the old binding. */
  readonly from: string;
  /** Whether the new binding already has the old binding's spec, and so selects its pods. */
  readonly isActive: boolean;
  /** The version that was read and the version that was written, for each secret that has been copied. */
  readonly copied: readonly { readonly secret: string; readonly read: number; readonly written: number }[];
}

const progressAnnotation = `${kubernetesGroup}/rename`;
const progressPath = `/metadata/annotations/${progressAnnotation.replace('/', '~1')}`;
const lastApplied = 'kubectl.kubernetes.io/last-applied-configuration';
/** A selector that no pod can match. */
const noPods = {
  matchExpressions: [
    { key: progressAnnotation, operator: 'Exists' },
    { key: progressAnnotation, operator: 'DoesNotExist' },
  ],
} as const;

/** Builds the manifest of the new binding. It has the old binding's labels and annotations, unless a tool owns those. */
export function buildStagedBinding(old: BindingObject, name: string): object {
  const { labels, annotations = {} } = findManager(old) === undefined ? old.metadata : {};
  const { [lastApplied]: _, ...others }: Readonly<Record<string, string>> = annotations;
  const progress: RenameProgress = { from: old.metadata.name, isActive: false, copied: [] };
  return {
    apiVersion: `${kubernetesGroup}/v1alpha1`,
    kind: 'SecretBinding',
    metadata: {
      name,
      namespace: old.metadata.namespace,
      labels,
      annotations: { ...others, [progressAnnotation]: JSON.stringify(progress) },
    },
    spec: buildStagedSpec(old.spec),
  };
}

/** Returns the spec of a binding that selects no pods, and whose values outlive it for the default period. */
export function buildStagedSpec(spec: BindingSpec): BindingSpec {
  return {
    ...spec,
    ...(spec.workload === undefined ? {} : { workload: { ...spec.workload, podSelector: noPods } }),
    secrets: (spec.secrets ?? []).map((secret) => ({ ...secret, allowCopyFrom: undefined })),
    deletionPolicy: 'Retain',
    retainFor: undefined,
  };
}

/**
 * Returns the operation that replaces the spec of the new binding.
 * @throws A usage error if that would change the ServiceAccounts. The cluster's mutating policy would share the stored
 * values with an added one on this user's authority, although someone who may not create pods can have added it.
 */
export function replaceSpec(current: BindingObject, old: BindingObject, spec: BindingSpec): PatchOperation {
  const accounts = spec.workload?.serviceAccountNames;
  if (isDeepStrictEqual(current.spec.workload?.serviceAccountNames, accounts))
    return { op: 'replace', path: '/spec', value: spec };
  throw createUsageError(
    `Cannot continue the rename: ${old.metadata.name} and ${current.metadata.name} no longer have the same ServiceAccounts`,
    `check who changed them, delete ${current.metadata.name}, and run the command again with --force`,
  );
}

/** Checks whether two specs are equal, apart from the permissions for copies. */
export function hasSameSpec(one: BindingSpec, other: BindingSpec): boolean {
  const normalise = (spec: BindingSpec): BindingSpec => ({ ...spec, secrets: buildStagedSpec(spec).secrets ?? [] });
  return isDeepStrictEqual(normalise(one), normalise(other));
}

/** Returns the progress of the rename that created a binding, or undefined if no unfinished rename created it. */
export function readProgress({ metadata }: BindingObject): RenameProgress | undefined {
  try {
    const progress = JSON.parse(metadata.annotations?.[progressAnnotation] ?? '') as RenameProgress;
    return typeof progress.from === 'string' && Array.isArray(progress.copied) ? progress : undefined;
  } catch {
    return undefined;
  }
}

/** Returns the operation that stores a rename's progress in the new binding, or that removes it. */
export function storeProgress(progress: RenameProgress | undefined): PatchOperation {
  return progress === undefined
    ? { op: 'remove', path: progressPath }
    : { op: 'replace', path: progressPath, value: JSON.stringify(progress) };
}

/** Names the tool or controller that would recreate a binding after it is deleted, if there is one. */
export function findManager({ metadata }: BindingObject): string | undefined {
  const { labels, annotations, managedFields = [], ownerReferences = [] } = metadata;
  const keys = Object.keys({ ...labels, ...annotations });
  const managers = managedFields.map(({ manager = '' }) => manager);
  if (keys.some((key) => /^(?:kustomize|helm)\.toolkit\.fluxcd\.io\/name$/.test(key))) return 'Flux';
  const isTracked = keys.some((key) => /^argocd\.argoproj\.io\/(?:tracking-id|instance)$/.test(key));
  if (isTracked || managers.some((manager) => manager.startsWith('argocd'))) return 'Argo CD';
  if (keys.includes('meta.helm.sh/release-name')) return 'Helm';
  const owner = ownerReferences.find(({ controller }) => controller === true);
  return owner && `the ${owner.kind} ${owner.name}`;
}

/** Checks whether a binding was created with `kubectl apply`, and so probably has a manifest. */
export function hasManifest({ metadata }: BindingObject): boolean {
  const isServerSide = metadata.managedFields?.some(({ manager }) => manager === 'kubectl') === true;
  return isServerSide || metadata.annotations?.[lastApplied] !== undefined;
}
