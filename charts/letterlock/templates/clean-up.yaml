{{- if .Values.cleanUp.enabled }}
{{- $ns := .Release.Namespace }}
{{- $labels := include "letterlock.labels" . }}
{{- $policy := "before-hook-creation,hook-succeeded" }}
{{- $secrets := list (include "letterlock.webhookSecret" .) }}
{{- if and (eq .Values.mode "durable") (eq .Values.etcd.mode "bundled") }}
{{- $secrets = concat $secrets (list (include "letterlock.etcdClientSecret" .) (include "letterlock.etcdMemberSecret" .)) }}
{{- end }}
# After "helm uninstall", this Job deletes the objects that the service created, and removes its finalizers. Helm
# deletes the Job's permissions once it has succeeded.
apiVersion: v1
kind: ServiceAccount
metadata:
  name: letterlock-clean-up
  namespace: {{ $ns }}
  labels:
    {{- $labels | nindent 4 }}
  annotations:
    helm.sh/hook: post-delete
    helm.sh/hook-weight: '-2'
    helm.sh/hook-delete-policy: {{ $policy }}
automountServiceAccountToken: false
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: letterlock-clean-up
  labels:
    {{- $labels | nindent 4 }}
  annotations:
    helm.sh/hook: post-delete
    helm.sh/hook-weight: '-2'
    helm.sh/hook-delete-policy: {{ $policy }}
rules:
  - apiGroups: ['']
    resources: [configmaps]
    resourceNames: [letterlock-trust, letterlock-retained]
    verbs: [delete, list]
  - apiGroups: [letterlock.dev]
    resources: [secretrecipients]
    verbs: [delete, list]
  - apiGroups: [letterlock.dev]
    resources: [secretbindings]
    verbs: [list, patch]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: letterlock-clean-up
  labels:
    {{- $labels | nindent 4 }}
  annotations:
    helm.sh/hook: post-delete
    helm.sh/hook-weight: '-1'
    helm.sh/hook-delete-policy: {{ $policy }}
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: letterlock-clean-up
subjects:
  - kind: ServiceAccount
    name: letterlock-clean-up
    namespace: {{ $ns }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: letterlock-clean-up
  namespace: {{ $ns }}
  labels:
    {{- $labels | nindent 4 }}
  annotations:
    helm.sh/hook: post-delete
    helm.sh/hook-weight: '-2'
    helm.sh/hook-delete-policy: {{ $policy }}
rules:
  - apiGroups: ['']
    resources: [secrets]
    resourceNames: {{ $secrets | toJson }}
    verbs: [delete]
  - apiGroups: ['']
    resources: [configmaps]
    resourceNames: [letterlock-etcd-permit]
    verbs: [delete]
  - apiGroups: [coordination.k8s.io]
    resources: [leases]
    resourceNames: [letterlock-controller]
    verbs: [delete]
  - apiGroups: [apps]
    resources: [statefulsets]
    resourceNames: [{{ include "letterlock.server" . }}]
    verbs: [get]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: letterlock-clean-up
  namespace: {{ $ns }}
  labels:
    {{- $labels | nindent 4 }}
  annotations:
    helm.sh/hook: post-delete
    helm.sh/hook-weight: '-1'
    helm.sh/hook-delete-policy: {{ $policy }}
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: letterlock-clean-up
subjects:
  - kind: ServiceAccount
    name: letterlock-clean-up
    namespace: {{ $ns }}
---
apiVersion: batch/v1
kind: Job
metadata:
  name: letterlock-clean-up
  namespace: {{ $ns }}
  labels:
    {{- $labels | nindent 4 }}
  annotations:
    helm.sh/hook: post-delete
    helm.sh/hook-delete-policy: {{ $policy }}
spec:
  backoffLimit: 2
  activeDeadlineSeconds: 240
  template:
    metadata:
      labels:
        {{- include "letterlock.selector" (list . "clean-up") | nindent 8 }}
      {{- with include "letterlock.constraints" . | trim }}
      annotations:
        {{- . | nindent 8 }}
      {{- end }}
    spec:
      restartPolicy: Never
      serviceAccountName: letterlock-clean-up
      automountServiceAccountToken: true
      enableServiceLinks: false
      securityContext:
        {{- include "letterlock.podSecurity" . | nindent 8 }}
      {{- with include "letterlock.pullSecrets" . | fromYamlArray }}
      imagePullSecrets:
        {{- toYaml . | nindent 8 }}
      {{- end }}
      {{- with include "letterlock.jobPlacement" . | trim }}
      {{- . | nindent 6 }}
      {{- end }}
      containers:
        - name: clean-up
          image: {{ include "letterlock.image" (list . .Values.image) }}
          imagePullPolicy: {{ .Values.image.pullPolicy }}
          command: [/nodejs/bin/node, /app/lib/clean-up.js]
          args: {{ concat (list (include "letterlock.server" .) (first $secrets) "letterlock-controller") (rest $secrets) | toJson }}
          resources:
            requests: {cpu: 10m, memory: 64Mi}
            limits: {memory: 128Mi}
          securityContext:
            {{- include "letterlock.containerSecurity" . | nindent 12 }}
{{- end }}
