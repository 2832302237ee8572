{{- if (.Values.web).enabled }}
{{- $web := .Values.web }}
{{- /* An upgrade with --reuse-values from an earlier release has none of the defaults. */}}
{{- $service := $web.service | default dict }}
{{- $ingress := $web.ingress | default dict }}
{{- $labels := include "letterlock.labels" . }}
# The Service for the page that opens links. It includes only unsealed replicas, and needs no session affinity.
apiVersion: v1
kind: Service
metadata:
  name: letterlock-web
  namespace: {{ .Release.Namespace }}
  labels:
    {{- $labels | nindent 4 }}
  {{- with $service.annotations }}
  annotations:
    {{- toYaml . | nindent 4 }}
  {{- end }}
spec:
  type: {{ $service.type | default "ClusterIP" }}
  selector:
    {{- include "letterlock.selector" (list . "server") | nindent 4 }}
  ports:
    - name: web
      port: {{ if $web.certificateSecret }}443{{ else }}80{{ end }}
      targetPort: web
      appProtocol: {{ if $web.certificateSecret }}https{{ else }}http{{ end }}
{{- if dig "enabled" true $ingress }}
{{- $host := regexReplaceAll "^https://|:[0-9]+$" ($web.origin | default "") "" }}
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata:
  name: letterlock-web
  namespace: {{ .Release.Namespace }}
  labels:
    {{- $labels | nindent 4 }}
  {{- with $ingress.annotations }}
  annotations:
    {{- toYaml . | nindent 4 }}
  {{- end }}
spec:
  {{- with $ingress.className }}
  ingressClassName: {{ . | quote }}
  {{- end }}
  tls:
    - hosts: [{{ $host | quote }}]
      {{- with $ingress.tlsSecret }}
      secretName: {{ . | quote }}
      {{- end }}
  rules:
    - host: {{ $host | quote }}
      http:
        paths:
          - path: /
            pathType: Prefix
            backend:
              service:
                name: letterlock-web
                port:
                  name: web
{{- end }}
{{- end }}
