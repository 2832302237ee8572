/** The Kubernetes permissions that pod verification needs. @module */
import { kubernetesGroup } from '@letterlock/protocol';

/**
 * The rules of a keeper's Role in the namespace of its bindings. Each rule has one API group, because a namespace
 * admin may not grant combinations that they do not hold themselves, such as Jobs in the group `apps`.
 */
export const keeperRules = [
  { apiGroups: [''], resources: ['pods', 'pods/log', 'replicationcontrollers'], verbs: ['get'] },
  { apiGroups: ['apps'], resources: ['replicasets', 'controllerrevisions'], verbs: ['get'] },
  { apiGroups: ['batch'], resources: ['jobs'], verbs: ['get'] },
  // Every binding that selects a pod contributes to its injection, including those of other keepers.
  { apiGroups: [kubernetesGroup], resources: ['secretbindings'], verbs: ['get', 'list'] },
] as const;
