/** Decides whether a Kubernetes Secret can be imported, and which ServiceAccounts receive it. @module */
import { isUtf8 } from 'node:buffer';
import { findVariableProblem, kubernetesGroup } from '@letterlock/protocol';
import { createUsageError } from '../errors/exit-status.ts';
import type { AsSecret } from '../new-binding/binding-manifest.ts';
import { checkServiceAccounts } from '../new-binding/binding-options.ts';
import type { SecretUses, Workload } from './find-uses.ts';
import type { NamespaceContents, Secret } from './read-namespace.ts';
import { findManager } from './secret-manager.ts';

export interface ImportRequest {
  readonly secret: Secret;
  readonly values: ReadonlyMap<string, Uint8Array>;
  readonly contents: NamespaceContents;
  readonly uses: SecretUses;
  /** The ServiceAccounts that the user named, in addition to those of the Secret's users. */
  readonly namedAccounts: readonly string[];
  readonly isPublished: boolean;
}

export interface ImportPlan {
  readonly serviceAccounts: readonly string[];
  readonly asSecret: AsSecret;
  readonly warnings: readonly string[];
}

/** The types of Secrets that Kubernetes or Helm write and read themselves. */
const systemTypes: Readonly<Record<string, string>> = {
  'kubernetes.io/service-account-token': 'a ServiceAccount token, which stops working when its Secret is deleted',
  'bootstrap.kubernetes.io/token': 'a bootstrap token, which the API server reads from its Secret',
  'helm.sh/release.v1': "Helm's record of a release",
};
/** Matches the labels by which a tool recognises its own objects. On a published Secret, they would get it pruned. */
const managerLabel =
  /^(?:app\.kubernetes\.io\/(?:managed-by|instance)$|(?:[^/]+\.)?(?:letterlock\.dev|helm\.sh|fluxcd\.io|argoproj\.io|external-secrets\.io|cert-manager\.io)\/)/;
const publishAdvice =
  'add --publish, so that Letterlock maintains a real Secret; Kubernetes then still stores the values';

/**
 * Plans the import of a Secret.
 * @throws A usage error if the import would break a user of the Secret, or would give its values to other workloads.
 */
export function planImport(request: ImportRequest): ImportPlan {
  const { secret, values, uses, namedAccounts, isPublished } = request;
  const { name } = secret.metadata;
  const refuse = (reason: string, next: string) =>
    createUsageError(`Cannot import the Secret ${name}: ${reason}`, next);
  const systemType = systemTypes[secret.type ?? ''];
  if (systemType !== undefined) throw refuse(`it is ${systemType}`, 'leave this Secret as it is');
  if (values.size === 0)
    throw refuse('it has no keys', 'to create a new secret, see "letterlock create secret --help"');
  const manager = findManager(secret);
  const warnings =
    manager?.isRotating === true
      ? [`${manager.name} manages the Secret and may change its values. The imported copy does not follow such changes`]
      : [];
  if (isPublished) {
    if (secret.immutable === true)
      throw refuse('it is immutable, so the publisher cannot take it over', 'recreate it without immutable');
    return {
      serviceAccounts: checkServiceAccounts(namedAccounts),
      asSecret: buildPublished(secret),
      warnings: [...warnings, ...describeLostAnnotations(secret)],
    };
  }

  const obstacles = [...uses.objectUses, ...uses.users.flatMap((user) => describeVariableProblem(user, request) ?? [])];
  if (obstacles.length > 0) throw refuse(`only a Secret object can serve it: ${obstacles.join('; ')}`, publishAdvice);
  const serviceAccounts = checkServiceAccounts([...uses.users.map((user) => user.serviceAccount), ...namedAccounts]);
  if (serviceAccounts.length === 0)
    throw refuse(
      'no workload in its namespace uses it',
      'name the ServiceAccount of a future workload with --service-account. If a controller reads the Secret from the API server, add --publish',
    );
  const sharing = (account: string): string => listNames(uses.bystanders, account);
  if (serviceAccounts.includes('default') && sharing('default') !== '' && !namedAccounts.includes('default'))
    throw refuse(
      `${listNames(uses.users, 'default')} shares the ServiceAccount default with ${sharing('default')}, which would gain access to the values`,
      'give the workloads that use the Secret their own ServiceAccount, or accept this with --service-account default',
    );
  for (const account of serviceAccounts) {
    const references = uses.users.flatMap((user) => (user.serviceAccount === account ? user.references : []));
    const isPartial = references.length > 0 && references.every(({ keys }) => keys.length > 0);
    const unused = [...values.keys()].filter((key) => references.every(({ keys }) => !keys.includes(key)));
    if (isPartial && unused.length > 0)
      warnings.push(
        `The ServiceAccount ${account} gains access to keys that its workloads do not use: ${unused.join(', ')}`,
      );
    if (sharing(account) !== '')
      warnings.push(
        `These workloads do not use the Secret, but gain access to its values because they run as the ServiceAccount ${account}: ${sharing(account)}`,
      );
    else if (account === 'default')
      warnings.push('Every future pod that names no ServiceAccount runs as default, and gains access to the values');
  }
  return { serviceAccounts, asSecret: { name }, warnings: [...warnings, ...describeKeepers(request, serviceAccounts)] };
}

