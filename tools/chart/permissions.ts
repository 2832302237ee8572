/**
 * Lists every RBAC permission that the chart grants, with its reason. The reference page is generated from this list,
 * and a test compares the chart with it.
 * @module
 */
import { generatedNotice, table } from '../generate/markdown.ts';

/** One RBAC rule, and the reason for it. */
export interface Permission {
  readonly role: string;
  readonly where: 'cluster' | 'namespace';
  readonly group: string;
  readonly resources: readonly string[];
  readonly names?: readonly string[];
  readonly verbs: readonly string[];
  readonly why: string;
}

const etcdSecrets = 'letterlock-etcd-client-tls letterlock-etcd-member-tls';

/**
 * Parses a role's rules.
 * @param reasons - Maps `group/resource,resource name name: verbs` to the rule's reason. A rule without a group is for
 * the core group, and a rule without names applies to all objects.
 */
function parsePermissions(
  role: string,
  where: Permission['where'],
  reasons: Readonly<Record<string, string>>,
): readonly Permission[] {
  return Object.entries(reasons).map(([rule, why]) => {
    const [, group = '', resources = '', names = '', verbs = ''] =
      /^(?:(apps|[^/ ]+\.[^/ ]+)\/)?(\S+)((?: \S+)*): (.+)$/.exec(rule) ?? [];
    const named = names === '' ? {} : { names: names.trim().split(' ') };
    return { role, where, group, resources: resources.split(','), ...named, verbs: verbs.split(', '), why };
  });
}

/** The permissions of the installed service, in the order in which the chart lists them. */
export const permissions: readonly Permission[] = [
  ...parsePermissions('letterlock-server', 'cluster', {
    'authentication.k8s.io/tokenreviews: create': 'verifies a token, its audience and the pod that it belongs to',
    'pods: get, list, watch':
      'compares an enrolling pod with what the injector wrote, and notices when the pod is gone',
    'namespaces: list, watch': 'publishes the trust bundle in each namespace, except those that are being deleted',
    'nodes: list':
      'checks whether every node can restart all containers of a pod, before injecting a pod that needs this',
    'configmaps cluster-autoscaler-status: get':
      'checks whether Cluster Autoscaler has a node group that can shrink to zero; only with `restarts.inPlace: auto`',
    'pods/eviction: create': 'restarts applications after an update by evicting their pods; only with `restarts.evict`',
    'pods: delete':
      'recreates pods that are stuck on a Secret that a binding provides; an admission policy rejects other deletions; only with `restarts.recreateStuckPods` and `policies.enabled`',
    'events: create': 'reports on pods and bindings why a pod is waiting',
    'configmaps letterlock-trust: create, patch':
      'publishes the CA certificates that agents trust, with server-side apply',
    'configmaps letterlock-retained: create, delete, list, patch, watch':
      'lists the values that are retained from deleted bindings',
    'letterlock.dev/secretbindings: list, patch, watch':
      'watches bindings, and sets a finalizer that delays deletion until their secrets are purged',
    'letterlock.dev/secretrecipients: create, delete, list, patch, watch':
      'maintains one SecretRecipient for each receiving pod',
    'letterlock.dev/secretenvelopes: get, list, watch': 'watches envelopes, and reads the content of one to store it',
    'letterlock.dev/secretbindings/status,secretenvelopes/status,secretrecipients/status: patch':
      'reports which secrets were written, delivered and opened',
    'admissionregistration.k8s.io/mutatingwebhookconfigurations letterlock-injector: get':
      'reports readiness once the API server trusts the webhook; not granted with `webhook.certificateSecret`',
  }),
  ...parsePermissions('letterlock-server', 'namespace', {
    'serviceaccounts/token letterlock-server: create':
      'requests its own boot token; admission policies reject other tokens',
    'secrets letterlock-webhook-tls: get, update': "stores the webhook's CA and certificate",
    'secrets: create': "creates the webhook's Secret; RBAC cannot restrict `create` by name",
    'pods letterlock-server-0 letterlock-server-1 letterlock-server-2: delete, patch':
      "removes an unresponsive replica from the webhook's Service, and replaces it if its node is gone; not granted in transient mode",
    'apps/statefulsets letterlock-server: get, patch':
      'pauses an upgrade to an image that is not approved; an admission policy rejects other changes; only in durable mode with `policies.enabled`',
    'configmaps letterlock-etcd-permit: create, get, patch':
      'lets an etcd member with an empty volume join the cluster; only with the bundled etcd',
    'coordination.k8s.io/leases letterlock-controller: get, update': 'elects one replica as the controller',
    'coordination.k8s.io/leases: create': "creates the controller's Lease; RBAC cannot restrict `create` by name",
  }),
  ...parsePermissions('letterlock-webhook-ca', 'cluster', {
    'admissionregistration.k8s.io/mutatingwebhookconfigurations letterlock-injector: get, patch':
      "writes the webhook's CA; not granted with `webhook.certificateSecret`",
  }),
  ...parsePermissions('letterlock-webhook-ca', 'namespace', {
    'configmaps letterlock-trust: get': "reads the webhook's CA, which the server publishes",
  }),
  ...parsePermissions('letterlock-publisher', 'cluster', {
    'secrets: create, delete, update':
      'writes published Secrets; an admission policy rejects requests for any other Secret',
    'configmaps letterlock-trust: get': "reads the service's public key",
    'letterlock.dev/secretbindings: list, watch': 'finds out which secrets are published, and when they are written',
    'letterlock.dev/secretbindings/status: patch':
      'reports the published Secrets; an admission policy rejects other changes',
  }),
  ...parsePermissions('letterlock-unsealer', 'namespace', {
    'configmaps letterlock-unsealer: get, update':
      'stores its holds, the last audit checkpoint and the hash of its share',
    'pods,pods/log letterlock-server-0 letterlock-server-1 letterlock-server-2: get':
      "verifies a server's pod, image and log before it unseals the server",
  }),
  ...parsePermissions('letterlock-installation', 'namespace', {
    'configmaps letterlock-installation: get':
      'lets the groups in `keepers.installerGroups` read the images and agent settings that a keeper pins',
  }),
  ...parsePermissions('letterlock-connect', 'cluster', {
    'rbac.authorization.k8s.io/clusterroles letterlock-connect: get':
      "lets the CLI find the service's namespace, which is an annotation of this role",
  }),
  ...parsePermissions('letterlock-connect', 'namespace', {
    'configmaps letterlock-trust: get': "lets the CLI read the service's fingerprint",
    'pods letterlock-server-0 letterlock-server-1 letterlock-server-2: get':
      'lets kubectl check that a server pod is running before it forwards a port',
    'pods/portforward letterlock-server-0 letterlock-server-1 letterlock-server-2: create, get':
      'lets the CLI reach the service; RBAC cannot restrict the port',
  }),
  ...parsePermissions('letterlock-view', 'cluster', {
    'letterlock.dev/secretbindings,secretenvelopes,secretrecipients: get, list, watch':
      'extends the built-in `view` role; none of these resources contains an unencrypted secret',
  }),
  ...parsePermissions('letterlock-edit', 'cluster', {
    'letterlock.dev/secretbindings,secretenvelopes: create, delete, deletecollection, patch, update':
      'extends the built-in `edit` role; does not include the status',
  }),
  ...parsePermissions('letterlock-admin', 'cluster', {
    'letterlock.dev/secretrecipients: delete, deletecollection':
      'extends the built-in `admin` role; does not include the status',
  }),
];

