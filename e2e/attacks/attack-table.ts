/**
 * Lists the attacks on the second factor. Each entry names the protection, the tests that attempt the attack, and a
 * control that shows those tests can fail. The table in docs/concepts/kubernetes-security.md is generated from it.
 * @module
 */

export interface Attack {
  readonly name: string;
  /** The mechanism that stops the attack. */
  readonly protection: string;
  /** The story rows that attempt the attack, each as `<story>/<file>: <title>`. */
  readonly rows: readonly string[];
  /** The unit test files that cover cases which a real cluster cannot produce. */
  readonly tests?: readonly string[];
  /** The admission policies that stop the attack. With `WITHOUT=<policy>`, each row of that policy fails. */
  readonly guards?: readonly string[];
  /** The checks whose removal lets the attack succeed, by their names in missing-checks.ts. */
  readonly checks?: readonly string[];
  /** The control rows, which show the same request succeeding where the protection does not apply. */
  readonly contrary?: readonly string[];
}

const deliver = (title: string): string => `03-deliver/03-refusals: ${title}`;
const webhook = (title: string): string => `03-deliver/08-webhook: ${title}`;
const admission = (title: string): string => `05-attacks/02-admission: ${title}`;
const factors = (title: string): string => `05-attacks/03-factors: ${title}`;
const copies = (title: string): string => `05-attacks/04-copies: ${title}`;

