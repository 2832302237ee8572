# A SecretEnvelope holds an encrypted, signed value. The service stores it as the next version of a binding's secret.
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: secretenvelopes.letterlock.dev
  annotations:
    helm.sh/resource-policy: keep
spec:
  group: letterlock.dev
  scope: Namespaced
  names:
    kind: SecretEnvelope
    listKind: SecretEnvelopeList
    plural: secretenvelopes
    singular: secretenvelope
    shortNames: [lse]
    categories: [letterlock]
  versions:
    - name: v1alpha1
      served: true
      storage: true
      subresources:
        status: {}
      additionalPrinterColumns:
        - { name: Binding, type: string, jsonPath: .spec.binding }
        - { name: Secret, type: string, jsonPath: .spec.secret }
        - { name: Ready, type: string, jsonPath: '.status.conditions[?(@.type=="Ready")].status' }
        - { name: Current, type: string, jsonPath: '.status.conditions[?(@.type=="Current")].status' }
        - { name: Version, type: integer, jsonPath: .status.version }
        - { name: Reason, type: string, jsonPath: '.status.conditions[?(@.type=="Current")].reason' }
        - { name: Signed by, type: string, jsonPath: .status.signedBy, priority: 1 }
        - { name: Signed, type: date, jsonPath: .status.signedAt, priority: 1 }
        - { name: Message, type: string, jsonPath: '.status.conditions[?(@.type=="Current")].message', priority: 1 }
        - { name: Age, type: date, jsonPath: .metadata.creationTimestamp }
      schema:
        openAPIV3Schema:
          type: object
          description: >-
            Holds an encrypted, signed value for one secret of a SecretBinding. Create it with
            `kubectl letterlock envelope create`.
          required: [spec]
          properties:
            apiVersion: { type: string }
            kind: { type: string }
            metadata: { type: object }
            # The service enforces the size limit, so that the status can name the limit and the actual size.
            spec:
              type: object
              required: [binding, secret, keys, writerKey, header, payload, slots, signature]
              properties:
                binding:
                  type: string
                  description: The name of the SecretBinding, which must be in the same namespace.
                  maxLength: 63
                  pattern: '^[a-z0-9]([a-z0-9.-]*[a-z0-9])?$'
                secret:
                  type: string
                  description: The name of the secret in the binding.
                  maxLength: 63
                  pattern: '^[a-z0-9]([a-z0-9-]*[a-z0-9])?$'
                keys:
                  type: array
                  description: >-
                    The names of the encrypted values, for people who review the file. The signature does not cover this
                    list.
                  maxItems: 64
                  x-kubernetes-list-type: atomic
                  items: { type: string, maxLength: 253, pattern: '^[-._a-zA-Z0-9]+$' }
                writerKey:
                  type: object
                  description: The public key of the writer who signed the envelope, as a JWK.
                  maxProperties: 8
                  x-kubernetes-map-type: atomic
                  additionalProperties: { type: string }
                header:
                  type: string
                  description: >-
                    The namespace, binding, secret, writer, recipients and signing time, as base64url JSON. The header is
                    signed but not encrypted.
                payload:
                  type: string
                  description: The encrypted values, as a JWE.
                slots:
                  type: array
                  description: The key that decrypts the payload, encrypted to the service or to each keeper or reader.
                  x-kubernetes-list-type: atomic
                  items: { type: string }
                signature:
                  type: string
                  description: The writer's signature over the header, the payload and the slots, as a JWS.
            status:
              type: object
              # Flux and Helm would report an object without a status as healthy before the service has seen it.
              default: { observedGeneration: -1 }
              properties:
                observedGeneration:
                  type: integer
                  format: int64
                  description: The generation that this status describes, or -1 until the service has seen the object.
                version:
                  type: integer
                  format: int64
                  description: The version of the secret that holds this envelope's value.
                signedAt: { type: string, format: date-time, description: The time at which the writer signed. }
                signedBy:
                  type: string
                  description: The writer, as `id:` and its name in the binding, or else as its id.
                  maxLength: 128
                conditions:
                  type: array
                  maxItems: 16
                  x-kubernetes-list-type: map
                  x-kubernetes-list-map-keys: [type]
                  items:
                    type: object
                    required: [type, status, lastTransitionTime, reason, message]
                    properties:
                      type: { type: string, maxLength: 316 }
                      status: { type: string, enum: ['True', 'False', Unknown] }
                      observedGeneration: { type: integer, format: int64, minimum: 0 }
                      lastTransitionTime: { type: string, format: date-time }
                      reason: { type: string, minLength: 1, maxLength: 1024 }
                      message: { type: string, maxLength: 32768 }
