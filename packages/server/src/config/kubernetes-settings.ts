/** The settings that count where Kubernetes is configured. @module */
import { defaultInjectionSettings } from '@letterlock/core';
import { agentStartupCommand, imageDigest, oneOf } from '@letterlock/protocol';
import * as readers from './readers.ts';
import { integerFrom, listOf, yesOrNo, type Setting } from './setting.ts';

const { requests, limits } = defaultInjectionSettings.resources;

export const kubernetesSettings = {
  'kubernetes.access': {
    read: readers.kubernetesAccess,
    default: 'none',
    shortFlag: '--kubernetes',
    help: 'How the API server of Kubernetes is reached: in-cluster, the path of a kubeconfig, or none. With none, no other kubernetes key counts.',
  },
  'kubernetes.namespace': {
    read: readers.namespaceName,
    default: 'letterlock-system',
    help: 'Namespace of this service.',
  },
  'kubernetes.pod': {
    read: readers.objectName,
    help: 'Name of the pod of this process. Default: the name of the host.',
  },
  'kubernetes.checkSourceAddress': {
    ...yesOrNo,
    default: true,
    help: 'Whether an agent must enrol from the address of its pod. Set it to false behind a mesh.',
  },
  'kubernetes.guards': {
    ...yesOrNo,
    help: 'Whether the guards of the chart are installed. The replica that leads then tries that they hold.',
  },
  'kubernetes.agent.image': {
    read: readers.imageName,
    help: 'Image of the agent that is added to pods, best with its digest.',
  },
  'kubernetes.agent.digests': {
    ...listOf(imageDigest),
    help: 'Digests of the agent images that may enrol, including the digests of their platforms. If empty, only the names of the images are compared.',
  },
  'kubernetes.agent.formerImages': {
    ...listOf(readers.imageName),
    most: 16,
    help: 'Images, as written in running pods, of the agents before this one: their pods may go on.',
  },
  'kubernetes.agent.imagePullPolicy': {
    read: oneOf('Always', 'IfNotPresent', 'Never'),
    default: defaultInjectionSettings.imagePullPolicy,
    help: 'When the image of the agent is pulled.',
  },
  'kubernetes.agent.imagePullSecrets': {
    ...listOf(readers.objectName),
    help: "Names of Secrets that are added to the imagePullSecrets of every injected pod. Each must exist in the pod's namespace.",
  },
  'kubernetes.agent.restartInPlace': {
    read: oneOf('auto', 'always', 'never'),
    default: 'auto',
    help: 'Whether pods with onUpdate: Restart get the rule that restarts their containers in place, if every node supports it. With auto they do not while Cluster Autoscaler has a node group that can shrink to zero.',
  },
  'kubernetes.agent.startupCommand': {
    ...listOf(readers.someText),
    least: 1,
    default: agentStartupCommand,
    help: 'Command in that image which ends with 0 once the required files are there.',
  },
  'kubernetes.agent.directOrigin': {
    read: readers.publicOrigin,
    help: 'Where agents enrol (listen.direct). Default: https://letterlock.<kubernetes.namespace>.svc:8443.',
  },
  'kubernetes.agent.target': {
    read: readers.peerAddress,
    help: 'Where agents do everything else (listen.grpc). Default: letterlock.<kubernetes.namespace>.svc:9443.',
  },
  'kubernetes.agent.userId': {
    ...integerFrom(1, 2_147_483_647),
    default: defaultInjectionSettings.userId,
    help: 'Uid of the agent where the pod names none.',
  },
  'kubernetes.agent.assignedUser': {
    ...yesOrNo,
    help: 'Whether the cluster gives each agent its uid, as OpenShift does, instead of kubernetes.agent.userId.',
  },
  'kubernetes.agent.filesGroup': {
    ...integerFrom(1, 2_147_483_647),
    default: defaultInjectionSettings.filesGroup,
    help: 'Group that may read the files: primary group of the agent, supplemental group of the pod.',
  },
  'kubernetes.agent.logLevel': {
    read: oneOf('error', 'warn', 'info', 'debug'),
    default: defaultInjectionSettings.logLevel,
    help: 'Least severity that agents log.',
  },
  'kubernetes.agent.requestCpu': {
    read: readers.quantity,
    default: requests.cpu,
    help: 'Processor time that the agent requests.',
  },
  'kubernetes.agent.requestMemory': {
    read: readers.quantity,
    default: requests.memory,
    help: 'Memory that the agent requests.',
  },
  'kubernetes.agent.limitCpu': {
    read: readers.quantity,
    default: 'none',
    help: 'Most processor time of the agent, or none.',
  },
  'kubernetes.agent.limitMemory': {
    read: readers.quantity,
    default: limits.memory,
    help: 'Most memory of the agent, or none. Under 96Mi a start takes many seconds.',
  },
  'kubernetes.webhook.configuration': {
    read: readers.objectName,
    default: 'letterlock-injector',
    help: 'Name of the MutatingWebhookConfiguration whose caBundle this service writes.',
  },
  'kubernetes.webhook.publishCa': {
    ...yesOrNo,
    help: "Whether this service only publishes the webhook's CA, in the ConfigMap letterlock-trust of its namespace. The chart's Deployment letterlock-webhook-ca then writes caBundle.",
  },
  'kubernetes.webhook.service': {
    read: readers.objectName,
    default: 'letterlock-webhook',
    help: 'Name of the Service of listen.webhook, for the certificate.',
  },
  'kubernetes.webhook.secret': {
    read: readers.objectName,
    default: 'letterlock-webhook-tls',
    help: "Name of the Secret that keeps the webhook's own CA, which this service makes.",
  },
  'kubernetes.webhook.certFile': {
    read: readers.filePath,
    help: 'PEM certificate chain for listen.webhook instead of one of its own CA, such as of cert-manager; read again when it changes. caBundle is then written by others.',
  },
  'kubernetes.webhook.keyFile': {
    read: readers.filePath,
    help: 'PEM private key of kubernetes.webhook.certFile; must not be readable by everybody.',
  },
} as const satisfies Readonly<Record<string, Setting>>;
