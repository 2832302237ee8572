{{- $labels := include "letterlock.labels" . }}
{{- $selector := include "letterlock.selector" (list . "server") }}
# For clients and agents: replicas that are unsealed.
apiVersion: v1
kind: Service
metadata:
  name: letterlock
  namespace: {{ .Release.Namespace }}
  labels:
    {{- $labels | nindent 4 }}
  {{- with .Values.service.annotations }}
  annotations:
    {{- toYaml . | nindent 4 }}
  {{- end }}
spec:
  type: {{ .Values.service.type }}
  selector:
    {{- $selector | nindent 4 }}
  ports:
    - name: direct
      port: 8443
      targetPort: direct
    - name: grpc
      port: 9443
      targetPort: grpc
---
# For admins and for other replicas: each replica by name, the sealed ones too.
apiVersion: v1
kind: Service
metadata:
  name: {{ include "letterlock.server" . }}
  namespace: {{ .Release.Namespace }}
  labels:
    {{- $labels | nindent 4 }}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector:
    {{- $selector | nindent 4 }}
  ports:
    - name: direct
      port: 8443
      targetPort: direct
    - name: grpc
      port: 9443
      targetPort: grpc
---
# For the API server: injection needs no store, so a sealed replica answers too. Readiness is ignored here, so replicas join and leave by changing their label.
apiVersion: v1
kind: Service
metadata:
  name: {{ include "letterlock.webhookService" . }}
  namespace: {{ .Release.Namespace }}
  labels:
    {{- $labels | nindent 4 }}
spec:
  publishNotReadyAddresses: true
  selector:
    {{- $selector | nindent 4 }}
    letterlock.dev/mode: {{ .Values.mode }}
  ports:
    - name: webhook
      port: 443
      targetPort: webhook
---
# For Prometheus: each replica, the sealed ones too.
apiVersion: v1
kind: Service
metadata:
  name: letterlock-health
  namespace: {{ .Release.Namespace }}
  labels:
    {{- $labels | nindent 4 }}
    app.kubernetes.io/component: health
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector:
    {{- $selector | nindent 4 }}
  ports:
    - name: health
      port: 9090
      targetPort: health
