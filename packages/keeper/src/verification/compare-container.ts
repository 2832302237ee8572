/**
 * What of a container in a pod is not as in the pod's template, but for what changes nothing about who gets its files: any other difference could run something in it,
 * or have it send or show them.
 * @mutated
 * @module
 */
import { isDeepStrictEqual } from 'node:util';
import { agentPaths, agentVolumes, applicationVariables, kubernetesGroup } from '@letterlock/protocol';
import { isMountOfOthers, isVariableOfOthers } from './added-by-others.ts';
import { listOf, looseOf, type Loose } from './check-agent.ts';

/** What decides about the mounts and variables that the service adds. */
export interface Receiving {
  /** Of the template, which the service does not write. */
  readonly annotations: Loose;
  /** What the binding says about delivery. */
  readonly delivery: Loose;
  /** Those of the template that are no init containers. */
  readonly regular: ReadonlySet<unknown>;
  /** Of the pod, by name. */
  readonly volumes: ReadonlyMap<string, Loose>;
}

/** @returns the member in words, without a value; undefined if it may be as it is */
type Judge = (stored: Loose, written: Loose, receiving: Receiving) => string | undefined;

const free: Judge = () => undefined;
/** Kubelets run the command. Istio has them ask its proxy in the place of the application: https://github.com/istio/istio pkg/kube/inject/app_probe.go */
const changedCommand =
  (member: string): Judge =>
  (stored, written) => {
    const [after, before] = [stored, written].map((container) => {
      const value = looseOf(container[member]);
      return [value, value['postStart'], value['preStop']].map((each) => looseOf(each)['exec']);
    });
    return isDeepStrictEqual(after, before) ? undefined : member;
  };

/** All other members are as in the template. */
const judges: Readonly<Record<string, Judge>> = {
  image: changedImage,
  env: changedVariable,
  volumeMounts: changedMount,
  securityContext: changedSecurity,
  lifecycle: changedCommand('lifecycle'),
  livenessProbe: changedCommand('livenessProbe'),
  readinessProbe: changedCommand('readinessProbe'),
  startupProbe: changedCommand('startupProbe'),
  // A claim brings a device into the container. Amounts are for LimitRanges, and for resizing.
  resources: (stored, written) => changedMember(looseOf(stored['resources']), looseOf(written['resources']), 'claims'),
  imagePullPolicy: free,
  resizePolicy: free,
  // With the other one the pod's status shows the end of the log.
  terminationMessagePolicy: (stored, written) =>
    changedMember(stored, { terminationMessagePolicy: 'File' }, 'terminationMessagePolicy') &&
    changedMember(stored, written, 'terminationMessagePolicy'),
};

export function changeOfContainer(stored: Loose, written: Loose, receiving: Receiving): string | undefined {
  for (const name of new Set([...Object.keys(written), ...Object.keys(stored)])) {
    const judge = Object.hasOwn(judges, name) ? judges[name]! : undefined;
    const change = judge === undefined ? changedMember(stored, written, name) : judge(stored, written, receiving);
    if (change !== undefined) return change;
  }
  return undefined;
}

function changedMember(stored: Loose, written: Loose, name: string): string | undefined {
  return isDeepStrictEqual(stored[name], written[name]) ? undefined : name;
}

/** A digest is the same content from every registry; a tag is not. */
function changedImage({ image: stored }: Loose, { image: written }: Loose): string | undefined {
  const digestOf = (image: unknown): string | undefined => /@sha256:[0-9a-f]{64}$/.exec(String(image))?.[0];
  return stored === written || (digestOf(written) !== undefined && digestOf(stored) === digestOf(written))
    ? undefined
    : 'image';
}

