{{/* Renders the server's configuration file. See docs/reference/configuration.md. */}}
{{- define "letterlock.configuration" -}}
{{- $host := printf "letterlock.%s.svc" .Release.Namespace }}
trustDomain: {{ .Values.ca.trustDomain }}
{{- if eq .Values.mode "transient" }}
store:
  memory: {}
{{- else }}
store:
  etcd:
    endpoints:
      {{- include "letterlock.etcdEndpoints" . | trim | nindent 6 }}
    caFile: /etc/letterlock/etcd/ca.crt
    certFile: /etc/letterlock/etcd/tls.crt
    keyFile: /etc/letterlock/etcd/tls.key
    quotaBytes: {{ int64 .Values.etcd.quotaBytes }}
{{- end }}
listen:
  direct: 0.0.0.0:8443
  grpc: 0.0.0.0:9443
  webhook: 0.0.0.0:{{ include "letterlock.webhookPort" . }}
  health: 0.0.0.0:9090
publicOrigins:
  - https://{{ $host }}:8443
  - https://{{ $host }}.cluster.local:8443
  - https://localhost:8443
  {{- range $index := until (int (include "letterlock.replicas" .)) }}
  - https://letterlock-server-{{ $index }}.letterlock-server.{{ $.Release.Namespace }}.svc:8443
  {{- end }}
  {{- range .Values.publicOrigins }}
  - {{ . }}
  {{- end }}
{{- if gt (int .Values.threads) 1 }}
threads: {{ int .Values.threads }}
{{- end }}
{{- with .Values.maxAgents }}
maxAgents: {{ int . }}
{{- end }}
init:
  certificates:
    {{- range $index, $_ := .Values.init.certificates }}
    - /etc/letterlock/admins/{{ $index }}.crt
    {{- end }}
  threshold: {{ .Values.init.threshold }}
  {{- if .Values.init.acceptSingleHolder }}
  acceptSingleHolder: true
  {{- end }}
{{- with .Values.pinnedInstanceKey }}
pinnedInstanceKey: {{ . }}
{{- end }}
peerUnseal: {{ .Values.peerUnseal | quote }}
ca:
  leafTTL: {{ .Values.ca.leafTTL }}
  authorityTTL: {{ .Values.ca.authorityTTL }}
  {{- with .Values.ca.renewBefore }}
  renewBefore: {{ . }}
  {{- end }}
  overlap: {{ .Values.ca.overlap }}
attest:
  kubernetes:
    container: server
    {{- with include "letterlock.serverDigests" . | fromYamlArray }}
    images:
      {{- toYaml . | nindent 6 }}
    {{- end }}
{{- if eq .Values.mode "durable" }}
peers:
  {{- range $index := until (int (include "letterlock.replicas" .)) }}
  - letterlock-server-{{ $index }}.letterlock-server.{{ $.Release.Namespace }}.svc:9443
  {{- end }}
{{- end }}
kubernetes:
  access: in-cluster
  namespace: {{ .Release.Namespace }}
  checkSourceAddress: {{ .Values.agent.checkSourceAddress }}
  guards: {{ .Values.policies.enabled }}
  {{- if (.Values.publisher).enabled }}
  publisher:
    serviceAccount: {{ include "letterlock.publisher" . }}
    {{- with .Values.publisher.namespaces }}
    namespaces:
      {{- toYaml . | nindent 6 }}
    {{- end }}
  {{- end }}
  agent:
    image: {{ include "letterlock.image" (list . .Values.agent.image) }}
    {{- with concat (include "letterlock.imageDigests" .Values.agent.image | fromYamlArray) .Values.agent.formerDigests }}
    digests:
      {{- toYaml . | nindent 6 }}
    {{- end }}
    {{- with .Values.agent.formerImages }}
    formerImages:
      {{- toYaml . | nindent 6 }}
    {{- end }}
    imagePullPolicy: {{ .Values.agent.image.pullPolicy }}
    {{- with .Values.agent.imagePullSecrets }}
    imagePullSecrets:
      {{- range . }}
      - {{ .name | quote }}
      {{- end }}
    {{- end }}
    {{- with .Values.restarts.inPlace | default "auto" }}
    {{- if ne . "auto" }}
    restartInPlace: {{ . }}
    {{- end }}
    {{- end }}
    directOrigin: https://{{ $host }}:8443
    target: {{ $host }}:9443
    {{- if and (eq (include "letterlock.isOpenShift" .) "true") (eq (int .Values.agent.userId) 65532) }}
    assignedUser: true
    {{- else }}
    userId: {{ int .Values.agent.userId }}
    {{- end }}
    filesGroup: {{ int .Values.agent.filesGroup }}
    logLevel: {{ .Values.agent.logLevel }}
    {{- $requests := .Values.agent.resources.requests | default dict }}
    {{- $limits := .Values.agent.resources.limits | default dict }}
    requestCpu: {{ $requests.cpu | default "none" | quote }}
    requestMemory: {{ $requests.memory | default "none" | quote }}
    limitCpu: {{ $limits.cpu | default "none" | quote }}
    limitMemory: {{ $limits.memory | default "none" | quote }}
  webhook:
    configuration: {{ include "letterlock.webhookConfiguration" . }}
    service: {{ include "letterlock.webhookService" . }}
    secret: {{ include "letterlock.webhookSecret" . }}
    {{- if .Values.webhook.certificateSecret }}
    certFile: /etc/letterlock/webhook/tls.crt
    keyFile: /etc/letterlock/webhook/tls.key
    {{- else }}
    publishCa: true
    {{- end }}
audit:
  keepFor: {{ .Values.audit.keepFor }}
{{- with .Values.audit.sinks }}
  sinks:
    {{- toYaml . | nindent 4 }}
{{- end }}
{{- with .Values.audit.collector }}
{{- if or .caFile (ne .minimumTls "1.3") }}
  collector:
    {{- with .caFile }}
    caFile: {{ . }}
    {{- end }}
    minimumTls: {{ .minimumTls | quote }}
{{- end }}
{{- end }}
log:
  level: {{ .Values.logLevel }}
{{- end }}
