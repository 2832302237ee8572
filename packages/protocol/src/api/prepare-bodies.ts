/**
 * Defines the request and the response with which a writer has the service build a version of a binding's secret from a
 * stored version (docs/protocol.md#56-changing-a-stored-value).
 * @module
 */
import { array, boolean, integer, object, openObject, optional, withDescription } from '../encoding/shape.ts';
import { secretKey } from '../kubernetes/secret-names.ts';
import { limits } from '../limits.ts';
import { secretPath } from '../names.ts';
import { envelope, unsignedEnvelope } from './bodies.ts';

export const prepareVersionRequest = object({
  changes: optional(
    withDescription("The values to set, in an envelope that the caller signed for the binding's key", envelope),
  ),
  export: optional(
    withDescription('Whether to encrypt the result to the envelope key, for use in a SecretEnvelope', boolean),
  ),
  from: optional(
    withDescription(
      'The version to start from. The defaults are the secret at path, and the latest version',
      object({ path: optional(secretPath), ver: optional(integer(1)) }),
    ),
  ),
  path: secretPath,
  remove: optional(array(secretKey, limits.keysPerSecret, 1)),
});
export type PrepareVersionRequest = ReturnType<typeof prepareVersionRequest>;

export const prepareVersionResponse = openObject({
  envelope: withDescription('The new version, which the caller signs and then stores', unsignedEnvelope),
  from: withDescription('The number of the version that the result was built from', integer(1)),
  keys: array(secretKey, limits.keysPerSecret, 1),
});
export type PrepareVersionResponse = ReturnType<typeof prepareVersionResponse>;
