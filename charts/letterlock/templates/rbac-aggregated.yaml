{{- $root := . }}
{{- $editable := list "secretbindings" "secretenvelopes" }}
{{- $everything := list "secretbindings" "secretenvelopes" "secretrecipients" }}
{{- $change := list "create" "delete" "deletecollection" "patch" "update" }}
{{- /* These roles cannot write a status, because only the service may report what was stored and delivered. */}}
{{- $roles := list
  (dict "name" "view" "resources" $everything "verbs" (list "get" "list" "watch"))
  (dict "name" "edit" "resources" $editable "verbs" $change)
  (dict "name" "admin" "resources" (list "secretrecipients") "verbs" (list "delete" "deletecollection")) }}
{{- range $roles }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: letterlock-{{ .name }}
  labels:
    {{- include "letterlock.labels" $root | nindent 4 }}
    rbac.authorization.k8s.io/aggregate-to-{{ .name }}: 'true'
rules:
  - apiGroups: [letterlock.dev]
    resources:
      {{- toYaml .resources | nindent 6 }}
    verbs:
      {{- toYaml .verbs | nindent 6 }}
{{- end }}
