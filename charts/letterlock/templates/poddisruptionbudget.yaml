{{- if and .Values.podDisruptionBudget.enabled (eq .Values.mode "durable") }}
{{- $root := . }}
{{- range $component := ternary (list "server" "etcd") (list "server") (eq .Values.etcd.mode "bundled") }}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: letterlock-{{ $component }}
  namespace: {{ $root.Release.Namespace }}
  labels:
    {{- include "letterlock.labels" $root | nindent 4 }}
spec:
  maxUnavailable: 1
  # A sealed replica is not ready, and must not hold up the drain of its node.
  unhealthyPodEvictionPolicy: {{ ternary "AlwaysAllow" "IfHealthyBudget" (eq $component "server") }}
  selector:
    matchLabels:
      {{- include "letterlock.selector" (list $root $component) | nindent 6 }}
    {{- if eq $component "server" }}
    matchExpressions:
      - {key: letterlock.dev/upgrade-paused, operator: DoesNotExist}
    {{- end }}
{{- end }}
---
# The servers move their pods to this budget while they pause an upgrade. The blocked pod would use up the other budget,
# and stop every drain. An evicted server returns with the old image, and a remaining one unseals it.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: letterlock-server-paused
  namespace: {{ .Release.Namespace }}
  labels:
    {{- include "letterlock.labels" . | nindent 4 }}
spec:
  minAvailable: {{ max 1 (sub (int (include "letterlock.replicas" .)) 2) }}
  unhealthyPodEvictionPolicy: AlwaysAllow
  selector:
    matchLabels:
      {{- include "letterlock.selector" (list . "server") | nindent 6 }}
    matchExpressions:
      - {key: letterlock.dev/upgrade-paused, operator: Exists}
{{- end }}
