/**
 * `letterlock kubernetes status`, `pods`, `doctor` and `explain`: inspect an installation and its pods through kubectl.
 * `kubectl letterlock` runs the same commands.
 * @module
 */
import { isSelected, kubernetesGroup } from '@letterlock/protocol';
import { createUsageError } from '../../errors/exit-status.ts';
import { showFindings } from '../../terminal/findings.ts';
import { diagnoseCluster } from '../../kubernetes/diagnose-cluster.ts';
import { explainAbsentPod } from '../../kubernetes/explain-absent-pod.ts';
import { explainSecrets } from '../../kubernetes/explain-secrets.ts';
import { clusterOptions, createKubectl, list, read, unlessDenied, type Kubectl } from '../../kubernetes/kubectl.ts';
import {
  describeAgentState,
  findAgentStatus,
  readInjectionRequest,
  findAwaitedKeepers,
  findInstallation,
  findWebhooks,
  hasAgent,
  injectKey,
  isReady,
  selectsPod,
  listServerPods,
  type Binding,
  type Metadata,
  type Pod,
  type Recipient,
} from '../../kubernetes/objects.ts';
import { findUnreadable } from '../../kubernetes/unreadable-files.ts';
import type { Row } from '../../terminal/output.ts';
import { defineCommand } from '../../program/command.ts';

export const kubernetesStatusCommand = defineCommand({
  description:
    'If you may not list the StatefulSets of the cluster, the command shows the same as "letterlock status".',
  options: clusterOptions,
  examples: { 'letterlock kubernetes status': 'show the installation of the current cluster' },
  async run(context, { options }) {
    const kubectl = createKubectl(options);
    const installation = await unlessDenied(findInstallation(kubectl));
    if (installation === undefined) {
      const { statusCommand } = await import('../service/status.ts');
      return statusCommand.run(context, { arguments: [], options: options as never });
    }
    const { metadata, spec, status } = installation;
    const namespace = metadata.namespace ?? '';
    const mode = metadata.labels?.[`${kubernetesGroup}/mode`] ?? 'unknown';
    const pods = await listServerPods(kubectl, installation);
    const [replicas, ready] = [spec.replicas ?? 0, status?.readyReplicas ?? 0];
    const awaited = await findAwaitedKeepers(kubectl);
    const image = spec.template.spec.containers[0]?.image ?? '';
    const rows = pods.map((pod) => ({
      name: pod.metadata.name,
      ready: isReady(pod),
      restarts: pod.status?.containerStatuses?.[0]?.restartCount ?? 0,
    }));
    context.output.result(
      { namespace, mode, image, replicas, ready, pods: rows, awaitedKeepers: awaited.map((each) => ({ ...each })) },
      [
        ['namespace', namespace],
        ['mode', mode === 'transient' ? 'transient: a restart erases all secrets' : mode],
        ['image', image],
        [
          'ready',
          `${ready} of ${replicas}${ready < replicas ? '; a replica is not ready while it is sealed or uninitialised' : ''}`,
        ],
        ['pod', rows.map((pod) => `${pod.name}: ${pod.ready ? 'ready' : 'not ready'}, ${pod.restarts} restarts`)],
        ['waits', awaited.map(({ binding, reason, message }) => `${binding}: ${reason}: ${message}`)],
      ],
    );
  },
});

export const kubernetesPodsCommand = defineCommand({
  options: {
    ...clusterOptions,
    '-n, --namespace <namespace>': 'the namespace to list; default: all namespaces',
  },
  examples: { 'letterlock kubernetes pods -n shop': 'list the pods of one namespace that have an agent' },
  async run(context, { options }) {
    const kubectl = createKubectl(options);
    const where = options.namespace === undefined ? ['-A'] : ['-n', options.namespace];
    const [pods, recipients] = await Promise.all([
      list<Pod>(kubectl, ['pods', ...where]),
      list<Recipient>(kubectl, ['secretrecipients.letterlock.dev', ...where]),
    ]);
    const phases = new Map(
      recipients.map(({ metadata, status }) => [`${metadata.namespace}/${metadata.name}`, status?.phase]),
    );
    const rows = pods.filter(hasAgent).map((pod) => {
      const { name, namespace = '' } = pod.metadata;
      return {
        namespace,
        name,
        agent: describeAgentState(pod),
        phase: phases.get(`${namespace}/${name}`) ?? 'unknown',
        restarts: findAgentStatus(pod)?.restartCount ?? 0,
      };
    });
    context.output.list('pods', rows, ['NAMESPACE', 'NAME', 'AGENT', 'PHASE', 'RESTARTS'], (row) =>
      Object.values(row).map(String),
    );
  },
});

export const kubernetesDoctorCommand = defineCommand({
  description:
    "Checks the servers, etcd's members, quota and certificates, the CA for pods, the last backup, the unsealer, " +
    'the webhook, the admission policies, the nodes and the clocks, and suggests a fix for each problem. ' +
    'It makes dry-run requests, and requests tokens that the admission policies must refuse, so it needs the ' +
    'permissions of a cluster admin; a check that you may not run becomes a warning. The exit status is 1 if a check fails, and 0 otherwise.',
  options: clusterOptions,
  examples: { 'letterlock kubernetes doctor': 'check the installation of the current cluster' },
  async run(context, { options }) {
    const findings = await context.progress(
      'Checking',
      diagnoseCluster(createKubectl(options), () => context.now()),
    );
    showFindings(context, findings);
  },
});

type Event = Partial<Record<'type' | 'reason' | 'message', string>>;

const maxShownEvents = 5;

