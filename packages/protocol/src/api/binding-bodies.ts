/**
 * Defines the request and response bodies of the SecretBinding routes. They carry a binding's public key, its keepers
 * or readers, and the decryption keys that keepers pass to pods.
 * @module
 */
import { secretKey, secretName } from '../kubernetes/secret-names.ts';
import { onceSecret } from '../signed/claims.ts';
import { limits } from '../limits.ts';
import {
  withDescription,
  openObject,
  array,
  boolean,
  hash,
  integer,
  jws,
  object,
  oneOf,
  optional,
  seconds,
  text,
} from '../encoding/shape.ts';
import { identityId, keyset, shortJws } from './signed-documents.ts';

const describedSecrets = array(
  openObject({
    keys: array(secretKey, limits.keysPerSecret, 1),
    name: secretName,
    variables: optional(
      withDescription(
        'Whether pods may receive the values as environment variables that the kubelet reads from a file, because the secret has asSecret without publish',
        boolean,
      ),
    ),
  }),
  64,
  1,
);

/**
 * The response with a SecretBinding's signed public encryption key (`bk`). If the service has loaded the binding from
 * Kubernetes, `secrets` lists each secret with the names of the values (such as `password`) that writers must supply.
 */
export const bindingKeyResponse = openObject({
  bk: shortJws('letterlock-bk+jws'),
  secrets: optional(describedSecrets),
});
export type BindingKeyResponse = ReturnType<typeof bindingKeyResponse>;

/** The response with the signed public key to which SecretEnvelopes are encrypted (`ek`). */
export const envelopeKeyResponse = openObject({
  ek: shortJws('letterlock-ek+jws'),
  older: withDescription(
    'Earlier generations of the key that have not been retired, newest first',
    array(openObject({ iat: seconds, kid: hash, seq: integer(1) }), limits.envelopeKeyGenerations),
  ),
});
export type EnvelopeKeyResponse = ReturnType<typeof envelopeKeyResponse>;

/**
 * The values of a SecretBinding's `keyHeldBy` field, which says who holds the key that decrypts the binding's secrets.
 */
export const keyHolders = ['Service', 'Pod', 'Reader'] as const;
export type KeyHolder = (typeof keyHolders)[number];
/**
 * The response that describes a SecretBinding to its writers. `holders` lists the binding's keepers and recipients,
 * unless the service holds the key. A writer encrypts secrets only to the holders that it trusts. A holder that has not
 * registered its public keys with the service yet has no `keyset`, and only a keeper has `running`.
 */
export const bindingResponse = openObject({
  held: oneOf(...keyHolders),
  holders: array(
    openObject({
      id: identityId,
      keyset: optional(keyset),
      running: optional(
        withDescription(
          'Whether this keeper has asked the service for the waiting pods of the binding in the last 30 seconds',
          boolean,
        ),
      ),
    }),
    limits.slotsPerEnvelope,
  ),
  once: optional(array(onceSecret, 64, 1)),
  secrets: optional(describedSecrets),
});
export type BindingResponse = ReturnType<typeof bindingResponse>;

const podUid = text(36, '5d2f0c6e-0d1f-4c2a-9a55-0d5d4c7c1a11');
const waitingPod = {
  keyset,
  name: withDescription('Name of the pod', text(253, 'orders-7c9d')),
  sa: withDescription('ServiceAccount of the pod', text(253, 'orders')),
  uid: podUid,
};
/** The response that tells a keeper which pods are waiting for the decryption key of a secret's latest version. */
export const keyRequestsResponse = openObject({
  items: array(
    openObject({
      ...waitingPod,
      once: optional(
        array(
          withDescription(
            'Name of a one-time secret that a writer must still encrypt directly to this pod',
            secretName,
          ),
          64,
          1,
        ),
      ),
      secrets: array(openObject({ name: secretName, ver: integer(1) }), 64),
    }),
    limits.keyRequestsPerResponse,
  ),
  plans: optional(
    withDescription(
      'Pods that need a signed delivery plan (which secrets to write to which files) for the current generation of the binding. The list ends with any waiting pods that do not trust the calling keeper',
      array(openObject(waitingPod), limits.keyRequestsPerResponse),
    ),
  ),
});
export type KeyRequestsResponse = ReturnType<typeof keyRequestsResponse>;
/**
 * The reasons that a keeper can report for refusing to pass a decryption key to a pod. Do not add to this list: older
 * servers reject an unknown reason, both in a request and in the records that they share with newer replicas. The
 * keeper's own log gives the details.
 */
export const keeperRefusals = [
  'pod_gone',
  'pod_not_selected',
  'agent_changed',
  'agent_image',
  'key_not_logged',
  'template_unknown',
  'pod_changed',
  'version_older',
  'not_opened',
  'writer_not_listed',
] as const;
export type KeeperRefusal = (typeof keeperRefusals)[number];
const passedSlots = array(object({ secret: secretName, slot: shortJws('letterlock-kslot+jws'), ver: integer(1) }), 64);
/**
 * The request with which a keeper passes decryption keys (`slots`) to one pod, or reports why it refuses to. If
 * `refused` is set, `slots` is empty.
 */
export const passKeysRequest = object({
  refused: optional(oneOf(...keeperRefusals)),
  slots: passedSlots,
  uid: podUid,
});
export type PassKeysRequest = ReturnType<typeof passKeysRequest>;
/**
 * The request with which a keeper sends one pod a signed delivery plan, and the decryption keys for the secrets in it.
 */
export const passPlanRequest = object({
  plan: withDescription('letterlock-plan+jws', jws(limits.planCharacters)),
  slots: passedSlots,
  uid: podUid,
});
export type PassPlanRequest = ReturnType<typeof passPlanRequest>;
