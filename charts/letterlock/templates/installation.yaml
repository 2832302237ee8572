{{- $configuration := include "letterlock.configuration" . | fromYaml }}
{{- $published := pick $configuration "trustDomain" }}
{{- $_ := set $published "kubernetes" (pick $configuration.kubernetes "namespace" "agent") }}
{{- $labels := include "letterlock.labels" . }}
# The settings that a keeper pins. Namespace admins cannot read the server's own configuration, which can contain the
# addresses of audit sinks. The service cannot write this ConfigMap.
apiVersion: v1
kind: ConfigMap
metadata:
  name: letterlock-installation
  namespace: {{ .Release.Namespace }}
  labels:
    {{- $labels | nindent 4 }}
data:
  serverImage: {{ include "letterlock.image" (list . .Values.image) | quote }}
  openShift: {{ eq (include "letterlock.isOpenShift" .) "true" | toString | quote }}
  letterlock.yaml: |
    {{- toYaml $published | nindent 4 }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: letterlock-installation
  namespace: {{ .Release.Namespace }}
  labels:
    {{- $labels | nindent 4 }}
rules:
  - apiGroups: ['']
    resources: [configmaps]
    resourceNames: [letterlock-installation]
    verbs: [get]
{{- with dig "installerGroups" (list "system:authenticated") (.Values.keepers | default dict) }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: letterlock-installation
  namespace: {{ $.Release.Namespace }}
  labels:
    {{- $labels | nindent 4 }}
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: letterlock-installation
subjects:
  {{- range . }}
  - apiGroup: rbac.authorization.k8s.io
    kind: Group
    name: {{ . | quote }}
  {{- end }}
{{- end }}
