/**
 * Explains a change to the agent's container: what changed, which webhook probably changed it, and how to prevent the
 * change. The explanation never includes a changed value, because an environment variable may hold a secret.
 * @module
 */
import { agentContainerName } from '@letterlock/protocol';
import type { AgentChange } from './agent-changes.ts';

interface Neighbour {
  readonly name: string;
  /** Recognises a third-party webhook by matching the JSON text of what it adds to a container. */
  readonly mark: RegExp;
  /** The setting that makes the third-party webhook skip the agent's container or the whole pod. */
  readonly preventedBy: string;
}

const neighbours: readonly Neighbour[] = [
  {
    // https://github.com/aws/amazon-eks-pod-identity-webhook#eks-walkthrough
    name: "EKS' identity webhook",
    mark: /"AWS_|aws-iam-token|eks-pod-identity/,
    preventedBy: `the annotation eks.amazonaws.com/skip-containers: ${agentContainerName}`,
  },
  {
    // https://azure.github.io/azure-workload-identity/docs/topics/service-account-labels-and-annotations.html
    name: 'Azure Workload Identity',
    mark: /"AZURE_|azure-identity-token/,
    preventedBy: `the annotation azure.workload.identity/skip-containers: ${agentContainerName}`,
  },
  {
    // https://github.com/open-telemetry/opentelemetry-operator#multi-container-pods-with-single-instrumentation
    name: 'the OpenTelemetry operator',
    mark: /opentelemetry|otel|"OTEL_/,
    preventedBy:
      'the annotation instrumentation.opentelemetry.io/container-names with the names of your own containers',
  },
  {
    // https://docs.dynatrace.com/docs/shortlink/annotate
    name: 'the Dynatrace operator',
    mark: /dynatrace|oneagent/,
    preventedBy: `the annotation container.inject.dynatrace.com/${agentContainerName}: "false"`,
  },
  {
    // https://docs.datadoghq.com/containers/cluster_agent/admission_controller/
    name: "Datadog's admission controller",
    mark: /datadog|"DD_/,
    preventedBy: 'the label admission.datadoghq.com/enabled: "false"',
  },
];
const maxChangeCharacters = 200;

/** Describes a change to the agent's container, names the webhook that probably made it, and says how to prevent it. */
export function describeChange({ what, added }: AgentChange): string {
  const plain = what.replaceAll(/[^\w ./-]/g, '?').slice(0, maxChangeCharacters);
  if (plain === 'image') {
    return "image. If the pod is from an unsigned release, or a policy rewrites image names, add the name in the pod to agent.formerImages in the chart's values";
  }
  const text = JSON.stringify(added ?? null);
  const neighbour = neighbours.find(({ mark }) => mark.test(text));
  return neighbour === undefined
    ? `${plain}. Another webhook or policy may have made this change ("kubectl get mutatingwebhookconfigurations" lists them): configure it to skip the container ${agentContainerName}`
    : `${plain}, probably by ${neighbour.name}. Prevent this with ${neighbour.preventedBy} on the pod`;
}
