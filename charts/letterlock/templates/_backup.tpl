{{/* Renders the start of the spec of a pod that mounts the backup volume. The caller continues its only container. */}}
{{- define "letterlock.backupPod" -}}
restartPolicy: Never
automountServiceAccountToken: false
enableServiceLinks: false
securityContext:
  {{- include "letterlock.podSecurity" . | nindent 2 }}
{{- with include "letterlock.pullSecrets" . | fromYamlArray }}
imagePullSecrets:
  {{- toYaml . | nindent 2 }}
{{- end }}
{{- with include "letterlock.jobPlacement" . | trim }}
{{ . }}
{{- end }}
containers:
  - name: backup
    image: {{ include "letterlock.image" (list . .Values.image) }}
    imagePullPolicy: {{ .Values.image.pullPolicy }}
    resources:
      {{- .Values.backup.resources | default (dict "requests" (dict "cpu" "50m" "memory" "128Mi") "limits" (dict "memory" "512Mi")) | toYaml | nindent 6 }}
    securityContext:
      {{- include "letterlock.containerSecurity" . | nindent 6 }}
{{- end }}

{{/* The servers' key prefix in etcd, if extraArgs or extraEnv changes it. */}}
{{- define "letterlock.etcdPrefix" -}}
{{- $prefix := "" }}
{{- range .Values.extraEnv }}{{ if eq .name "LETTERLOCK_STORE_ETCD_PREFIX" }}{{ $prefix = .value }}{{ end }}{{ end }}
{{- with regexFind "--(store-)?etcd-prefix[= ][^ ]+" (join " " .Values.extraArgs) }}{{ $prefix = regexReplaceAll "^[^= ]+[= ]" . "" }}{{ end }}
{{- $prefix | default "" }}
{{- end }}

{{/* Lists the errors in the backup values, one per line. */}}
{{- define "letterlock.backupErrors" -}}
{{- $backup := .Values.backup | default dict }}
{{- if gt (include "letterlock.seconds" ($backup.maxAge | default "") | int64) 31536000 }}
backup.maxAge: got {{ $backup.maxAge }}, need at most 8760h
{{- end }}
{{- if contains "PRIVATE KEY" ($backup.certificate | default "") }}
backup.certificate: got a private key, need only its certificate; "letterlock key certificate" creates one
{{- else if and $backup.enabled (not (regexMatch "-----BEGIN (CERTIFICATE|PUBLIC KEY)-----" ($backup.certificate | default ""))) }}
backup.certificate: need the PEM certificate of the backup key; give it with --set-file backup.certificate=backup.crt
{{- end }}
{{- if and $backup.enabled (ne .Values.mode "durable") }}
backup.enabled: need mode durable, because a transient installation has no store to back up
{{- end }}
{{- end }}