function changedVariable(stored: Loose, written: Loose, { annotations }: Receiving): string | undefined {
  const before = listOf(written['env']);
  const names = new Set(before.map(({ name }) => name));
  const isOurs = ({ name, valueFrom }: Loose): boolean =>
    looseOf(looseOf(valueFrom)['fileKeyRef'])['volumeName'] === agentVolumes.secrets &&
    (name === applicationVariables.proof || annotations[`${kubernetesGroup}/env-${String(name)}`] !== undefined);
  const isFree = (variable: Loose): boolean =>
    !names.has(variable['name']) && (isOurs(variable) || isVariableOfOthers(variable));
  const change = firstChange(
    listOf(stored['env']).filter((variable) => !isFree(variable)),
    before,
  );
  return change && `variable ${String(change['name'])}`;
}

function changedMount(stored: Loose, written: Loose, { volumes, ...receiving }: Receiving): string | undefined {
  const before = listOf(written['volumeMounts']);
  const places = placesOfFiles(written, receiving);
  const isFree = (mount: Loose): boolean => {
    const { name, mountPath } = mount;
    if (name === agentVolumes.secrets) return places.includes(mountPath);
    if (name === agentVolumes.writer) return agentPaths.writerToken === `${String(mountPath)}/token`;
    const isNew = before.every((each) => each['mountPath'] !== mountPath);
    return (
      isNew && !String(name).startsWith(agentVolumes.prefix) && isMountOfOthers(mount, volumes.get(String(name)) ?? {})
    );
  };
  const change = firstChange(
    listOf(stored['volumeMounts']).filter((mount) => !isFree(mount)),
    before,
  );
  return change && `mount of ${String(change['name'])} at ${String(change['mountPath'])}`;
}

/** Where the container may have the secrets: elsewhere it could serve them to others, as a page or a log. */
function placesOfFiles(
  { name }: Loose,
  { annotations, delivery, regular }: Omit<Receiving, 'volumes'>,
): readonly unknown[] {
  const ofPod = annotations[`${kubernetesGroup}/containers`];
  const named = typeof ofPod === 'string' ? ofPod.split(',').map((each) => each.trim()) : delivery['containers'];
  const isReceiver = Array.isArray(named) && named.length > 0 ? named.includes(name) : regular.has(name);
  if (!isReceiver) return [];
  const place = annotations[`${kubernetesGroup}/mount-path`] ?? delivery['mountPath'];
  return [place, agentPaths.secrets, applicationVariables.proofPath];
}

/** With these a container may do less than its template says, as policies and OpenShift want it. */
const tighter: Loose = {
  allowPrivilegeEscalation: false,
  appArmorProfile: { type: 'RuntimeDefault' },
  privileged: false,
  readOnlyRootFilesystem: true,
  runAsNonRoot: true,
  seccompProfile: { type: 'RuntimeDefault' },
};

function changedSecurity(stored: Loose, written: Loose): string | undefined {
  const [after, before] = [looseOf(stored['securityContext']), looseOf(written['securityContext'])];
  const listed = ({ capabilities }: Loose, verb: string): readonly unknown[] =>
    [looseOf(capabilities)[verb] ?? []].flat();
  const isTighter = (name: string): boolean => {
    if (name === 'runAsUser') return before[name] === undefined && after[name] !== 0;
    if (name !== 'capabilities') return after[name] !== undefined && isDeepStrictEqual(after[name], tighter[name]);
    return (
      listed(after, 'add').every((each) => listed(before, 'add').includes(each)) &&
      listed(before, 'drop').every((each) => listed(after, 'drop').includes(each))
    );
  };
  const names = [...Object.keys(before), ...Object.keys(after)];
  const change = names.find((name) => !isTighter(name) && changedMember(after, before, name) !== undefined);
  return change && `securityContext.${change}`;
}

function firstChange(found: readonly Loose[], wanted: readonly Loose[]): Loose | undefined {
  const longer = found.length > wanted.length ? found : wanted;
  const index = longer.findIndex((_, at) => !isDeepStrictEqual(found[at], wanted[at]));
  return found[index] ?? wanted[index];
}
