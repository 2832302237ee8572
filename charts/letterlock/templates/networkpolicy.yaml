{{- if .Values.networkPolicy.enabled }}
{{- $labels := include "letterlock.labels" . }}
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: {{ include "letterlock.server" . }}
  namespace: {{ .Release.Namespace }}
  labels:
    {{- $labels | nindent 4 }}
spec:
  podSelector:
    matchLabels:
      {{- include "letterlock.selector" (list . "server") | nindent 6 }}
  policyTypes:
    - Ingress
    {{- if .Values.networkPolicy.egress }}
    - Egress
    {{- end }}
  ingress:
    # These ports are open to any source: callers authenticate with keys, the chart cannot know the API server's
    # address, and clients may be outside the cluster. Ports are given by number, because some network plugins, such as
    # that of EKS, resolve port names against the calling pods.
    - ports:
        - {port: 8443, protocol: TCP}
        - {port: 9443, protocol: TCP}
        - {port: {{ include "letterlock.webhookPort" . }}, protocol: TCP}
    # Metrics are reachable only from inside the cluster.
    - from:
        - namespaceSelector: {}
      ports:
        - {port: 9090, protocol: TCP}
    {{- if (.Values.web).enabled }}
    - ports:
        - {port: 8080, protocol: TCP}
      {{- with .Values.web.from }}
      from:
        {{- toYaml . | nindent 8 }}
      {{- end }}
    {{- end }}
    {{- with .Values.networkPolicy.extraIngress }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
  {{- with .Values.networkPolicy.egress }}
  egress:
    {{- toYaml . | nindent 4 }}
  {{- end }}
{{- if not .Values.webhook.certificateSecret }}
---
# This pod serves nothing, so all ingress is denied.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: {{ include "letterlock.webhookCa" . }}
  namespace: {{ .Release.Namespace }}
  labels:
    {{- $labels | nindent 4 }}
spec:
  podSelector:
    matchLabels:
      {{- include "letterlock.selector" (list . "webhook-ca") | nindent 6 }}
  policyTypes: [Ingress]
{{- end }}
{{- if and (eq .Values.mode "durable") (eq .Values.etcd.mode "bundled") }}
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: {{ include "letterlock.etcd" . }}
  namespace: {{ .Release.Namespace }}
  labels:
    {{- $labels | nindent 4 }}
spec:
  podSelector:
    matchLabels:
      {{- include "letterlock.selector" (list . "etcd") | nindent 6 }}
  policyTypes: [Ingress, Egress]
  ingress:
    - from:
        - podSelector:
            matchLabels:
              {{- include "letterlock.selector" (list . "server") | nindent 14 }}
        {{- if (.Values.backup).enabled }}
        - podSelector:
            matchLabels:
              {{- include "letterlock.selector" (list . "backup") | nindent 14 }}
        {{- end }}
      ports:
        - {port: 2379, protocol: TCP}
    - from:
        - podSelector:
            matchLabels:
              {{- include "letterlock.selector" (list . "etcd") | nindent 14 }}
      ports:
        - {port: 2380, protocol: TCP}
    - from:
        - namespaceSelector: {}
      ports:
        - {port: 2381, protocol: TCP}
  egress:
    - to:
        - podSelector:
            matchLabels:
              {{- include "letterlock.selector" (list . "etcd") | nindent 14 }}
      ports:
        - {port: 2380, protocol: TCP}
    - ports:
        - {port: 53, protocol: UDP}
        - {port: 53, protocol: TCP}
{{- end }}
{{- end }}