/** The permissions of the Job that creates the bundled etcd's certificates. */
export const certificatePermissions: readonly Permission[] = [
  ...parsePermissions('letterlock-etcd-certificates', 'namespace', {
    [`secrets ${etcdSecrets} letterlock-etcd-client letterlock-etcd-member: get`]:
      'checks whether the etcd certificates exist, including those from earlier charts',
    [`secrets ${etcdSecrets}: patch`]: 'resumes an interrupted run',
    'configmaps,secrets: create': "creates etcd's Secrets and its first permit; RBAC cannot restrict `create` by name",
    'persistentvolumeclaims: get': 'checks whether an earlier installation left volumes behind',
    'apps/statefulsets letterlock-etcd: get': 'compares the age of those volumes with the age of this installation',
  }),
];

/** The permissions of the Job that runs after `helm uninstall`. They are deleted together with the Job. */
export const cleanUpPermissions: readonly Permission[] = [
  ...parsePermissions('letterlock-clean-up', 'cluster', {
    'configmaps letterlock-trust letterlock-retained: delete, list':
      'deletes the trust bundle and the list of retained values from every namespace',
    'letterlock.dev/secretrecipients: delete, list': 'deletes the delivery records of pods',
    'letterlock.dev/secretbindings: list, patch':
      'removes finalizers, which would otherwise block the deletion of namespaces',
  }),
  ...parsePermissions('letterlock-clean-up', 'namespace', {
    [`secrets letterlock-webhook-tls ${etcdSecrets}: delete`]:
      "deletes the webhook's CA and the certificates of the bundled etcd",
    'configmaps letterlock-etcd-permit: delete': 'lets a later installation form a new etcd cluster',
    'coordination.k8s.io/leases letterlock-controller: delete': "deletes the controller's Lease",
    'apps/statefulsets letterlock-server: get':
      'checks that the service is no longer installed before deleting anything',
  }),
];

/** Generates docs/reference/kubernetes-rights.md. */
export function generatePermissionsReference(): string {
  const rows = [...permissions, ...certificatePermissions, ...cleanUpPermissions].map(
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
  return `# Kubernetes permissions

${generatedNotice}

This page lists the RBAC permissions that the chart grants. A permission with the scope _namespace_ applies only in
Letterlock's own namespace.

- \`letterlock-server\` is the server's role. The server can read only one Secret. It cannot edit other pods or grant
  permissions.
- \`letterlock-webhook-ca\` belongs to a separate program that writes the webhook's configuration, so that the server
  cannot choose which requests its webhook receives.
- \`letterlock-publisher\` exists only with \`publisher.enabled\`, and applies only in \`publisher.namespaces\` if that value
  lists any. The publisher cannot get, list, watch or patch a Secret.
- \`letterlock-unsealer\` exists only with \`unsealer.enabled\`. The unsealer also reads the cluster's token signing keys,
  which Kubernetes lets every ServiceAccount read by default.
- \`letterlock-connect\` is granted to the groups in \`kubectlAccess.groups\`, so that users reach the service
  [through kubectl](../concepts/kubernetes-security.md#access-through-kubectl).
- \`letterlock-view\`, \`letterlock-edit\` and \`letterlock-admin\` extend the built-in roles for users.
- \`letterlock-etcd-certificates\` exists only with the bundled etcd, and is used by one Job.
- \`letterlock-clean-up\` exists only while \`helm uninstall\` runs.

\`helm test\` also uses a temporary role. Older versions of Helm 3 leave that role behind after a failed test, until a
test succeeds. To remove it, run
\`kubectl -n letterlock-system delete serviceaccount,role,rolebinding,configmap letterlock-test letterlock-test-editor --ignore-not-found\`.

${table(['role', 'scope', 'resource', 'group', 'names', 'verbs', 'purpose'], rows)}
`;
}
