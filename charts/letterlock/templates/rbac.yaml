{{- $subject := dict "kind" "ServiceAccount" "name" .Values.serviceAccount.name "namespace" .Release.Namespace }}
{{- $labels := include "letterlock.labels" . }}
# docs/reference/kubernetes-rights.md explains each permission. A test checks that the two match.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: letterlock-server
  labels:
    {{- $labels | nindent 4 }}
rules:
  - apiGroups: [authentication.k8s.io]
    resources: [tokenreviews]
    verbs: [create]
  - apiGroups: ['']
    resources: [pods]
    verbs: [get, list, watch]
  - apiGroups: ['']
    resources: [namespaces]
    verbs: [list, watch]
  - apiGroups: ['']
    resources: [nodes]
    verbs: [list]
  {{- if eq (.Values.restarts.inPlace | default "auto") "auto" }}
  - apiGroups: ['']
    resources: [configmaps]
    resourceNames: [cluster-autoscaler-status]
    verbs: [get]
  {{- end }}
  {{- if .Values.restarts.evict }}
  - apiGroups: ['']
    resources: [pods/eviction]
    verbs: [create]
  {{- end }}
  {{- /* Only the policy letterlock-server-deletes limits this permission to stuck pods, so never grant it alone. */}}
  {{- if and .Values.policies.enabled (ne (toString .Values.restarts.recreateStuckPods) "false") }}
  - apiGroups: ['']
    resources: [pods]
    verbs: [delete]
  {{- end }}
  - apiGroups: ['']
    resources: [events]
    verbs: [create]
  - apiGroups: ['']
    resources: [configmaps]
    resourceNames: [letterlock-trust]
    verbs: [create, patch]
  - apiGroups: ['']
    resources: [configmaps]
    resourceNames: [letterlock-retained]
    verbs: [create, delete, list, patch, watch]
  - apiGroups: [letterlock.dev]
    resources: [secretbindings]
    verbs: [list, patch, watch]
  - apiGroups: [letterlock.dev]
    resources: [secretrecipients]
    verbs: [create, delete, list, patch, watch]
  - apiGroups: [letterlock.dev]
    resources: [secretenvelopes]
    verbs: [get, list, watch]
  - apiGroups: [letterlock.dev]
    resources: [secretbindings/status, secretenvelopes/status, secretrecipients/status]
    verbs: [patch]
  {{- if not .Values.webhook.certificateSecret }}
  - apiGroups: [admissionregistration.k8s.io]
    resources: [mutatingwebhookconfigurations]
    resourceNames: [{{ include "letterlock.webhookConfiguration" . }}]
    verbs: [get]
  {{- end }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: letterlock-server
  labels:
    {{- $labels | nindent 4 }}
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: letterlock-server
subjects:
  - {{ $subject | toYaml | nindent 4 | trim }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: letterlock-server
  namespace: {{ .Release.Namespace }}
  labels:
    {{- $labels | nindent 4 }}
rules:
  - apiGroups: ['']
    resources: [serviceaccounts/token]
    resourceNames: [{{ .Values.serviceAccount.name }}]
    verbs: [create]
  - apiGroups: ['']
    resources: [secrets]
    resourceNames: [{{ include "letterlock.webhookSecret" . }}]
    verbs: [get, update]
  - apiGroups: ['']
    resources: [secrets]
    verbs: [create]
  {{- if eq .Values.mode "durable" }}
  - apiGroups: ['']
    resources: [pods]
    resourceNames:
      {{- range $index := until (int (include "letterlock.replicas" .)) }}
      - letterlock-server-{{ $index }}
      {{- end }}
    verbs: [delete, patch]
  {{- /* Only the policy letterlock-server-rollout limits this permission to the partition, so never grant it alone. */}}
  {{- if .Values.policies.enabled }}
  - apiGroups: [apps]
    resources: [statefulsets]
    resourceNames: [letterlock-server]
    verbs: [get, patch]
  {{- end }}
  {{- if eq .Values.etcd.mode "bundled" }}
  - apiGroups: ['']
    resources: [configmaps]
    resourceNames: [letterlock-etcd-permit]
    verbs: [create, get, patch]
  {{- end }}
  {{- end }}
  - apiGroups: [coordination.k8s.io]
    resources: [leases]
    resourceNames: [letterlock-controller]
    verbs: [get, update]
  - apiGroups: [coordination.k8s.io]
    resources: [leases]
    verbs: [create]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: letterlock-server
  namespace: {{ .Release.Namespace }}
  labels:
    {{- $labels | nindent 4 }}
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: letterlock-server
subjects:
  - {{ $subject | toYaml | nindent 4 | trim }}
