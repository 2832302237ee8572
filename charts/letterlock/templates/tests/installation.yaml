{{- $labels := include "letterlock.labels" . }}
# The pod for "helm test", which checks the admission policies. Its permissions are harmless while those policies work,
# and are deleted after the test. Older versions of Helm 3 leave them after a failure, until a test succeeds.
apiVersion: v1
kind: ServiceAccount
metadata:
  name: letterlock-test
  namespace: {{ .Release.Namespace }}
  labels:
    {{- $labels | nindent 4 }}
  annotations:
    helm.sh/hook: test
    helm.sh/hook-weight: '-2'
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: letterlock-test
  namespace: {{ .Release.Namespace }}
  labels:
    {{- $labels | nindent 4 }}
  annotations:
    helm.sh/hook: test
    helm.sh/hook-weight: '-2'
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
rules:
  - apiGroups: ['']
    resources: [serviceaccounts/token]
    resourceNames: [letterlock-test, letterlock-test-editor, {{ .Values.serviceAccount.name }}]
    verbs: [create]
  - apiGroups: ['']
    resources: [pods, configmaps, secrets]
    verbs: [create]
  - apiGroups: [letterlock.dev]
    resources: [secretbindings]
    verbs: [create]
  - apiGroups: ['']
    resources: [pods/exec]
    resourceNames: [letterlock-server-test]
    verbs: [create]
  - apiGroups: ['']
    resources: [pods]
    resourceNames: [letterlock-test]
    verbs: [delete, patch]
  - apiGroups: ['']
    resources: [pods/ephemeralcontainers]
    resourceNames: [letterlock-server-0]
    verbs: [patch]
  {{- if .Values.policies.enabled }}
  - apiGroups: [apps]
    resources: [statefulsets]
    resourceNames: [letterlock-server]
    verbs: [patch]
  {{- end }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: letterlock-test
  namespace: {{ .Release.Namespace }}
  labels:
    {{- $labels | nindent 4 }}
  annotations:
    helm.sh/hook: test
    helm.sh/hook-weight: '-1'
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: letterlock-test
subjects:
  - kind: ServiceAccount
    name: letterlock-test
    namespace: {{ .Release.Namespace }}
---
# The test acts as this ServiceAccount to check letterlock-share, which rejects only users who may not create pods.
apiVersion: v1
kind: ServiceAccount
metadata:
  name: letterlock-test-editor
  namespace: {{ .Release.Namespace }}
  labels:
    {{- $labels | nindent 4 }}
  annotations:
    helm.sh/hook: test
    helm.sh/hook-weight: '-2'
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
automountServiceAccountToken: false
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: letterlock-test-editor
  namespace: {{ .Release.Namespace }}
  labels:
    {{- $labels | nindent 4 }}
  annotations:
    helm.sh/hook: test
    helm.sh/hook-weight: '-2'
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
rules:
  - apiGroups: [letterlock.dev]
    resources: [secretbindings]
    verbs: [create]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: letterlock-test-editor
  namespace: {{ .Release.Namespace }}
  labels:
    {{- $labels | nindent 4 }}
  annotations:
    helm.sh/hook: test
    helm.sh/hook-weight: '-1'
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: letterlock-test-editor
subjects:
  - kind: ServiceAccount
    name: letterlock-test-editor
    namespace: {{ .Release.Namespace }}
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: letterlock-test
  namespace: {{ .Release.Namespace }}
  labels:
    {{- $labels | nindent 4 }}
  annotations:
    helm.sh/hook: test
    helm.sh/hook-weight: '-1'
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
data:
  test.mjs: |
    {{- .Files.Get "files/test.mjs" | nindent 4 }}
---
apiVersion: v1
kind: Pod
metadata:
  name: letterlock-test
  namespace: {{ .Release.Namespace }}
  labels:
    {{- $labels | nindent 4 }}
    app.kubernetes.io/component: test
  annotations:
    {{- with include "letterlock.constraints" . | trim }}
    {{- . | nindent 4 }}
    {{- end }}
    helm.sh/hook: test
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
spec:
  restartPolicy: Never
  serviceAccountName: letterlock-test
  enableServiceLinks: false
  securityContext:
    {{- include "letterlock.podSecurity" . | nindent 4 }}
  {{- with include "letterlock.pullSecrets" . | fromYamlArray }}
  imagePullSecrets:
    {{- toYaml . | nindent 4 }}
  {{- end }}
  {{- with include "letterlock.jobPlacement" . | trim }}
  {{- . | nindent 2 }}
  {{- end }}
  containers:
    - name: test
      image: {{ include "letterlock.image" (list . .Values.image) }}
      imagePullPolicy: {{ .Values.image.pullPolicy }}
      command: [/nodejs/bin/node, /test/test.mjs]
      env:
        - {name: TEST_GUARDS, value: {{ .Values.policies.enabled | quote }}}
        - {name: TEST_TRUST_DOMAIN, value: {{ .Values.ca.trustDomain | quote }}}
        - {name: TEST_WEBHOOK, value: "{{ include "letterlock.webhookService" . }}.{{ .Release.Namespace }}.svc"}
        - {name: TEST_SERVER_ACCOUNT, value: {{ .Values.serviceAccount.name | quote }}}
      resources:
        requests: {cpu: 10m, memory: 64Mi}
        limits: {memory: 128Mi}
      securityContext:
        {{- include "letterlock.containerSecurity" . | nindent 8 }}
      volumeMounts:
        - name: test
          mountPath: /test
          readOnly: true
  volumes:
    - name: test
      configMap:
        name: letterlock-test
