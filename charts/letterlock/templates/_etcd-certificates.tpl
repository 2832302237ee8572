{{/*
Renders the Job that creates the bundled etcd's certificates and first permit, and its RBAC objects. No key passes
through Helm, and Helm does not manage the Secrets, so it cannot empty them. Takes a dict with root, hosts and, to run
as a Helm hook, hook.
*/}}
{{- define "letterlock.etcdCertificates" -}}
{{- $root := .root }}
{{- $ns := $root.Release.Namespace }}
{{- $name := ternary "letterlock-etcd-upgrade" "letterlock-etcd-certificates" (hasKey . "hook") }}
{{- $secrets := list (include "letterlock.etcdClientSecret" $root) (include "letterlock.etcdMemberSecret" $root) }}
{{- $metadata := dict "name" $name "namespace" $ns "labels" (include "letterlock.labels" $root | fromYaml) }}
{{- with .hook }}
{{- $_ := set $metadata "annotations" (dict "helm.sh/hook" . "helm.sh/hook-weight" "-1" "helm.sh/hook-delete-policy" "before-hook-creation,hook-succeeded") }}
{{- end }}
apiVersion: v1
kind: ServiceAccount
metadata:
  {{- toYaml $metadata | nindent 2 }}
automountServiceAccountToken: false
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  {{- toYaml $metadata | nindent 2 }}
rules:
  - apiGroups: ['']
    resources: [secrets]
    resourceNames: {{ concat $secrets (list "letterlock-etcd-client" "letterlock-etcd-member") | toJson }}
    verbs: [get]
  - apiGroups: ['']
    resources: [secrets]
    resourceNames: {{ $secrets | toJson }}
    verbs: [patch]
  - apiGroups: ['']
    resources: [configmaps, secrets]
    verbs: [create]
  - apiGroups: ['']
    resources: [persistentvolumeclaims]
    verbs: [get]
  - apiGroups: [apps]
    resources: [statefulsets]
    resourceNames: [{{ include "letterlock.etcd" $root }}]
    verbs: [get]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  {{- toYaml $metadata | nindent 2 }}
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: {{ $name }}
subjects:
  - kind: ServiceAccount
    name: {{ $name }}
    namespace: {{ $ns }}
---
{{- $template := include "letterlock.etcdCertificatesPod" (dict "root" $root "account" $name "hosts" .hosts) }}
{{- /* A Job's pod template is immutable, so a changed template needs a Job with a new name. */}}
{{- $hash := sha256sum $template | trunc 8 }}
apiVersion: batch/v1
kind: Job
metadata:
  {{- toYaml (merge (dict "name" (printf "%s-%s" $name $hash) "labels" (dict "app.kubernetes.io/component" "etcd-certificates")) (omit $metadata "annotations")) | nindent 2 }}
  {{- with .hook }}
  annotations:
    helm.sh/hook: {{ . }}
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
  {{- end }}
spec:
  backoffLimit: 20
  # Without a manual selector, the API server adds labels to the template and then rejects a replacement of the Job.
  manualSelector: true
  selector:
    matchLabels:
      letterlock.dev/job: {{ $name }}-{{ $hash }}
  template:
    metadata:
      labels:
        {{- include "letterlock.selector" (list $root "etcd-certificates") | nindent 8 }}
        letterlock.dev/job: {{ $name }}-{{ $hash }}
      {{- with include "letterlock.constraints" $root | trim }}
      annotations:
        {{- . | nindent 8 }}
      {{- end }}
    spec:
      {{- $template | nindent 6 }}
{{- end }}

{{- define "letterlock.etcdCertificatesPod" -}}
{{- $root := .root -}}
restartPolicy: OnFailure
serviceAccountName: {{ .account }}
automountServiceAccountToken: true
enableServiceLinks: false
securityContext:
  {{- include "letterlock.podSecurity" $root | nindent 2 }}
{{- with include "letterlock.pullSecrets" $root | fromYamlArray }}
imagePullSecrets:
  {{- toYaml . | nindent 2 }}
{{- end }}
{{- with include "letterlock.jobPlacement" $root | trim }}
{{ . }}
{{- end }}
containers:
  - name: certificates
    image: {{ include "letterlock.image" (list $root $root.Values.image) }}
    imagePullPolicy: {{ $root.Values.image.pullPolicy }}
    command: [/nodejs/bin/node, /app/lib/etcd-certificates.js]
    args:
      - --member={{ include "letterlock.etcdMemberSecret" $root }}
      - --client={{ include "letterlock.etcdClientSecret" $root }}
      {{- concat (list "localhost") .hosts | toYaml | nindent 6 }}
    resources:
      requests: {cpu: 10m, memory: 64Mi}
      limits: {memory: 128Mi}
    securityContext:
      {{- include "letterlock.containerSecurity" $root | nindent 6 }}
{{- end }}