function listNames(workloads: readonly Workload[], account: string): string {
  return workloads.flatMap(({ name, serviceAccount }) => (serviceAccount === account ? [name] : [])).join(', ');
}

/** Describes why a workload cannot receive its environment variables from the agent. */
function describeVariableProblem({ name, references }: Workload, request: ImportRequest): string | undefined {
  const { values, contents } = request;
  const variables = references.filter(({ use }) => use === 'variable');
  if (variables.length > 0 && !contents.hasFileVariables)
    return `${name} takes environment variables from it, which needs Kubernetes 1.35 or later`;
  for (const key of variables.flatMap(({ keys }) => (keys.length === 0 ? [...values.keys()] : keys))) {
    const value = values.get(key);
    const problem = value && findVariableProblem(value, { isUtf8 });
    if (problem !== undefined) return `${name} takes ${key} as an environment variable, but its value ${problem}`;
  }
  return undefined;
}

/** Warns of ServiceAccounts whose pods have so far received only secrets that the service cannot read. */
function describeKeepers({ contents }: ImportRequest, accounts: readonly string[]): string[] {
  return contents.bindings
    .filter(({ spec }) => spec?.keyHeldBy === 'Pod')
    .filter(({ spec }) => spec?.workload?.serviceAccountNames?.some((name) => accounts.includes(name)))
    .map(
      ({ metadata }) =>
        `SecretBinding ${metadata.name} has keyHeldBy: Pod and lists one of the same ServiceAccounts. Its pods will also receive a secret whose key the service holds, which a pod with ${kubernetesGroup}/keepers refuses`,
    );
}

function buildPublished({ metadata, type = 'Opaque' }: Secret): AsSecret {
  const labels = Object.entries(metadata.labels ?? {}).filter(([key]) => !managerLabel.test(key));
  return {
    name: metadata.name,
    publish: true,
    ...(type === 'Opaque' ? {} : { type }),
    ...(labels.length === 0 ? {} : { labels: Object.fromEntries(labels) }),
  };
}

/** Annotations are never copied into the binding, because tools such as kubectl store the Secret's values in them. */
function describeLostAnnotations({ metadata }: Secret): string[] {
  const keys = Object.keys(metadata.annotations ?? {}).filter(
    (key) => !managerLabel.test(key) && !key.startsWith('kubectl.kubernetes.io/'),
  );
  if (keys.length === 0) return [];
  return [
    `The published Secret loses these annotations unless you add them to asSecret.annotations: ${keys.join(', ')}`,
  ];
}
