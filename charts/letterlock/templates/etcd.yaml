{{- if and (eq .Values.mode "durable") (eq .Values.etcd.mode "bundled") }}
{{- $name := include "letterlock.etcd" . }}
{{- $ns := .Release.Namespace }}
{{- $labels := include "letterlock.labels" . }}
{{- $members := list }}
{{- range $index := until (int .Values.etcd.replicas) }}
{{- $members = append $members (printf "%s-%d.%s.%s.svc" $name $index $name $ns) }}
{{- end }}
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}
  namespace: {{ $ns }}
  labels:
    {{- $labels | nindent 4 }}
spec:
  clusterIP: None
  # Members must be able to find each other before they are ready.
  publishNotReadyAddresses: true
  selector:
    {{- include "letterlock.selector" (list . "etcd") | nindent 4 }}
  ports:
    - {name: client, port: 2379, targetPort: client}
    - {name: peer, port: 2380, targetPort: peer}
    - {name: metrics, port: 2381, targetPort: metrics}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ $name }}
  namespace: {{ $ns }}
  labels:
    {{- $labels | nindent 4 }}
spec:
  replicas: {{ .Values.etcd.replicas }}
  serviceName: {{ $name }}
  podManagementPolicy: Parallel
  revisionHistoryLimit: 3
  selector:
    matchLabels:
      {{- include "letterlock.selector" (list . "etcd") | nindent 6 }}
  template:
    metadata:
      labels:
        {{- include "letterlock.selector" (list . "etcd") | nindent 8 }}
      {{- with include "letterlock.constraints" . | trim }}
      annotations:
        {{- . | nindent 8 }}
      {{- end }}
    spec:
      automountServiceAccountToken: false
      enableServiceLinks: false
      securityContext:
        {{- include "letterlock.podSecurity" . | nindent 8 }}
      {{- with include "letterlock.pullSecrets" . | fromYamlArray }}
      imagePullSecrets:
        {{- toYaml . | nindent 8 }}
      {{- end }}
      {{- with include "letterlock.placement" .Values.etcd | trim }}
      {{- . | nindent 6 }}
      {{- end }}
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: kubernetes.io/hostname
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels:
              {{- include "letterlock.selector" (list . "etcd") | nindent 14 }}
      containers:
        - name: etcd
          image: {{ include "letterlock.etcdImage" . }}
          imagePullPolicy: {{ .Values.etcd.image.pullPolicy }}
          command:
            - etcd
            - --name=$(POD_NAME)
            - --data-dir=/var/lib/etcd/data
            - --listen-client-urls=https://0.0.0.0:2379
            - --advertise-client-urls=https://$(POD_NAME).{{ $name }}.{{ $ns }}.svc:2379
            - --listen-peer-urls=https://0.0.0.0:2380
            - --initial-advertise-peer-urls=https://$(POD_NAME).{{ $name }}.{{ $ns }}.svc:2380
            - --listen-metrics-urls=http://0.0.0.0:2381
            # Only a member with an empty volume reads this list. Without a permit, the variable is not expanded, and
            # such a member exits.
            - --initial-cluster=$(PERMITTED_MEMBERS)
            - --client-cert-auth
            - --trusted-ca-file=/etc/etcd/tls/ca.crt
            - --cert-file=/etc/etcd/tls/tls.crt
            - --key-file=/etc/etcd/tls/tls.key
            - --peer-client-cert-auth
            - --peer-trusted-ca-file=/etc/etcd/tls/peer-ca.crt
            - --peer-cert-file=/etc/etcd/tls/tls.crt
            - --peer-key-file=/etc/etcd/tls/tls.key
            - --tls-min-version=TLS1.3
            # The gateway is unused, and it would call etcd with the member's own certificate.
            - --enable-grpc-gateway=false
            - --quota-backend-bytes={{ int64 .Values.etcd.quotaBytes }}
          env:
            - name: POD_NAME
              valueFrom: {fieldRef: {fieldPath: metadata.name}}
            # The Job and the servers write the permit. Helm does not manage it, so no upgrade can open it.
            {{- range $variable, $key := dict "PERMITTED_MEMBERS" "members" "ETCD_INITIAL_CLUSTER_STATE" "state" "ETCD_INITIAL_CLUSTER_TOKEN" "token" "ETCD_FORCE_NEW_CLUSTER" "forceNewCluster" }}
            - name: {{ $variable }}
              valueFrom: {configMapKeyRef: {name: letterlock-etcd-permit, key: {{ $key }}, optional: true}}
            {{- end }}
          # Copies etcd's last error into the pod's status, where the servers see that a volume is empty.
          terminationMessagePolicy: FallbackToLogsOnError
          ports:
            - {name: client, containerPort: 2379}
            - {name: peer, containerPort: 2380}
            - {name: metrics, containerPort: 2381}
          livenessProbe:
            # Skip the read check: reads block during a defragmentation, which can take minutes, and a restart would
            # only repeat it.
            httpGet: {path: '/livez?exclude=serializable_read', port: metrics}
            periodSeconds: 10
            timeoutSeconds: 10
            failureThreshold: 6
            initialDelaySeconds: 10
          readinessProbe:
            httpGet: {path: /readyz, port: metrics}
            periodSeconds: 5
            timeoutSeconds: 5
          resources:
            {{- toYaml .Values.etcd.resources | nindent 12 }}
          securityContext:
            {{- include "letterlock.containerSecurity" . | nindent 12 }}
          volumeMounts:
            - {name: data, mountPath: /var/lib/etcd}
            - {name: tls, mountPath: /etc/etcd/tls, readOnly: true}
      volumes:
        - name: tls
          secret:
            secretName: {{ include "letterlock.etcdMemberSecret" . }}
            defaultMode: 0440
            # Listing the keys makes the pod wait until the Job has created all of them.
            items:
              - {key: ca.crt, path: ca.crt}
              - {key: peer-ca.crt, path: peer-ca.crt}
              - {key: tls.crt, path: tls.crt}
              - {key: tls.key, path: tls.key}
  volumeClaimTemplates:
    # The API server adds apiVersion and kind. Without them here, Argo CD would report a difference.
    - apiVersion: v1
      kind: PersistentVolumeClaim
      metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        {{- with .Values.etcd.storage.className }}
        storageClassName: {{ . }}
        {{- end }}
        resources:
          requests:
            storage: {{ .Values.etcd.storage.size }}
---
# Earlier charts stored the certificates in these two Secrets, and the Job copies them from there. They stay in the
# chart so that Helm does not delete them.
apiVersion: v1
kind: Secret
metadata:
  name: letterlock-etcd-member
  namespace: {{ $ns }}
  labels:
    {{- $labels | nindent 4 }}
type: Opaque
---
apiVersion: v1
kind: Secret
metadata:
  name: letterlock-etcd-client
  namespace: {{ $ns }}
  labels:
    {{- $labels | nindent 4 }}
type: Opaque
---
{{ include "letterlock.etcdCertificates" (dict "root" . "hosts" $members) }}
{{- /*
When upgrading from such a chart, copy the certificates in a pre-upgrade hook, because "helm upgrade --force-replace"
empties the Secrets that Helm manages. Without cluster access, as in Argo CD, lookup finds nothing.
*/}}
{{- $former := lookup "v1" "Secret" $ns "letterlock-etcd-member" | default dict }}
{{- if and $former.data (not (lookup "v1" "Secret" $ns (include "letterlock.etcdMemberSecret" .))) }}
---
{{ include "letterlock.etcdCertificates" (dict "root" . "hosts" $members "hook" "pre-upgrade") }}
{{- end }}
{{- end }}
