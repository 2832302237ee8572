# A SecretBinding declares which pods in a namespace receive which secrets, and who may write those secrets.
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
        - { name: Published, type: string, jsonPath: '.status.conditions[?(@.type=="Published")].status', priority: 1 }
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
                  message: 'spec.keyHeldBy: is immutable; create a new binding to change it'
                - rule: >-
                    has(self.workload) ? self.keyHeldBy != 'Reader'
                    : self.keyHeldBy == 'Reader' || self.secrets.all(s, s.?asSecret.?publish.orValue(false))
                  message: 'spec.workload: is required when keyHeldBy is Service or Pod, and not allowed when it is Reader; a binding that publishes all of its secrets may omit it'
                - rule: self.keyHeldBy == 'Service' || !self.secrets.exists(s, s.?asSecret.?publish.orValue(false))
                  message: 'spec.secrets: asSecret.publish is not allowed when keyHeldBy is Pod or Reader, because the service cannot decrypt such secrets; publish from a separate binding with "keyHeldBy: Service"'
                - rule: >-
                    self.secrets.all(s, !has(s.asSecret)
                    || self.secrets.exists_one(o, has(o.asSecret) && o.asSecret.name == s.asSecret.name))
                  message: 'spec.secrets: two secrets have the same asSecret.name; give each its own name, or put their keys into one secret'
                - rule: >-
                    self.keyHeldBy == 'Pod'
                    ? has(self.keepers) || self.secrets.all(s, has(s.opens) && s.opens == 'Once')
                    : !has(self.keepers)
                  message: 'spec.keepers: is required when keyHeldBy is Pod, unless every secret opens once, and is not allowed for Service or Reader'
                - rule: self.keyHeldBy != 'Reader' || has(self.recipients)
                  message: 'spec.recipients: is required when keyHeldBy is Reader'
                - rule: '!has(self.keepers) || !has(self.recipients) || size(self.keepers) + size(self.recipients) <= 16'
                  message: 'spec.recipients: a binding can have at most 16 keepers and recipients together'
                - rule: self.keyHeldBy == 'Service' || !self.?workload.?shareEarlierValuesWith.hasValue()
                  message: 'spec.workload.shareEarlierValuesWith: is allowed only when keyHeldBy is Service; keepers pass the current values to every pod that the binding selects'
                - rule: self.keyHeldBy == 'Service' || !self.secrets.exists(s, has(s.allowCopyFrom))
                  message: 'spec.secrets: allowCopyFrom is allowed only when keyHeldBy is Service; otherwise a keeper or recipient of the source makes the copy'
                - rule: self.keyHeldBy != 'Reader' || !self.secrets.exists(s, has(s.opens) && s.opens == 'Once')
                  message: 'spec.secrets: "opens: Once" is not allowed when keyHeldBy is Reader; send the reader a one-time secret with "letterlock wrap" instead'
                - rule: >-
                    !self.secrets.exists(s, has(s.opens) && s.opens == 'Once')
                    || !has(self.workload) || size(self.workload.serviceAccountNames) == 1
                  message: 'spec.secrets: "opens: Once" needs exactly one entry in spec.workload.serviceAccountNames'
                - rule: >-
                    !has(self.writers) || !has(self.writers.serviceAccounts)
                    || self.writers.serviceAccounts.all(w, w.secrets.all(n, n == '*' || self.secrets.exists(s, s.name == n)))
                  message: 'spec.writers.serviceAccounts: lists a secret that is not in spec.secrets'
                - rule: >-
                    !has(self.writers) || !has(self.writers.identities)
                    || self.writers.identities.all(w, w.secrets.all(n, n == '*' || self.secrets.exists(s, s.name == n)))
                  message: 'spec.writers.identities: lists a secret that is not in spec.secrets'
                - rule: >-
                    self.secrets.map(s, has(s.maxBytes) ? s.maxBytes : 0).sum() <= 1048576
                  message: 'TooLarge: the sum of maxBytes in spec.secrets must not exceed 1048576'
                - rule: self.deletionPolicy == 'Retain' || !has(self.retainFor)
                  message: 'spec.retainFor: is allowed only when deletionPolicy is Retain'
              properties:
                workload:
                  type: object
                  description: >-
                    The pods that receive the secrets. They must be in the binding's namespace. A binding that publishes
                    all of its secrets may omit this field.
                  required: [serviceAccountNames]
                  properties:
                    serviceAccountNames:
                      type: array
                      description: >-
                        The exact names of the ServiceAccounts whose pods receive the secrets. Access depends only on
                        this list, so anyone who can run a pod as one of these ServiceAccounts can read the secrets.
                      minItems: 1
                      maxItems: 16
                      x-kubernetes-list-type: set
                      items:
                        type: string
                        minLength: 1
                        maxLength: 253
                        x-kubernetes-validations:
                          - rule: "!self.contains('/') && !self.contains(':')"
                            message: 'CrossNamespaceForbidden: expected the plain name of a ServiceAccount in the namespace of the binding'
                          - rule: "self.matches('^[a-z0-9]([a-z0-9.-]*[a-z0-9])?$') || self.contains('/') || self.contains(':')"
                            message: expected the name of a ServiceAccount
                    shareEarlierValuesWith:
                      type: array
                      description: >-
                        The names in serviceAccountNames whose pods also receive the values that were written before the
                        name was added. Adding a name requires permission to create pods in the namespace.
                      maxItems: 16
                      x-kubernetes-list-type: set
                      items: { type: string, maxLength: 253, pattern: '^[a-z0-9]([a-z0-9.-]*[a-z0-9])?$' }
                    podSelector:
                      type: object
                      description: >-
                        Limits delivery to pods with matching labels. Do not rely on this selector for security, because
                        anyone who can create a pod can choose its labels.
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
                                message: 'values: is required for the operators In and NotIn, and not allowed otherwise'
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
                    Who holds the key that decrypts the secrets. With `Service`, the service stores the key, so a
                    compromised service can read the secrets at any time, and so can a quorum of admins with a copy of
                    the store. With `Pod`, a keeper passes the key to each pod. With `Reader`, only the people or
                    programs in spec.recipients hold the key. This field is immutable.
                  enum: [Service, Pod, Reader]
                  default: Service
                keepers:
                  type: array
                  description: >-
                    The keepers (processes that you run) that pass the decryption key to new pods when keyHeldBy is
                    `Pod`. A pod needs only one of these keepers to be available. Every keeper can read the secrets.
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
                        description: >-
                          A display name for the holder of the public key.
                        maxLength: 63
                        pattern: '^[a-z0-9]([a-z0-9-]*[a-z0-9])?$'
                      thumbprint:
                        type: string
                        description: >-
                          The id of the public key, as "letterlock key show" prints it.
                        pattern: '^[A-Za-z0-9_-]{42}[AEIMQUYcgkosw048]$'
                recipients:
                  type: array
                  description: >-
                    The people or programs that can read the secrets with "letterlock secret read --binding". Each is
                    identified by its public key. With keyHeldBy `Service`, they can read every stored version. With
                    `Pod` or `Reader`, they can read the versions that are written after they were added. Unless
                    keyHeldBy is `Reader`, adding a recipient requires permission to create pods in the namespace.
                  minItems: 1
                  maxItems: 16
                  x-kubernetes-list-type: map
                  x-kubernetes-list-map-keys: [name]
                  items: *holder
                secrets:
                  type: array
                  description: The secrets that writers supply and pods receive.
                  minItems: 1
                  maxItems: 64
                  x-kubernetes-list-type: map
                  x-kubernetes-list-map-keys: [name]
                  items:
                    type: object
                    required: [name, keys]
                    x-kubernetes-validations:
                      - rule: '!has(self.files) || self.files.all(f, !has(f.key) || f.key in self.keys)'
                        message: 'files: key must be one of the keys of the secret'
                      - rule: "!has(self.ttl) || (has(self.opens) && self.opens == 'Once')"
                        message: 'ttl: is allowed only with "opens: Once"; other secrets do not expire'
                      - rule: "!self.?asSecret.?publish.orValue(false) || self.?opens.orValue('') != 'Once'"
                        message: 'asSecret.publish: is not allowed with "opens: Once", because a Secret can be read any number of times'
                      - rule: >-
                          self.?asSecret.?type.orValue('') != 'kubernetes.io/tls' || ['tls.crt', 'tls.key'].all(k,
                          has(self.asSecret.templates) ? self.asSecret.templates.exists(t, t.key == k) : k in self.keys)
                        message: 'asSecret.type: kubernetes.io/tls needs the keys tls.crt and tls.key; list them in keys, or build them with asSecret.templates'
                      - rule: >-
                          self.?asSecret.?type.orValue('') != 'kubernetes.io/dockerconfigjson' || (has(self.asSecret.templates)
                          ? self.asSecret.templates.exists(t, t.key == '.dockerconfigjson') : '.dockerconfigjson' in self.keys)
                        message: 'asSecret.type: kubernetes.io/dockerconfigjson needs the key .dockerconfigjson; list it in keys, or build it with asSecret.templates'
                    properties:
                      name:
                        type: string
                        description: The name by which writers and pod annotations refer to the secret.
                        maxLength: 63
                        pattern: '^[a-z0-9]([a-z0-9-]*[a-z0-9])?$'
                      keys:
                        type: array
                        description: >-
                          The names of the values in the secret, such as `username` and `password`. A writer must supply
                          exactly these keys.
                        minItems: 1
                        maxItems: 64
                        x-kubernetes-list-type: set
                        items:
                          type: string
                          maxLength: 253
                          pattern: '^([-_a-zA-Z0-9]|[.][-_a-zA-Z0-9]|[.][.][-._a-zA-Z0-9])[-._a-zA-Z0-9]*$'
                      allowCopyFrom:
                        type: object
                        description: >-
                          Lets the writers of this secret copy another secret of the same namespace into it, without
                          reading the values. "letterlock secret copy" sets this field, and removes it again. Setting it
                          requires permission to create pods in the namespace.
                        required: [binding, secret]
                        x-kubernetes-map-type: atomic
                        properties:
                          binding:
                            type: string
                            description: The binding that has the source, or had it before the binding was deleted.
                            maxLength: 63
                            pattern: '^[a-z0-9]([a-z0-9.-]*[a-z0-9])?$'
                          secret:
                            type: string
                            description: The name of the source in that binding.
                            maxLength: 63
                            pattern: '^[a-z0-9]([a-z0-9-]*[a-z0-9])?$'
                      maxBytes:
                        type: integer
                        format: int64
                        description: >-
                          The maximum size of all the secret's values together, in bytes. Defaults to 524288. Values are
                          stored as base64, which is a third larger, so a secret can hold at most about 393,000 bytes of
                          values whatever this limit is.
                        minimum: 1
                        maximum: 524288
                      opens:
                        type: string
                        description: >-
                          How many times each written value can be opened. `Once` makes the secret a one-time secret.
                          Defaults to `Unlimited`.
                        enum: [Unlimited, Once]
                      ttl:
                        type: string
                        description: >-
                          How long after it is written a one-time secret (`opens: Once`) expires, if no pod has opened
                          it. Defaults to 24h.
                        maxLength: 32
                        pattern: '^([0-9]{1,6}h)?([0-9]{1,6}m)?([0-9]{1,6}s)?$'
                        x-kubernetes-validations:
                          - rule: "self != '' && duration(self) >= duration('1m') && duration(self) <= duration('720h')"
                            message: expected 1m to 720h
                      asSecret:
                        type: object
                        description: >-
                          Makes the secret stand in for a Kubernetes Secret. In the injected pods that the binding
                          selects, every reference to that Secret receives this secret's values, and no Secret object
                          exists. Changing this field affects only new pods. With `publish`, a Secret object is created
                          instead.
                        required: [name]
                        x-kubernetes-validations:
                          - rule: >-
                              self.?publish.orValue(false)
                              || !(has(self.type) || has(self.labels) || has(self.annotations) || has(self.templates))
                            message: 'asSecret: type, labels, annotations and templates are allowed only with "publish: true"'
                          - rule: >-
                              !self.?publish.orValue(false)
                              || !(self.name.startsWith('sh.helm.release.') || self.?labels[?'owner'].orValue('') == 'helm')
                            message: 'asSecret: a Secret with the name or the label "owner: helm" of a Helm release cannot be published'
                        properties:
                          name:
                            type: string
                            description: The name of the Secret, as the pods refer to it.
                            maxLength: 253
                            pattern: '^[a-z0-9]([a-z0-9-]*[a-z0-9])?([.][a-z0-9]([a-z0-9-]*[a-z0-9])?)*$'
                          publish:
                            type: boolean
                            description: >-
                              Whether the publisher creates a real Secret and keeps it current. Kubernetes then stores
                              the values, and anyone who may read Secrets or create pods in the namespace can read them.
                              Setting this field requires permission to create and get Secrets in the namespace.
                              Removing it deletes the Secret.
                          type:
                            type: string
                            description: >-
                              The type of the published Secret, such as `kubernetes.io/tls`. Defaults to `Opaque`.
                              Changing the type recreates the Secret.
                            minLength: 1
                            maxLength: 253
                            x-kubernetes-validations:
                              - rule: "!(self in ['kubernetes.io/service-account-token', 'bootstrap.kubernetes.io/token', 'helm.sh/release.v1'])"
                                message: 'asSecret.type: ServiceAccount tokens, bootstrap tokens and Helm releases cannot be published'
                          labels:
                            type: object
                            description: The labels of the published Secret. The binding's own labels are not copied.
                            maxProperties: 32
                            additionalProperties:
                              type: string
                              maxLength: 63
                              pattern: '^([A-Za-z0-9]([-_.A-Za-z0-9]*[A-Za-z0-9])?)?$'
                            x-kubernetes-validations:
                              - rule: "self.all(k, !k.startsWith('letterlock.dev/'))"
                                message: 'asSecret.labels: the prefix letterlock.dev/ is reserved'
                          annotations:
                            type: object
                            description: >-
                              The annotations of the published Secret. The binding's own annotations are not copied.
                            maxProperties: 32
                            additionalProperties: { type: string, maxLength: 4096 }
                            x-kubernetes-validations:
                              - rule: "self.all(k, !k.startsWith('letterlock.dev/'))"
                                message: 'asSecret.annotations: the prefix letterlock.dev/ is reserved'
                          templates:
                            type: array
                            description: >-
                              The keys of the published Secret, each built from a template. By default, the Secret has
                              the same keys and values as the secret.
                            minItems: 1
                            maxItems: 64
                            x-kubernetes-list-type: atomic
                            x-kubernetes-validations:
                              - rule: self.exists(t, !t.?intermediate.orValue(false))
                                message: 'asSecret.templates: at least one template must not be intermediate'
                            items:
                              type: object
                              required: [key, template]
                              properties:
                                key:
                                  type: string
                                  description: The key in the published Secret, such as `.dockerconfigjson`.
                                  maxLength: 253
                                  pattern: '^([-_a-zA-Z0-9]|[.][-_a-zA-Z0-9])[-._a-zA-Z0-9]*$'
                                template:
                                  type: string
                                  description: >-
                                    The key's value, in the same template language as for files. An expression may name
                                    a key of the secret, or the key of an earlier template.
                                  maxLength: 16384
                                  pattern: '^([^<]|<+[^< \t.]|<[ \t.]|<*<<[ \t]*[.][-._a-zA-Z0-9]+([ \t]*[|][ \t]*(urlencode|base64|json|shellquote))*[ \t]*>>)*<*$'
                                intermediate:
                                  type: boolean
                                  description: Whether the value is only for later templates, and is left out of the Secret.
                      files:
                        type: array
                        description: >-
                          The files to write in the pod. Defaults to one file for each key of the secret, at
                          <secret>/<key>. A secret with asSecret has no files by default.
                        maxItems: 64
                        x-kubernetes-list-type: map
                        x-kubernetes-list-map-keys: [path]
                        items:
                          type: object
                          required: [path]
                          x-kubernetes-validations:
                            - rule: '!(has(self.key) && has(self.template))'
                              message: 'key and template: set at most one of them'
                            - rule: "has(self.key) || has(self.template) || (has(self.format) && self.format != 'raw')"
                              message: expected key, template, or format json or dotenv
                            - rule: "!has(self.template) || !has(self.format) || self.format == 'raw'"
                              message: 'format: must be raw or absent when template is set'
                          properties:
                            path:
                              type: string
                              description: The file's path, relative to the mount path.
                              maxLength: 255
                              pattern: '^([-_a-zA-Z0-9]|[.][-_a-zA-Z0-9]|[.][.][-._a-zA-Z0-9])[-._a-zA-Z0-9]*(/([-_a-zA-Z0-9]|[.][-_a-zA-Z0-9]|[.][.][-._a-zA-Z0-9])[-._a-zA-Z0-9]*){0,15}$'
                            key:
                              {
                                type: string,
                                description: "The key of the secret (such as `password`) whose value becomes the file's content.",
                                minLength: 1,
                                maxLength: 253,
                              }
                            template:
                              type: string
                              description: >-
                                A template for the file, with expressions of the form << .key | filter >>. The filters
                                are urlencode, base64, json and shellquote.
                              maxLength: 16384
                              # An expression may contain only one key and filters, so functions and loops are rejected.
                              # << is literal text unless a space, tab or dot follows it.
                              pattern: '^([^<]|<+[^< \t.]|<[ \t.]|<*<<[ \t]*[.][-._a-zA-Z0-9]+([ \t]*[|][ \t]*(urlencode|base64|json|shellquote))*[ \t]*>>)*<*$'
                            format:
                              type: string
                              description: >-
                                The file's format. `raw` writes the value of one key of the secret. `json` writes all
                                keys and values as an object, and `dotenv` writes them as shell variables.
                              enum: [raw, json, dotenv]
                            perms:
                              type: string
                              description: >-
                                The file's mode. The default, 0444, lets every user in the containers that mount the
                                file read it. 0440 limits reading to the file's owner and group, so a worker process
                                that switches from root to another user loses access. 0400 and 0600 require the pod
                                annotation letterlock.dev/run-as-user.
                              enum: ['0440', '0444', '0400', '0600']
                writers:
                  type: object
                  description: >-
                    The ServiceAccounts and identities that may write the secrets. If absent, nobody may write the
                    secrets.
                  properties:
                    serviceAccounts:
                      type: array
                      description: >-
                        The ServiceAccounts whose pods may write the secrets. These ServiceAccounts can be in any
                        namespace.
                      maxItems: 32
                      x-kubernetes-list-type: map
                      x-kubernetes-list-map-keys: [namespace, name]
                      items:
                        type: object
                        required: [namespace, name, secrets]
                        properties:
                          namespace:
                            type: string
                            description: The ServiceAccount's namespace.
                            maxLength: 63
                            pattern: '^[a-z0-9]([a-z0-9-]*[a-z0-9])?$'
                          name:
                            type: string
                            description: The ServiceAccount's name.
                            maxLength: 253
                            pattern: '^[a-z0-9]([a-z0-9.-]*[a-z0-9])?$'
                          secrets:
                            type: array
                            description: The names of the secrets that this ServiceAccount may write, or "*" for all.
                            minItems: 1
                            maxItems: 64
                            x-kubernetes-list-type: set
                            items: { type: string, maxLength: 63, pattern: '^([*]|[a-z0-9]([a-z0-9-]*[a-z0-9])?)$' }
                          factor:
                            type: string
                            description: >-
                              How the writing pod authenticates. `Token` requires a ServiceAccount token that was issued
                              for writing secrets. `Sidecar`, the default, requires that token and also the certificate
                              of the pod's agent.
                            enum: [Sidecar, Token]
                    identities:
                      type: array
                      description: >-
                        The people or programs outside the cluster that may write the secrets. Each is identified by its
                        public key.
                      maxItems: 32
                      x-kubernetes-list-type: map
                      x-kubernetes-list-map-keys: [name]
                      items:
                        type: object
                        required: [name, thumbprint, secrets]
                        properties:
                          name:
                            type: string
                            description: >-
                              A display name for the holder of the public key.
                            maxLength: 63
                            pattern: '^[a-z0-9]([a-z0-9-]*[a-z0-9])?$'
                          thumbprint:
                            type: string
                            description: >-
                              The id of the public key, as "letterlock key show" prints it.
                            pattern: '^[A-Za-z0-9_-]{42}[AEIMQUYcgkosw048]$'
                          secrets:
                            type: array
                            description: >-
                              The names of the secrets that this identity may write, or "*" for all.
                            minItems: 1
                            maxItems: 64
                            x-kubernetes-list-type: set
                            items: { type: string, maxLength: 63, pattern: '^([*]|[a-z0-9]([a-z0-9-]*[a-z0-9])?)$' }
                          notAfter:
                            {
                              type: string,
                              description: 'The time after which this identity may no longer write the secrets.',
                              format: date-time,
                            }
                delivery:
                  type: object
                  description: >-
                    How pods receive the secrets. A pod's annotations override these settings, but cannot give more
                    containers access to the files.
                  properties:
                    mountPath:
                      type: string
                      description: >-
                        The folder in the application's containers in which the secret files are mounted. Changing this
                        field affects only new pods. If a pod has several bindings, the files of all the bindings share
                        one volume, which is mounted at each binding's mountPath.
                      maxLength: 255
                      pattern: '^(/([-_a-zA-Z0-9]|[.][-_a-zA-Z0-9]|[.][.][-._a-zA-Z0-9])[-._a-zA-Z0-9]*){1,16}$'
                      default: /run/letterlock
                      x-kubernetes-validations:
                        - rule: >-
                            !['/dev', '/proc', '/sys', '/run/secrets', '/var/run/secrets'].exists(f,
                            self == f || self.startsWith(f + '/'))
                          message: expected a path outside /dev, /proc, /sys, /run/secrets and /var/run/secrets
                    containers:
                      type: array
                      description: >-
                        The names of the containers that may read the secret files. Changing this field affects only new
                        pods. If the list is empty, all containers may read the files, except init containers and the
                        Istio and Linkerd proxies. If a pod's bindings list different containers, the pod is rejected
                        unless a pod annotation lists the containers.
                      maxItems: 64
                      x-kubernetes-list-type: set
                      items: { type: string, maxLength: 63, pattern: '^[a-z0-9]([a-z0-9-]*[a-z0-9])?$' }
                    onMissing:
                      type: string
                      description: >-
                        What a pod does when a secret is missing: wait, fail immediately, or start without it. A Job's
                        pod can fail immediately only if the agent runs as an init container (init mode) and not as a
                        sidecar.
                      enum: [Wait, Fail, Start]
                      default: Wait
                    waitTimeout:
                      type: string
                      description: >-
                        How long an agent that runs as an init container (init mode) waits for the secrets before it
                        fails. An agent that runs as a sidecar continues to wait. Time during which the service is
                        unavailable does not count.
                      maxLength: 32
                      default: 4m
                      pattern: '^([0-9]{1,4}h)?([0-9]{1,4}m)?([0-9]{1,4}s)?$'
                      x-kubernetes-validations:
                        - rule: "self != '' && duration(self) >= duration('1s') && duration(self) <= duration('1h')"
                          message: expected 1s to 1h
                    onUpdate:
                      type: object
                      description: >-
                        How the agent notifies or restarts the application after a secret is updated.
                      required: [action]
                      x-kubernetes-validations:
                        - rule: "(self.action == 'HTTP') == has(self.port)"
                          message: 'port: is required when action is HTTP, and not allowed otherwise'
                        - rule: "!has(self.path) || self.action == 'HTTP'"
                          message: 'path: is allowed only when action is HTTP'
                      properties:
                        action:
                          type: string
                          description: >-
                            The action after a secret is updated. `HTTP` sends a POST request to localhost, and retries
                            unless the response is 2xx. `Restart` applies only if the secret's content has changed. It
                            either restarts the pod's containers in place or evicts the pod. The pods of a workload
                            restart one at a time.
                          enum: [None, HTTP, Restart]
                        port:
                          {
                            type: integer,
                            description: The application's port for the HTTP action.,
                            minimum: 1,
                            maximum: 65535,
                          }
                        path:
                          type: string
                          description: The URL path for the HTTP action. Defaults to /.
                          maxLength: 256
                          pattern: '^/[A-Za-z0-9._~/-]{0,255}$'
                deletionPolicy:
                  type: string
                  description: Whether the secrets are retained or purged when the binding is deleted.
                  enum: [Retain, Purge]
                  default: Retain
                retainFor:
                  type: string
                  description: How long the secrets of a deleted binding are retained. Defaults to 168h.
                  maxLength: 32
                  pattern: '^([0-9]{1,6}h)?([0-9]{1,6}m)?([0-9]{1,6}s)?$'
                  x-kubernetes-validations:
                    - rule: "self != '' && duration(self) >= duration('1m') && duration(self) <= duration('8760h')"
                      message: expected 1m to 8760h
                readyWhen:
                  type: string
                  description: >-
                    The status condition that must be true for the binding to be Ready. `Accepted` means that the
                    secrets can be written, `Populated` that they have all been written, and `Delivered` that every
                    selected pod has them.
                  enum: [Accepted, Populated, Delivered]
                  default: Accepted
            status:
              type: object
              properties:
                observedGeneration: { type: integer, format: int64 }
                publicKey:
                  type: object
                  description: >-
                    The public key that writers encrypt to. The key in this field is not signed, so compare it with the
                    signed key that the service's API returns for the binding. This field can lag behind the API when
                    the key changes.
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
                published:
                  type: array
                  description: The Secrets that the publisher maintains for this binding. Only the publisher writes this field.
                  # While a Secret is being renamed, it is listed under both names.
                  maxItems: 128
                  x-kubernetes-list-type: atomic
                  items:
                    type: object
                    required: [name, secret, reason, message, observedGeneration]
                    properties:
                      name: { type: string, maxLength: 253 }
                      secret: { type: string, maxLength: 63 }
                      uid: { type: string, maxLength: 36 }
                      version: { type: integer, format: int64 }
                      reason: { type: string, maxLength: 63 }
                      message: { type: string, maxLength: 2048 }
                      observedGeneration: { type: integer, format: int64 }
                recipientCount: { type: integer, format: int32 }
                openedCount:
                  type: integer
                  format: int32
                  description: >-
                    The number of pods (SecretRecipients) that have opened the latest version of every secret.
                lastWrittenAt: { type: string, format: date-time }
                lastWrittenBy: { type: string, maxLength: 512 }
