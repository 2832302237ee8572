# SecretBinding: which pods of a namespace receive which secrets, and who may write them.
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: secretbindings.letterlock.dev
  annotations:
    helm.sh/resource-policy: keep
spec:
  group: letterlock.dev
  scope: Namespaced
  names:
    kind: SecretBinding
    listKind: SecretBindingList
    plural: secretbindings
    singular: secretbinding
    shortNames: [lsb]
    categories: [letterlock]
  versions:
    - name: v1alpha1
      served: true
      storage: true
      subresources:
        status: {}
      additionalPrinterColumns:
        - { name: Ready, type: string, jsonPath: '.status.conditions[?(@.type=="Ready")].status' }
        - { name: Populated, type: string, jsonPath: '.status.conditions[?(@.type=="Populated")].status' }
        - { name: Delivered, type: string, jsonPath: '.status.conditions[?(@.type=="Delivered")].status' }
        - { name: Recipients, type: integer, jsonPath: .status.recipientCount }
        - { name: Opened, type: integer, jsonPath: .status.openedCount }
        - { name: Written by, type: string, jsonPath: .status.lastWrittenBy }
        - { name: Written, type: date, jsonPath: .status.lastWrittenAt, priority: 1 }
        - { name: Reason, type: string, jsonPath: '.status.conditions[?(@.type=="Delivered")].reason' }
        - { name: Message, type: string, jsonPath: '.status.conditions[?(@.type=="Delivered")].message', priority: 1 }
        - { name: Age, type: date, jsonPath: .metadata.creationTimestamp }
      schema:
        openAPIV3Schema:
          type: object
          description: Binds secrets to the pods that receive them and to the writers that supply them.
          required: [spec]
          x-kubernetes-validations:
            - rule: size(self.metadata.name) <= 63
              message: 'metadata.name: expected at most 63 characters'
          properties:
            apiVersion: { type: string }
            kind: { type: string }
            metadata: { type: object }
            spec:
              type: object
              required: [secrets]
              x-kubernetes-validations:
                - rule: self.keyHeldBy == oldSelf.keyHeldBy
                  message: 'spec.keyHeldBy: is immutable, make another binding'
                - rule: (self.keyHeldBy == 'Reader') != has(self.workload)
                  message: 'spec.workload: needed, but for keyHeldBy Reader, where recipients says who reads'
                - rule: >-
                    self.keyHeldBy == 'Pod'
                    ? has(self.keepers) || self.secrets.all(s, has(s.opens) && s.opens == 'Once')
                    : !has(self.keepers)
                  message: 'spec.keepers: needed by keyHeldBy Pod, unless all secrets open once, and by it alone'
                - rule: (self.keyHeldBy == 'Reader') == has(self.recipients)
                  message: 'spec.recipients: needed by keyHeldBy Reader, and by it alone'
                - rule: self.keyHeldBy != 'Reader' || !self.secrets.exists(s, has(s.opens) && s.opens == 'Once')
                  message: 'spec.secrets: opens Once is for pods, and keyHeldBy Reader for people: wrap it for the reader'
                - rule: >-
                    !self.secrets.exists(s, has(s.opens) && s.opens == 'Once')
                    || !has(self.workload) || size(self.workload.serviceAccountNames) == 1
                  message: 'spec.secrets: opens Once needs exactly one entry of spec.workload.serviceAccountNames'
                - rule: >-
                    !has(self.writers) || !has(self.writers.serviceAccounts)
                    || self.writers.serviceAccounts.all(w, w.secrets.all(n, n == '*' || self.secrets.exists(s, s.name == n)))
                  message: 'spec.writers.serviceAccounts: secrets names one that spec.secrets does not have'
                - rule: >-
                    !has(self.writers) || !has(self.writers.identities)
                    || self.writers.identities.all(w, w.secrets.all(n, n == '*' || self.secrets.exists(s, s.name == n)))
                  message: 'spec.writers.identities: secrets names one that spec.secrets does not have'
                - rule: >-
                    self.secrets.map(s, has(s.maxBytes) ? s.maxBytes : 0).sum() <= 1048576
                  message: 'TooLarge: maxBytes of spec.secrets are more than 1048576 together'
                - rule: self.deletionPolicy == 'Retain' || !has(self.retainFor)
                  message: 'spec.retainFor: belongs to deletionPolicy Retain'
              properties:
                workload:
                  type: object
                  description: Who receives, in the namespace of this binding.
                  required: [serviceAccountNames]
                  properties:
                    serviceAccountNames:
                      type: array
                      description: The identity boundary. Exact names.
                      minItems: 1
                      maxItems: 16
                      x-kubernetes-list-type: set
                      items:
                        type: string
                        minLength: 1
                        maxLength: 253
                        x-kubernetes-validations:
                          - rule: "!self.contains('/') && !self.contains(':')"
                            message: 'CrossNamespaceForbidden: only ServiceAccounts of the namespace of the binding receive, by name'
                          - rule: "self.matches('^[a-z0-9]([a-z0-9.-]*[a-z0-9])?$') || self.contains('/') || self.contains(':')"
                            message: expected the name of a ServiceAccount
                    podSelector:
                      type: object
                      description: Narrows which pods receive. Labels are no security boundary.
                      x-kubernetes-map-type: atomic
                      properties:
                        matchLabels:
                          type: object
                          maxProperties: 16
                          additionalProperties: { type: string, maxLength: 63 }
                        matchExpressions:
                          type: array
                          maxItems: 16
                          x-kubernetes-list-type: atomic
                          items:
                            type: object
                            required: [key, operator]
                            x-kubernetes-validations:
                              - rule: "(self.operator in ['In', 'NotIn']) == (has(self.values) && size(self.values) > 0)"
                                message: 'values: needed by In and NotIn, and by them alone'
                            properties:
                              key: { type: string, minLength: 1, maxLength: 317 }
                              operator: { type: string, enum: [In, NotIn, Exists, DoesNotExist] }
                              values:
                                type: array
                                maxItems: 16
                                x-kubernetes-list-type: atomic
                                items: { type: string, maxLength: 63 }
                keyHeldBy:
                  type: string
                  description: >-
                    Who holds the key that decrypts. Service: the service keeps it in its store, so that a service that somebody has
                    taken over can read the secrets at any time, and so can as many admins as unseal, with a copy of the store.
                    Pod: each pod, to which one of keepers passes the key on. Reader: those of recipients, outside of the cluster.
                    Immutable.
                  enum: [Service, Pod, Reader]
                  default: Service
                keepers:
                  type: array
                  description: With keyHeldBy Pod, who passes keys on to new pods. Any one of them is enough, and each can read the secrets.
                  minItems: 1
                  maxItems: 16
                  x-kubernetes-list-type: map
                  x-kubernetes-list-map-keys: [name]
                  items: &holder
                    type: object
                    required: [name, thumbprint]
                    properties:
                      name:
                        type: string
                        description: For people.
                        maxLength: 63
                        pattern: '^[a-z0-9]([a-z0-9-]*[a-z0-9])?$'
                      thumbprint:
                        type: string
                        description: Id of the key, as "letterlock key show" prints it.
                        pattern: '^[A-Za-z0-9_-]{42}[AEIMQUYcgkosw048]$'
                recipients:
                  type: array
                  description: With keyHeldBy Reader, who reads, with "letterlock secret read --binding".
                  minItems: 1
                  maxItems: 16
                  x-kubernetes-list-type: map
                  x-kubernetes-list-map-keys: [name]
                  items: *holder
                secrets:
                  type: array
                  description: What pods receive, and what writers must supply.
                  minItems: 1
                  maxItems: 64
                  x-kubernetes-list-type: map
                  x-kubernetes-list-map-keys: [name]
                  items:
                    type: object
                    required: [name, keys]
                    x-kubernetes-validations:
                      - rule: '!has(self.files) || self.files.all(f, !has(f.key) || f.key in self.keys)'
                        message: 'files: key is none of keys'
                      - rule: "!has(self.ttl) || (has(self.opens) && self.opens == 'Once')"
                        message: 'ttl: belongs to opens Once, what opens Unlimited stays until it is written again'
                    properties:
                      name:
                        type: string
                        description: By which writers, files and annotations mean it.
                        maxLength: 63
                        pattern: '^[a-z0-9]([a-z0-9-]*[a-z0-9])?$'
                      keys:
                        type: array
                        description: What a writer must supply, exactly.
                        minItems: 1
                        maxItems: 64
                        x-kubernetes-list-type: set
                        items:
                          type: string
                          maxLength: 253
                          pattern: '^([-_a-zA-Z0-9]|[.][-_a-zA-Z0-9]|[.][.][-._a-zA-Z0-9])[-._a-zA-Z0-9]*$'
                      maxBytes:
                        type: integer
                        format: int64
                        description: The maximum size of all keys together, in bytes; 524288 when absent. Values are stored as base64, so at most about 393,000 bytes of values fit.
                        minimum: 1
                        maximum: 524288
                      opens:
                        type: string
                        description: How often what is written can be opened. Unlimited when absent.
                        enum: [Unlimited, Once]
                      ttl:
                        type: string
                        description: 'With opens Once: how long what is written waits for its pod, before it expires unopened. 24h when absent.'
                        maxLength: 32
                        pattern: '^([0-9]{1,6}h)?([0-9]{1,6}m)?([0-9]{1,6}s)?$'
                        x-kubernetes-validations:
                          - rule: "self != '' && duration(self) >= duration('1m') && duration(self) <= duration('720h')"
                            message: expected 1m to 720h
                      files:
                        type: array
                        description: Files in the pod. One for each key, at <secret>/<key>, when absent.
                        maxItems: 64
                        x-kubernetes-list-type: map
                        x-kubernetes-list-map-keys: [path]
                        items:
                          type: object
                          required: [path]
                          x-kubernetes-validations:
                            - rule: '!(has(self.key) && has(self.template))'
                              message: 'key and template: at most one of them'
                            - rule: "has(self.key) || has(self.template) || (has(self.format) && self.format != 'raw')"
                              message: expected key, template, or format json or dotenv
                            - rule: "!has(self.template) || !has(self.format) || self.format == 'raw'"
                              message: 'format: a template makes its own'
                          properties:
                            path:
                              type: string
                              description: Below the mount path.
                              maxLength: 255
                              pattern: '^([-_a-zA-Z0-9]|[.][-_a-zA-Z0-9]|[.][.][-._a-zA-Z0-9])[-._a-zA-Z0-9]*(/([-_a-zA-Z0-9]|[.][-_a-zA-Z0-9]|[.][.][-._a-zA-Z0-9])[-._a-zA-Z0-9]*){0,15}$'
                            key:
                              {
                                type: string,
                                description: The key whose bytes are the file.,
                                minLength: 1,
                                maxLength: 253,
                              }
                            template:
                              type: string
                              description: Text with << .key | filter >>. Filters urlencode, base64, json, shellquote.
                              maxLength: 16384
                              # Functions and loops are refused here: between the marks stand one key and filters. Before anything but a blank or a dot, << is text.
                              pattern: '^([^<]|<+[^< \t.]|<[ \t.]|<*<<[ \t]*[.][-._a-zA-Z0-9]+([ \t]*[|][ \t]*(urlencode|base64|json|shellquote))*[ \t]*>>)*<*$'
                            format:
                              type: string
                              description: 'raw: the bytes of key. json, dotenv: all keys, as an object or as lines for a shell.'
                              enum: [raw, json, dotenv]
                            perms:
                              type: string
                              description: '0444 when absent: all users in the containers that have the files. 0440: not those to whom a main process of root changes. 0400 and 0600 only in pods with the annotation run-as-user.'
                              enum: ['0440', '0444', '0400', '0600']
                writers:
                  type: object
                  description: Who may write. Nobody when absent.
                  properties:
                    serviceAccounts:
                      type: array
                      description: Pods of any namespace.
                      maxItems: 32
                      x-kubernetes-list-type: map
                      x-kubernetes-list-map-keys: [namespace, name]
                      items:
                        type: object
                        required: [namespace, name, secrets]
                        properties:
                          namespace:
                            type: string
                            description: Of the ServiceAccount.
                            maxLength: 63
                            pattern: '^[a-z0-9]([a-z0-9-]*[a-z0-9])?$'
                          name:
                            type: string
                            description: Of the ServiceAccount.
                            maxLength: 253
                            pattern: '^[a-z0-9]([a-z0-9.-]*[a-z0-9])?$'
                          secrets:
                            type: array
                            description: Names of what it may write, or "*".
                            minItems: 1
                            maxItems: 64
                            x-kubernetes-list-type: set
                            items: { type: string, maxLength: 63, pattern: '^([*]|[a-z0-9]([a-z0-9-]*[a-z0-9])?)$' }
                          factor:
                            type: string
                            description: 'Sidecar, which is meant when absent: certificate of the agent and token. Token: the token alone.'
                            enum: [Sidecar, Token]
                    identities:
                      type: array
                      description: Keys outside of the cluster.
                      maxItems: 32
                      x-kubernetes-list-type: map
                      x-kubernetes-list-map-keys: [name]
                      items:
                        type: object
                        required: [name, thumbprint, secrets]
                        properties:
                          name:
                            type: string
                            description: For people.
                            maxLength: 63
                            pattern: '^[a-z0-9]([a-z0-9-]*[a-z0-9])?$'
                          thumbprint:
                            type: string
                            description: Id of the key, as "letterlock key show" prints it.
                            pattern: '^[A-Za-z0-9_-]{42}[AEIMQUYcgkosw048]$'
                          secrets:
                            type: array
                            description: Names of what it may write, or "*".
                            minItems: 1
                            maxItems: 64
                            x-kubernetes-list-type: set
                            items: { type: string, maxLength: 63, pattern: '^([*]|[a-z0-9]([a-z0-9-]*[a-z0-9])?)$' }
                          notAfter: { type: string, description: When it may write no more., format: date-time }
                delivery:
                  type: object
                  description: How pods receive. Annotations of a pod speak for that pod before this does, and never widen containers.
                  properties:
                    mountPath:
                      type: string
                      description: >-
                        Folder of the files, in pods that are made from now on. A pod of several bindings has one volume
                        with the files of all, at each of their paths.
                      maxLength: 255
                      pattern: '^(/([-_a-zA-Z0-9]|[.][-_a-zA-Z0-9]|[.][.][-._a-zA-Z0-9])[-._a-zA-Z0-9]*){1,16}$'
                      default: /run/letterlock
                      x-kubernetes-validations:
                        - rule: >-
                            !['/dev', '/proc', '/sys', '/run/secrets', '/var/run/secrets'].exists(f,
                            self == f || self.startsWith(f + '/'))
                          message: expected a path that is not in a folder of the system
                    containers:
                      type: array
                      description: >-
                        Names of the containers that may see the files, in pods that are made from now on. All but init
                        containers and the proxies of Istio and Linkerd when empty. A pod whose bindings disagree is refused,
                        until an annotation of it decides.
                      maxItems: 64
                      x-kubernetes-list-type: set
                      items: { type: string, maxLength: 63, pattern: '^[a-z0-9]([a-z0-9-]*[a-z0-9])?$' }
                    onMissing:
                      type: string
                      description: 'What a pod does without its secrets: wait, fail at once, or start without them. Only an agent in mode init ends the pods of a Job.'
                      enum: [Wait, Fail, Start]
                      default: Wait
                    waitTimeout:
                      type: string
                      description: How long an agent in mode init waits before it fails; a sidecar goes on asking. Runs only while the service is there.
                      maxLength: 32
                      default: 4m
                      pattern: '^([0-9]{1,4}h)?([0-9]{1,4}m)?([0-9]{1,4}s)?$'
                      x-kubernetes-validations:
                        - rule: "self != '' && duration(self) >= duration('1s') && duration(self) <= duration('1h')"
                          message: expected 1s to 1h
                    onUpdate:
                      type: object
                      description: What the agent does after an update.
                      required: [action]
                      x-kubernetes-validations:
                        - rule: "(self.action == 'HTTP') == has(self.port)"
                          message: 'port: needed by HTTP, and by it alone'
                        - rule: "!has(self.path) || self.action == 'HTTP'"
                          message: 'path: belongs to HTTP'
                      properties:
                        action:
                          type: string
                          description: >-
                            HTTP: a POST to localhost, again until it is answered with 2xx. Restart: where the content has
                            changed, one pod of a workload after the other restarts its containers or is evicted.
                          enum: [None, HTTP, Restart]
                        port: { type: integer, description: Of the application., minimum: 1, maximum: 65535 }
                        path:
                          type: string
                          description: / when absent.
                          maxLength: 256
                          pattern: '^/[A-Za-z0-9._~/-]{0,255}$'
                deletionPolicy:
                  type: string
                  description: What becomes of the secrets when the binding is deleted.
                  enum: [Retain, Purge]
                  default: Retain
                retainFor:
                  type: string
                  description: How long Retain keeps them, 168h when absent.
                  maxLength: 32
                  pattern: '^([0-9]{1,6}h)?([0-9]{1,6}m)?([0-9]{1,6}s)?$'
                  x-kubernetes-validations:
                    - rule: "self != '' && duration(self) >= duration('1m') && duration(self) <= duration('8760h')"
                      message: expected 1m to 8760h
                readyWhen:
                  type: string
                  description: What Ready waits for.
                  enum: [Accepted, Populated, Delivered]
                  default: Accepted
            status:
              type: object
              properties:
                observedGeneration: { type: integer, format: int64 }
                publicKey:
                  type: object
                  description: What a writer encrypts to. Compare it with the signed statement of the service, which may have a newer one before it.
                  required: [kty, crv, x, 'y']
                  properties:
                    kty: { type: string, maxLength: 8 }
                    crv: { type: string, maxLength: 16 }
                    x: { type: string, maxLength: 128 }
                    'y': { type: string, maxLength: 128 }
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
                      reason:
                        {
                          type: string,
                          minLength: 1,
                          maxLength: 1024,
                          pattern: '^[A-Za-z]([A-Za-z0-9_,:]*[A-Za-z0-9_])?$',
                        }
                      message: { type: string, maxLength: 32768 }
                secrets:
                  type: array
                  maxItems: 64
                  x-kubernetes-list-type: map
                  x-kubernetes-list-map-keys: [name]
                  items:
                    type: object
                    required: [name]
                    properties:
                      name: { type: string, maxLength: 63 }
                      latestVersion: { type: integer, format: int64 }
                      writtenAt: { type: string, format: date-time }
                      writtenBy: { type: string, maxLength: 512 }
                      pending: { type: integer, format: int32 }
                      delivered: { type: integer, format: int32 }
                      opened: { type: integer, format: int32 }
                      expiresAt: { type: string, format: date-time }
                recipientCount: { type: integer, format: int32 }
                openedCount:
                  type: integer
                  format: int32
                  description: Recipients that have opened the latest version of every secret.
                lastWrittenAt: { type: string, format: date-time }
                lastWrittenBy: { type: string, maxLength: 512 }
