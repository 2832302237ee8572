{{- $labels := include "letterlock.labels" . }}
{{- /* The key is absent with --reuse-values from an older chart. Helm drops a null list, which must mean nobody. */}}
{{- $groups := list "system:authenticated" }}
{{- if hasKey .Values "kubectlAccess" }}
{{- $groups = (.Values.kubectlAccess | default dict).groups }}
{{- end }}
{{- $pods := list }}
{{- range $index := until (int (include "letterlock.replicas" .)) }}
{{- $pods = append $pods (printf "%s-%d" (include "letterlock.server" $) $index) }}
{{- end }}
# The CLI reads these annotations to find the service. They are on a cluster-scoped object, because a user cannot know
# the service's namespace, and because no tenant can create or change such an object.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: letterlock-connect
  labels:
    {{- $labels | nindent 4 }}
  annotations:
    letterlock.dev/namespace: {{ .Release.Namespace | quote }}
    letterlock.dev/replicas: {{ len $pods | quote }}
    letterlock.dev/mode: {{ .Values.mode | quote }}
    {{- with .Values.pinnedInstanceKey }}
    letterlock.dev/fingerprint: {{ . | quote }}
    {{- end }}
rules:
  - apiGroups: [rbac.authorization.k8s.io]
    resources: [clusterroles]
    resourceNames: [letterlock-connect]
    verbs: [get]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: letterlock-connect
  namespace: {{ .Release.Namespace }}
  labels:
    {{- $labels | nindent 4 }}
rules:
  - apiGroups: ['']
    resources: [configmaps]
    resourceNames: [letterlock-trust]
    verbs: [get]
  {{- /* An empty list of names would grant these permissions for every pod, including those of etcd. */}}
  {{- with $pods }}
  - apiGroups: ['']
    resources: [pods]
    resourceNames: [{{ join ", " . }}]
    verbs: [get]
  - apiGroups: ['']
    resources: [pods/portforward]
    resourceNames: [{{ join ", " . }}]
    verbs: [create, get]
  {{- end }}
{{- if $groups }}
{{- range $kind := list "ClusterRole" "Role" }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: {{ $kind }}Binding
metadata:
  name: letterlock-connect
  {{- if eq $kind "Role" }}
  namespace: {{ $.Release.Namespace }}
  {{- end }}
  labels:
    {{- $labels | nindent 4 }}
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: {{ $kind }}
  name: letterlock-connect
subjects:
  {{- range $groups }}
  - apiGroup: rbac.authorization.k8s.io
    kind: Group
    name: {{ . | quote }}
  {{- end }}
{{- end }}
{{- end }}