export const attacks: readonly Attack[] = [
  {
    name: 'A token stolen from another pod',
    protection:
      "An enrolment must come from the pod's own address. A writer token must belong to the pod that the certificate names.",
    rows: [
      factors('rejects an enrolment with the token of another pod'),
      deliver('rejects a write with the token of another pod'),
    ],
    checks: ['any address may enrol', 'the token may be of another pod'],
  },
  {
    name: 'A token minted by an editor of the namespace or by a cluster admin',
    protection: 'An admission policy lets only kubelets mint enrolment and writer tokens.',
    rows: [],
    guards: ['token'],
  },
  {
    name: 'A token with no certificate, or with a self-signed one',
    protection: "The listener for agents requires a certificate from the service's CA.",
    rows: [
      deliver('rejects a write with a token but no client certificate'),
      factors('rejects a write with a valid token and a self-signed certificate'),
    ],
    checks: [
      'a connection without a certificate is served',
      'a certificate may come from any issuer',
      'a token is accepted without a certificate',
    ],
  },
  {
    name: 'A certificate with no token',
    protection: 'A write requires both factors.',
    rows: [
      factors('rejects a write with a valid certificate and no token'),
      deliver('rejects a write with a certificate but no token'),
    ],
    checks: ['a write needs no token'],
  },
  {
    name: 'The certificate of one pod with the token of another',
    protection: 'Both must name the same pod, ServiceAccount, namespace and node.',
    rows: [factors('rejects the certificate of one pod with the token of another')],
    checks: ['the token may be of another pod'],
  },
  {
    name: 'A token for the wrong audience',
    protection: 'Each TokenReview asks only for the audience that the request requires.',
    rows: [
      factors('rejects an enrolment with a writer token'),
      factors("rejects an enrolment with the pod's Kubernetes API token"),
      factors("rejects a write with the pod's Kubernetes API token"),
    ],
    checks: ['a token need not be authenticated', 'no audience need be confirmed'],
  },
  {
    name: 'A TokenReview response that does not confirm the audience',
    protection: 'The audience must be listed in `status.audiences`.',
    rows: [],
    tests: ['packages/core/src/proof/token-review.test.ts'],
    checks: ['no audience need be confirmed'],
  },
  {
    name: 'A replaced agent image, in a new or a running pod',
    protection:
      'Admission policies refuse the change. At enrolment, the service also checks the image name and the digest that the kubelet reports.',
    rows: [copies('rejects an agent whose image was replaced while the admission policy was disabled')],
    guards: ['live-edit', 'shape'],
    tests: ['packages/core/src/injection/verification/check-injected.test.ts'],
    checks: ['the agent container is not verified', 'the agent may run any image'],
  },
  {
    name: 'The genuine agent image with different arguments, hooks, probes, variables or mounts',
    protection:
      'At enrolment, the service compares the whole container and its volumes with what the injector writes. Other webhooks may add only things that the agent never reads.',
    rows: [
      ...[
        'different arguments',
        'a different command',
        'a lifecycle hook',
        'a different startup probe',
        'an extra environment variable',
        'environment variables from a ConfigMap',
        'an extra volume mount',
        'standard input enabled',
      ].map((change) => copies(`rejects the enrolment of an agent with ${change}`)),
      copies('rejects the enrolment of an agent whose secrets volume is on disk'),
      copies('rejects the enrolment of an agent that mounts a different trust ConfigMap'),
    ],
    checks: ['the agent container is not verified', 'the agent volumes are not verified'],
  },
  {
    name: 'A copy of an injected pod, created with `kubectl debug --copy-to`',
    protection:
      "The webhook reviews every pod that has Letterlock's container or volumes, and refuses it unless it requests injection.",
    rows: [admission('the webhook refuses a copy of an injected pod from kubectl debug')],
    contrary: [copies('without the webhook, the cluster admits a copy of an injected pod from kubectl debug')],
  },
  {
    name: "A Service named `letterlock` in the pod's namespace",
    protection:
      'The injector sets every variable that the agent reads, and no Service can produce a variable with one of those names.',
    rows: [admission("a pod gets its secret although Services in its namespace use Letterlock's names")],
    checks: ['a Service may set a variable of the agent'],
  },
  {
    name: '`kubectl exec` into the agent or a server pod',
    protection: 'An admission policy refuses it.',
    rows: [deliver('rejects kubectl exec into the agent container')],
    guards: ['exec'],
  },
  {
    name: 'A debug container that targets the agent',
    protection: 'An admission policy refuses it. The service also refuses to enrol a pod that has one.',
    rows: [],
    guards: ['debug'],
  },
  {
    name: 'A second key for the same start of an agent',
    protection:
      'Each start of the container may enrol only one key. The `DoubleEnrolment` event and a metric report a second one.',
    rows: [factors('rejects a second key for the same start of an agent, and raises an alarm')],
    checks: ['a container start may enrol a second key'],
  },
  {
    name: 'An enrolment token that a thief uses before the agent does',
    protection:
      "The agent's own key is then the second one, so the service refuses it and raises the alarm. Deleting the pod revokes the thief's certificate.",
    rows: [
      factors('raises an alarm when a thief enrols before the agent, and revokes the thief once the pod is deleted'),
    ],
    checks: ['a container start may enrol a second key', 'a deleted pod is not revoked'],
  },
  {
    name: 'The certificate of a deleted pod, or of an agent that has since restarted',
    protection: 'The service then deletes the enrolment record, and every call checks that record.',
    rows: [
      factors('rejects a write with the certificate of a deleted pod'),
      factors('rejects a write with a certificate issued before the agent restarted'),
    ],
    checks: ['a deleted pod is not revoked', 'a restarted agent is not revoked'],
  },
  {
    name: 'A writer that the binding does not list',
    protection: 'Only the writers that a binding lists may write its secrets.',
    rows: [deliver('rejects a write from a pod that the binding does not list as a writer')],
    checks: ['a writer need not be listed'],
  },
  {
    name: 'Access to a binding in another namespace',
    protection: 'A binding applies only to pods in its own namespace, and cannot name another one.',
    rows: [
      factors('rejects a read by a ServiceAccount that has a listed name but is in another namespace'),
      admission('the API server rejects or drops a namespace in the workload of a binding'),
    ],
    checks: ['a pod in another namespace may read', 'a binding may select pods in other namespaces'],
  },
  {
    name: 'The annotation `letterlock.dev/status`, set before injection',
    protection: 'The webhook replaces any existing agent container and volumes.',
    rows: [admission('the webhook overwrites a forged agent in a pod that claims to be injected already')],
    checks: ['the injector does not replace an existing agent'],
  },
  {
    name: "A container or volume that uses Letterlock's names before injection",
    protection: 'The webhook refuses the pod. An admission policy protects the volumes that only the agent may mount.',
    rows: [
      admission('the webhook refuses a pod with its own container named letterlock-agent'),
      admission('the webhook refuses a pod with its own volume named letterlock-secrets'),
      admission('the webhook refuses a pod that projects an enrolment token and requests injection'),
      admission('the webhook refuses a pod that projects an enrolment token and does not request injection'),
    ],
    guards: ['shape'],
    contrary: [
      copies('without the webhook, the cluster admits a pod with its own container named letterlock-agent'),
      copies('without the webhook, the cluster admits a pod with its own volume named letterlock-secrets'),
      copies('without the webhook, the cluster admits a pod that projects an enrolment token and requests injection'),
      copies(
        'without the webhook, the cluster admits a pod that projects an enrolment token and does not request injection',
      ),
    ],
  },
  {
    name: 'A replaced `letterlock-trust` ConfigMap, including by impersonating the server',
    protection:
      'An admission policy lets only server pods write it. With `pinnedInstanceKey`, agents also reject the trust bundle of any other instance.',
    rows: [],
    guards: ['trust'],
  },
  {
    name: "An API or boot token for the server, minted by an editor of the server's namespace",
    protection:
      "Admission policies let only kubelets mint the server's tokens. The exception is the boot token, which each server pod mints for itself.",
    rows: [],
    guards: ['server-token', 'boot-token', 'server-secrets'],
  },
  {
    name: "An attacker's pod that runs under the server's ServiceAccount",
    protection:
      "An admission policy lets only the server's StatefulSet create such pods. Each replica also proves that it belongs to that StatefulSet.",
    rows: [],
    guards: ['server-pods'],
  },
  {
    name: "A compromised service that deletes tenants' pods",
    protection:
      'An admission policy lets the service delete only pods that have an agent and a controller, and that have not started.',
    rows: [],
    guards: ['server-deletes'],
  },
  {
    name: 'A compromised service that changes its own StatefulSet',
    protection: 'An admission policy lets the service change only the partition, with which it pauses an upgrade.',
    rows: [],
    guards: ['server-rollout'],
  },
  {
    name: 'A compromised service that adds its own keeper, reader or writer to a binding',
    protection: 'An admission policy prevents the service from changing the spec of a binding.',
    rows: [],
    guards: ['binding'],
  },
  {
    name: "A binding's editor who extends stored values to a ServiceAccount, recipient or other binding",
    protection: 'An admission policy allows this only for users who may create pods in the namespace.',
    rows: [],
    guards: ['share'],
  },
  {
    name: 'A compromised service that extends its webhook to other objects',
    protection:
      "The server has no permission to change the webhook configuration. A separate program writes it, and an admission policy protects that program's tokens.",
    rows: [webhook('the server may not change the webhook configuration')],
    contrary: [webhook('the webhook-ca program may change the webhook configuration')],
    guards: ['server-secrets'],
  },
];
