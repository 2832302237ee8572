/** Every right that the chart gives, one row each, and why: the page of the reference, and what a test compares the chart with. @module */
import { generatedNotice, table } from '../generate/markdown.ts';

/** One rule. */
export interface Right {
  readonly role: string;
  readonly where: 'cluster' | 'namespace';
  readonly group: string;
  readonly resources: readonly string[];
  readonly names?: readonly string[];
  readonly verbs: readonly string[];
  readonly why: string;
}

const etcdSecrets = 'letterlock-etcd-client-tls letterlock-etcd-member-tls';

/** @param reasons - `group/resource,resource name name: verbs` → why; without a group: the core one, without a name: all */
function rightsOf(role: string, where: Right['where'], reasons: Readonly<Record<string, string>>): readonly Right[] {
  return Object.entries(reasons).map(([rule, why]) => {
    const [, group = '', resources = '', names = '', verbs = ''] =
      /^(?:(apps|[^/ ]+\.[^/ ]+)\/)?(\S+)((?: \S+)*): (.+)$/.exec(rule) ?? [];
    const named = names === '' ? {} : { names: names.trim().split(' ') };
    return { role, where, group, resources: resources.split(','), ...named, verbs: verbs.split(', '), why };
  });
}

/** In the order of the chart. */
export const rights: readonly Right[] = [
  ...rightsOf('letterlock-server', 'cluster', {
    'authentication.k8s.io/tokenreviews: create': 'asks whether a token is genuine, of our audience, and of which pod',
    'pods: get, list, watch': 'compares a pod that enrols with what the injector wrote, and sees when it ends',
    'namespaces: list, watch': 'brings the trust of agents to each, and none to one that is being deleted',
    'nodes: list': 'knows whether every node can restart all containers of a pod, before a pod is made that needs it',
    'configmaps cluster-autoscaler-status: get':
      'checks whether Cluster Autoscaler has a node group that can shrink to zero; only with `restarts.inPlace: auto`',
    'pods/eviction: create': 'restarts applications after an update by evicting their pods; only with `restarts.evict`',
    'events: create': 'says at the pod and at the binding why something waits',
    'configmaps letterlock-trust: create, patch': 'gives agents the authorities to believe, by server-side apply',
    'letterlock.dev/secretbindings: list, patch, watch':
      'follows bindings, and holds one back by a finalizer until its secrets are purged',
    'letterlock.dev/secretrecipients: create, delete, list, patch, watch': 'shows one for each pod that receives',
    'letterlock.dev/secretbindings/status,secretrecipients/status: patch':
      'says what was written, delivered and opened',
    'admissionregistration.k8s.io/mutatingwebhookconfigurations letterlock-injector: get':
      'is ready when the API server trusts the webhook; not with `webhook.certificateSecret`',
  }),
  ...rightsOf('letterlock-server', 'namespace', {
    'serviceaccounts/token letterlock-server: create': 'mints its own boot token; a guard refuses every other one',
    'secrets letterlock-webhook-tls: get, update': "keeps the webhook's own CA and certificate",
    'secrets: create': 'makes that Secret; RBAC cannot limit a creation by name',
    'pods letterlock-server-0 letterlock-server-1 letterlock-server-2: delete, patch':
      'takes a replica that does not answer out of the webhook, and lets it be replaced when its node is gone; not in transient mode',
    'coordination.k8s.io/leases letterlock-controller: get, update': 'one replica at a time is the controller',
    'coordination.k8s.io/leases: create': 'makes that Lease; RBAC cannot limit a creation by name',
  }),
  ...rightsOf('letterlock-webhook-ca', 'cluster', {
    'admissionregistration.k8s.io/mutatingwebhookconfigurations letterlock-injector: get, patch':
      "writes the webhook's CA; not with `webhook.certificateSecret`",
  }),
  ...rightsOf('letterlock-webhook-ca', 'namespace', {
    'configmaps letterlock-trust: get': 'reads that CA, which the server publishes',
  }),
  ...rightsOf('letterlock-installation', 'namespace', {
    'configmaps letterlock-installation: get':
      'lets the groups in `keepers.installerGroups` read the images and agent settings that a keeper pins',
  }),
  ...rightsOf('letterlock-view', 'cluster', {
    'letterlock.dev/secretbindings,secretrecipients: get, list, watch': 'part of `view`: neither holds a secret',
  }),
  ...rightsOf('letterlock-edit', 'cluster', {
    'letterlock.dev/secretbindings: create, delete, deletecollection, patch, update':
      'part of `edit`; without any status',
  }),
  ...rightsOf('letterlock-admin', 'cluster', {
    'letterlock.dev/secretrecipients: delete, deletecollection': 'part of `admin`; without any status',
  }),
];

/** Of the Job beside the bundled etcd. */
export const certificateRights: readonly Right[] = [
  ...rightsOf('letterlock-etcd-certificates', 'namespace', {
    [`secrets ${etcdSecrets} letterlock-etcd-client letterlock-etcd-member: get`]:
      'looks whether the certificates of etcd are there, and for those of earlier charts',
    [`secrets ${etcdSecrets}: patch`]: 'goes on where it was interrupted',
    'secrets: create': 'makes these Secrets; RBAC cannot limit a creation by name',
  }),
];

/** Of the Job after `helm uninstall`, which ends with them. */
export const cleanUpRights: readonly Right[] = [
  ...rightsOf('letterlock-clean-up', 'cluster', {
    'configmaps letterlock-trust: delete, list': 'takes the trust away from every namespace',
    'letterlock.dev/secretrecipients: delete, list': 'takes away what was said of pods',
    'letterlock.dev/secretbindings: list, patch': 'takes off finalizers, which would hold back a namespace for ever',
  }),
  ...rightsOf('letterlock-clean-up', 'namespace', {
    [`secrets letterlock-webhook-tls ${etcdSecrets}: delete`]:
      "takes away the webhook's CA, and the certificates of the bundled etcd",
    'coordination.k8s.io/leases letterlock-controller: delete': 'takes away the Lease',
    'apps/statefulsets letterlock-server: get': 'does nothing while the service is installed',
  }),
];

/** docs/reference/kubernetes-rights.md */
export function generateRights(): string {
  const rows = [...rights, ...certificateRights, ...cleanUpRights].map(
    ({ role, where, group, resources, names = [], verbs, why }) => [
      `\`${role}\``,
      where,
      resources.map((each) => `\`${each}\``).join(', '),
      group === '' ? 'core' : group,
      names.map((each) => `\`${each}\``).join(', ') || 'all',
      verbs.join(', '),
      why,
    ],
  );
  return `# Rights in Kubernetes

${generatedNotice}

Everything that the chart gives. The first role is the server's, of which the rights marked _namespace_ hold in its own namespace only; the others are parts of Kubernetes'
roles for people. The server cannot read Secrets but one, change pods but its own, or give rights, and what it serves as a webhook it cannot choose:
\`letterlock-webhook-ca\`, a program of its own, writes the webhook's configuration. \`letterlock-etcd-certificates\` is there with the bundled etcd, for one Job. \`letterlock-clean-up\` is there only while \`helm uninstall\` runs;
\`helm test\` uses a role of its own too, which ends with it. Earlier versions of Helm 3 leave it after a test that failed, until one succeeds:
\`kubectl -n letterlock-system delete serviceaccount,role,rolebinding,configmap letterlock-test\` takes it away.

${table(['role', 'where', 'resource', 'group', 'names', 'verbs', 'what for'], rows)}
`;
}
