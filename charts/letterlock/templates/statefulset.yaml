{{- $server := include "letterlock.server" . }}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ $server }}
  namespace: {{ .Release.Namespace }}
  labels:
    {{- include "letterlock.labels" . | nindent 4 }}
    letterlock.dev/mode: {{ .Values.mode }}
spec:
  replicas: {{ include "letterlock.replicas" . }}
  serviceName: {{ $server }}
  # A sealed replica is not ready. The others must start anyway, so that admins can unseal them.
  podManagementPolicy: Parallel
  # Do not set updateStrategy: the servers set its partition to pause an upgrade, and a GitOps tool would undo that.
  revisionHistoryLimit: 3
  selector:
    matchLabels:
      {{- include "letterlock.selector" (list . "server") | nindent 6 }}
  template:
    metadata:
      labels:
        {{- include "letterlock.selector" (list . "server") | nindent 8 }}
        {{- /*
        With several replicas, each removes "-away" from its label once its webhook works, to join the webhook's
        Service.
        */}}
        letterlock.dev/mode: {{ .Values.mode }}{{ if gt (int (include "letterlock.replicas" .)) 1 }}-away{{ end }}
        {{- with .Values.podLabels }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
      annotations:
        letterlock.dev/configuration: {{ list (include "letterlock.configuration" .) .Values.init.certificates | toJson | sha256sum }}
        {{- /* "helm upgrade --reuse-values" from an older chart leaves the value `release` unset. */}}
        {{- with (.Values.release).images }}
        letterlock.dev/release: {{ trim . | quote }}
        {{- end }}
        {{- merge dict .Values.podAnnotations (include "letterlock.podAnnotations" . | fromYaml) | toYaml | nindent 8 }}
    spec:
      serviceAccountName: {{ .Values.serviceAccount.name }}
      # Only the server's container gets the token, through the projected volume below.
      automountServiceAccountToken: false
      # Service links would set LETTERLOCK_… variables, which the server reads as configuration.
      enableServiceLinks: false
      # After SIGTERM, a replica leaves the Services and serves for five more seconds, so it needs no preStop hook.
      terminationGracePeriodSeconds: 30
      securityContext:
        {{- include "letterlock.securityContext" (list . .Values.podSecurityContext) | nindent 8 }}
      {{- with include "letterlock.pullSecrets" . | fromYamlArray }}
      imagePullSecrets:
        {{- toYaml . | nindent 8 }}
      {{- end }}
      {{- with include "letterlock.placement" (dict "priorityClassName" .Values.priorityClassName "nodeSelector" .Values.nodeSelector "affinity" .Values.affinity "tolerations" (include "letterlock.serverTolerations" . | fromYamlArray)) | trim }}
      {{- . | nindent 6 }}
      {{- end }}
      topologySpreadConstraints:
        {{- if .Values.topologySpreadConstraints }}
        {{- toYaml .Values.topologySpreadConstraints | nindent 8 }}
        {{- else }}
        - maxSkew: 1
          topologyKey: kubernetes.io/hostname
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels:
              {{- include "letterlock.selector" (list . "server") | nindent 14 }}
        {{- end }}
      containers:
        - name: server
          image: {{ include "letterlock.image" (list . .Values.image) }}
          imagePullPolicy: {{ .Values.image.pullPolicy }}
          args:
            - server
            - --config=/etc/letterlock/configuration/letterlock.yaml
            {{- range .Values.extraArgs }}
            - {{ . | quote }}
            {{- end }}
          env:
            - name: LETTERLOCK_KUBERNETES_POD
              valueFrom:
                fieldRef:
                  fieldPath: metadata.name
            {{- /* Not in the configuration file: servers of earlier releases reject unknown keys there, but ignore unknown variables. */}}
            - name: LETTERLOCK_KUBERNETES_SHARING
              value: {{ .Values.policies.enabled | quote }}
            {{- with (.Values.release).images }}
            - name: LETTERLOCK_KUBERNETES_AGENT_RELEASE
              value: {{ trim . | quote }}
            {{- end }}
            {{- /*
            All revisions share the configuration file. These variables override it, so that an old replica that restarts
            during a paused upgrade continues with the old agent.
            */}}
            {{- if eq .Values.mode "durable" }}
            {{- $agent := (include "letterlock.configuration" . | fromYaml).kubernetes.agent }}
            - name: LETTERLOCK_KUBERNETES_AGENT_IMAGE
              value: {{ $agent.image | quote }}
            - name: LETTERLOCK_KUBERNETES_AGENT_DIGESTS
              value: {{ join "," $agent.digests | quote }}
            - name: LETTERLOCK_KUBERNETES_AGENT_FORMER_IMAGES
              value: {{ join "," $agent.formerImages | quote }}
            {{- end }}
            {{- $maxAge := (.Values.backup).maxAge | default "36h" }}
            {{- if ne $maxAge "36h" }}
            - name: LETTERLOCK_BACKUP_MAX_AGE
              value: {{ $maxAge | quote }}
            {{- end }}
            {{- if (.Values.web).enabled }}
            {{- $web := .Values.web }}
            - name: LETTERLOCK_LISTEN_WEB
              value: 0.0.0.0:8080
            - name: LETTERLOCK_WEB_ORIGIN
              value: {{ trimSuffix ":443" ($web.origin | default "") | quote }}
            - name: LETTERLOCK_WEB_PROXIES
              value: {{ ternary (ternary 1 0 (dig "ingress" "enabled" true $web)) $web.proxies (kindIs "invalid" $web.proxies) | int | quote }}
            - name: LETTERLOCK_WEB_REQUESTS_PER_MINUTE
              value: {{ int ($web.requestsPerMinute | default 600) | quote }}
            {{- with $web.pageUrl }}
            - name: LETTERLOCK_WEB_PAGE_URL
              value: {{ . | quote }}
            {{- end }}
            {{- if $web.certificateSecret }}
            - name: LETTERLOCK_WEB_CERT_FILE
              value: /etc/letterlock/web/tls.crt
            - name: LETTERLOCK_WEB_KEY_FILE
              value: /etc/letterlock/web/tls.key
            {{- end }}
            {{- end }}
            {{- with .Values.extraEnv }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
          ports:
            - name: direct
              containerPort: 8443
            - name: grpc
              containerPort: 9443
            - name: webhook
              containerPort: {{ include "letterlock.webhookPort" . }}
            - name: health
              containerPort: 9090
            {{- if (.Values.web).enabled }}
            - name: web
              containerPort: 8080
            {{- end }}
          {{- /*
          A restart erases the replica's keys, and a busy node slows down all its replicas at once. This probe must
          therefore kill only a process that hangs, and never one that starts or responds slowly.
          */}}
          livenessProbe:
            {{- mergeOverwrite (dict "httpGet" (dict "path" "/livez" "port" "health") "periodSeconds" 10 "timeoutSeconds" 10 "failureThreshold" 30) .Values.livenessProbe | toYaml | nindent 12 }}
          {{- /* `/readyz` waits up to one second for the store, which is all of a probe's default timeout. */}}
          readinessProbe:
            {{- mergeOverwrite (dict "httpGet" (dict "path" "/readyz" "port" "health") "periodSeconds" 2 "timeoutSeconds" 3) .Values.readinessProbe | toYaml | nindent 12 }}
          {{- with .Values.startupProbe }}
          startupProbe:
            {{- toYaml . | nindent 12 }}
          {{- end }}
          resources:
            {{- toYaml .Values.resources | nindent 12 }}
          securityContext:
            {{- toYaml .Values.containerSecurityContext | nindent 12 }}
          volumeMounts:
            - name: configuration
              mountPath: /etc/letterlock/configuration
              readOnly: true
            - name: admins
              mountPath: /etc/letterlock/admins
              readOnly: true
            - name: api-token
              mountPath: /var/run/secrets/kubernetes.io/serviceaccount
              readOnly: true
            {{- if .Values.webhook.certificateSecret }}
            - name: webhook
              mountPath: /etc/letterlock/webhook
              readOnly: true
            {{- end }}
            {{- if eq .Values.mode "durable" }}
            - name: etcd
              mountPath: /etc/letterlock/etcd
              readOnly: true
            {{- end }}
            {{- if and (.Values.web).enabled (.Values.web).certificateSecret }}
            - name: web
              mountPath: /etc/letterlock/web
              readOnly: true
            {{- end }}
            {{- with .Values.extraVolumeMounts }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
      volumes:
        - name: configuration
          configMap:
            name: {{ $server }}
        - name: admins
          configMap:
            name: letterlock-admins
        - name: api-token
          projected:
            defaultMode: 0440
            sources:
              - serviceAccountToken:
                  path: token
                  expirationSeconds: 3600
              - configMap:
                  name: kube-root-ca.crt
                  items:
                    - key: ca.crt
                      path: ca.crt
              - downwardAPI:
                  items:
                    - path: namespace
                      fieldRef:
                        fieldPath: metadata.namespace
        {{- with .Values.webhook.certificateSecret }}
        - name: webhook
          secret:
            secretName: {{ . }}
            defaultMode: 0440
        {{- end }}
        {{- if eq .Values.mode "durable" }}
        - name: etcd
          secret:
            secretName: {{ include "letterlock.etcdClientSecret" . }}
            defaultMode: 0440
            # Listing the keys makes the pod wait until all of them exist.
            items:
              - {key: ca.crt, path: ca.crt}
              - {key: tls.crt, path: tls.crt}
              - {key: tls.key, path: tls.key}
        {{- end }}
        {{- if and (.Values.web).enabled (.Values.web).certificateSecret }}
        - name: web
          secret:
            secretName: {{ .Values.web.certificateSecret }}
            defaultMode: 0440
        {{- end }}
        {{- with .Values.extraVolumes }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