export const kubernetesExplainCommand = defineCommand({
  description:
    'Shows whether the pod requests injection, whether the agent was injected, which SecretBindings select the ' +
    "pod, and any failing conditions and recent warnings. For each Secret that the pod names and that a binding claims, it shows whether the pod receives the binding's values, or why not. If the pod does not exist, it shows why the webhook refused to create it; you can then also give the name of its workload.",
  arguments: { '<kind>': 'the kind of object, which must be pod', '<name>': 'name of the pod' },
  options: {
    ...clusterOptions,
    '-n, --namespace <namespace>': "the pod's namespace; default: the namespace of the current context",
  },
  examples: { 'letterlock kubernetes explain pod orders-6f9c -n shop': 'find out why a pod has no secrets yet' },
  async run(context, { arguments: [kind, name = ''], options }) {
    if (kind !== 'pod' && kind !== 'pods')
      throw createUsageError(
        'Cannot explain that kind of object: only pods are supported',
        'run: letterlock kubernetes explain pod NAME',
      );
    const kubectl = createKubectl(options);
    const where = options.namespace === undefined ? [] : ['-n', options.namespace];
    const pod = await read<Pod>(kubectl, ['pod', name, ...where]);
    if (pod === undefined) throw await explainAbsentPod(kubectl, name, where);
    const namespace = pod.metadata.namespace ?? '';
    const namespaceObject = await unlessDenied(
      read<{ readonly metadata: Metadata }>(kubectl, ['namespace', namespace]),
    );
    const [bindings, events, recipient] = await Promise.all([
      list<Binding>(kubectl, ['secretbindings.letterlock.dev', '-n', namespace]),
      list<Event>(kubectl, ['events', '-n', namespace, `--field-selector=involvedObject.name=${name}`]),
      unlessDenied(read<Recipient>(kubectl, ['secretrecipients.letterlock.dev', name, '-n', namespace])),
    ]);
    const { asks, by } = readInjectionRequest(pod, namespaceObject?.metadata);
    const isInjected = hasAgent(pod);
    const isExcluded = asks && !isInjected && (await isNamespaceExcluded(kubectl, namespaceObject?.metadata));
    const matching = bindings.filter((binding) => selectsPod(binding, pod));
    const secrets = await explainSecrets(kubectl, pod, bindings);
    // Leave out the events that only repeat an explanation of a Secret.
    const warnings = events
      .filter(({ type, reason }) => type === 'Warning' && !secrets.some((secret) => secret.state === reason))
      .slice(-maxShownEvents);
    const noBinding = `none of ${bindings.length} in ${namespace} selects this pod's ServiceAccount and labels`;
    context.output.result(
      {
        namespace,
        name,
        asks,
        injected: isInjected,
        agent: isInjected ? describeAgentState(pod) : 'none',
        bindings: matching.map(({ metadata }) => metadata.name),
        secrets: secrets.map((secret) => ({ ...secret })),
      },
      [
        ['asks', asks ? `yes, by ${by}` : `no: set the label or annotation ${injectKey}: "true"`],
        [
          'namespace',
          asks || namespaceObject
            ? undefined
            : 'you are not allowed to read the labels of the namespace, which can also request injection',
        ],
        ['injected', describeInjection(asks, isInjected, isExcluded)],
        ['agent', isInjected ? describeAgentState(pod) : undefined],
        ['phase', describePhase(recipient)],
        ['account', pod.spec.serviceAccountName ?? 'default'],
        ['binding', matching.length === 0 ? noBinding : undefined],
        ...matching.flatMap((binding) => formatBindingRows(binding, findUnreadable(pod, binding))),
        ['secret', secrets.map((secret) => `${secret.name}: ${secret.state}: ${secret.message}`)],
        ['warning', warnings.map(({ reason = '', message = '' }) => `${reason}: ${message}`)],
      ],
    );
  },
});

/**
 * Formats the phase and message of a pod's SecretRecipient, the resource that shows the state of delivery to the pod.
 * The message is still available after the pod's events have expired.
 */
function describePhase(recipient: Recipient | undefined): string | undefined {
  const { phase, message = '' } = recipient?.status ?? {};
  return phase === undefined || message === '' ? phase : `${phase}: ${message}`;
}

/**
 * Checks whether the webhook's namespaceSelector excludes a namespace. Returns false if the user is not allowed to read
 * the namespace or the webhook configuration.
 */
async function isNamespaceExcluded(kubectl: Kubectl, namespace: Metadata | undefined): Promise<boolean> {
  const configurations = namespace && (await unlessDenied(findWebhooks(kubectl)));
  const webhooks = configurations?.flatMap((each) => each.webhooks ?? []) ?? [];
  const isCovered = webhooks.some(({ namespaceSelector }) => isSelected(namespaceSelector, namespace?.labels ?? {}));
  return webhooks.length > 0 && !isCovered;
}

function describeInjection(asks: boolean, isInjected: boolean, isExcluded: boolean): string {
  if (isInjected) return 'yes';
  if (!asks) return 'no';
  if (isExcluded) return "no: the chart's webhook.namespaceSelector excludes its namespace";
  return "no: the webhook did not select the pod when it was created; recreate the pod. If the new pod has no agent either, the chart's webhook.namespaceSelector excludes its namespace";
}

function formatBindingRows({ metadata, status }: Binding, unreadable: readonly string[]): readonly Row[] {
  const failing = (status?.conditions ?? []).filter(({ type, status: conditionStatus }) =>
    type === 'Stalled' || type === 'Reconciling' ? conditionStatus === 'True' : conditionStatus !== 'True',
  );
  const isHealthy = failing.length === 0 && unreadable.length === 0;
  return [
    ['binding', `${metadata.name}${isHealthy ? ': all conditions hold' : ''}`],
    [
      '',
      failing.map(({ type, reason = '', message = '' }) => `${type}: ${reason}${message === '' ? '' : `: ${message}`}`),
    ],
    ['', unreadable],
  ];
}
