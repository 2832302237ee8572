{{/* Names and pieces that several templates share. There is one installation in a cluster, so names are fixed. */}}

{{- define "letterlock.server" -}}letterlock-server{{- end }}
{{- define "letterlock.etcd" -}}letterlock-etcd{{- end }}
{{- define "letterlock.webhookConfiguration" -}}{{ .Values.webhook.name }}{{- end }}
{{- define "letterlock.webhookService" -}}letterlock-webhook{{- end }}
{{- define "letterlock.webhookSecret" -}}letterlock-webhook-tls{{- end }}
{{/* Of the Deployment that writes the CA of the webhook into its configuration, and of its ServiceAccount. */}}
{{- define "letterlock.webhookCa" -}}letterlock-webhook-ca{{- end }}

{{/* Build metadata, as Flux adds it to a version, begins with a plus, which neither a label nor a tag may have. */}}
{{- define "letterlock.asLabel" -}}
{{- . | replace "+" "_" | trunc 63 | trimSuffix "-" | trimSuffix "_" | trimSuffix "." }}
{{- end }}

{{- define "letterlock.labels" -}}
app.kubernetes.io/name: letterlock
app.kubernetes.io/instance: {{ .Release.Name }}
app.kubernetes.io/version: {{ include "letterlock.asLabel" .Chart.AppVersion | quote }}
app.kubernetes.io/managed-by: {{ .Release.Service }}
helm.sh/chart: {{ include "letterlock.asLabel" (printf "%s-%s" .Chart.Name .Chart.Version) }}
{{- end }}

{{/* What selects the pods of one component; never changes. Takes a list: root, component. */}}
{{- define "letterlock.selector" -}}
app.kubernetes.io/name: letterlock
app.kubernetes.io/instance: {{ (index . 0).Release.Name }}
app.kubernetes.io/component: {{ index . 1 }}
{{- end }}

{{/* An image as the kubelet pulls it; a registry of the parent chart counts where the values name none. Takes a list: root, image values. */}}
{{- define "letterlock.image" -}}
{{- $root := index . 0 -}}
{{- $image := index . 1 -}}
{{- $isWhole := regexMatch "^[^/]*[.:][^/]*/" $image.repository -}}
{{- with $image.registry | default (ternary "" ($root.Values.global).imageRegistry $isWhole) }}{{ . }}/{{ end }}{{ $image.repository }}
{{- if $image.digest }}@{{ $image.digest }}{{ else }}:{{ $image.tag | default ($root.Chart.AppVersion | replace "+" "_") }}{{ end }}
{{- end }}

{{/* In a registry of somebody's own the published image is called etcd; in that of a parent chart, which mirrors others, it keeps its path. */}}
{{- define "letterlock.etcdImage" -}}
{{- $image := .Values.etcd.image -}}
{{- if eq $image.repository "quay.io/coreos/etcd" }}
{{- if $image.registry }}{{ $image = merge (dict "repository" "etcd") $image }}
{{- else if (.Values.global).imageRegistry }}{{ $image = merge (dict "repository" "coreos/etcd") $image }}{{ end }}
{{- end }}
{{- include "letterlock.image" (list . $image) }}
{{- end }}

{{/* As a YAML list; parent charts also write plain names. */}}
{{- define "letterlock.pullSecrets" -}}
{{- $secrets := .Values.imagePullSecrets -}}
{{- range ($.Values.global).imagePullSecrets }}{{ $secrets = append $secrets (ternary (dict "name" .) . (kindIs "string" .)) }}{{ end }}
{{- uniq $secrets | toYaml }}
{{- end }}

{{- define "letterlock.replicas" -}}
{{- if ne (toString .Values.replicas) "<nil>" }}{{ .Values.replicas }}{{ else }}{{ ternary 1 3 (eq .Values.mode "transient") }}{{ end }}
{{- end }}

{{/* Every digest by which a kubelet may report an image, as a YAML list. Takes the image's values. */}}
{{- define "letterlock.digestsOf" -}}
{{- concat (list .digest) (default list .platformDigests) | compact | toYaml }}
{{- end }}

{{/* Digests of server images that a replica may run to be unsealed by another one, as a YAML list. */}}
{{- define "letterlock.serverDigests" -}}
{{- concat (include "letterlock.digestsOf" .Values.image | fromYamlArray) .Values.attest.images | uniq | toYaml }}
{{- end }}

{{/* User name of the server's ServiceAccount in admission. */}}
{{- define "letterlock.serverUser" -}}
system:serviceaccount:{{ .Release.Namespace }}:{{ .Values.serviceAccount.name }}
{{- end }}

{{/* Secret with the server's client certificate for etcd. */}}
{{- define "letterlock.etcdClientSecret" -}}
{{- if eq .Values.etcd.mode "external" }}{{ .Values.etcd.tls.secretName }}{{ else }}letterlock-etcd-client-tls{{ end }}
{{- end }}

{{/* Secret with the certificate of the bundled etcd's members. */}}
{{- define "letterlock.etcdMemberSecret" -}}letterlock-etcd-member-tls{{- end }}

{{- define "letterlock.etcdEndpoints" -}}
{{- if eq .Values.etcd.mode "external" -}}
{{- .Values.etcd.endpoints | toYaml }}
{{- else -}}
{{- range $index := until (int .Values.etcd.replicas) }}
- https://letterlock-etcd-{{ $index }}.letterlock-etcd.{{ $.Release.Namespace }}.svc:2379
{{- end }}
{{- end }}
{{- end }}

{{/* A duration, such as 1h30m, in seconds. */}}
{{- define "letterlock.seconds" -}}
{{- $hours := regexFind "[0-9]+h" . | trimSuffix "h" | default "0" | int64 -}}
{{- $minutes := regexFind "[0-9]+m" . | trimSuffix "m" | default "0" | int64 -}}
{{- $seconds := regexFind "[0-9]+s" . | trimSuffix "s" | default "0" | int64 -}}
{{- add (mul $hours 3600) (mul $minutes 60) $seconds -}}
{{- end }}

{{/* What the server would refuse about lifetimes, one line each. */}}
{{- define "letterlock.lifetimeFaults" -}}
{{- $leaf := include "letterlock.seconds" .Values.ca.leafTTL | int64 -}}
{{- $authority := include "letterlock.seconds" .Values.ca.authorityTTL | int64 -}}
{{- $overlap := include "letterlock.seconds" .Values.ca.overlap | int64 -}}
{{- $before := div $authority 3 -}}
{{- with .Values.ca.renewBefore }}{{- $before = include "letterlock.seconds" . | int64 -}}{{- end -}}
{{- if or (lt $leaf 120) (gt $leaf 3600) }}
ca.leafTTL: got {{ .Values.ca.leafTTL }}, need 2m to 1h
{{- end }}
{{- if or (lt $overlap 30) (gt $overlap 86400) }}
ca.overlap: got {{ .Values.ca.overlap }}, need 30s to 24h
{{- end }}
{{- $keep := include "letterlock.seconds" .Values.audit.keepFor | int64 -}}
{{- if or (lt $keep 86400) (gt $keep 315360000) }}
audit.keepFor: got {{ .Values.audit.keepFor }}, need 24h to 87600h
{{- end }}
{{- if gt $authority 31536000 }}
ca.authorityTTL: got {{ .Values.ca.authorityTTL }}, need at most 8760h
{{- end }}
{{- if lt $before (add $overlap $leaf) }}
ca.renewBefore: got {{ $before }}s, need at least ca.overlap and ca.leafTTL together, {{ add $overlap $leaf }}s
{{- end }}
{{- if lt $authority (add $before $overlap) }}
ca.authorityTTL: got {{ .Values.ca.authorityTTL }}, need at least ca.renewBefore and ca.overlap together, {{ add $before $overlap }}s
{{- end }}
{{- end }}

{{/* What is wrong with the values as a whole, one line each; empty: nothing. */}}
{{- define "letterlock.faults" -}}
{{- include "letterlock.lifetimeFaults" . | trim }}
{{- $certificates := len .Values.init.certificates -}}
{{- if eq $certificates 0 }}
init.certificates: need the certificates of at least two admins; "letterlock quickstart" makes them and a values file
{{- end }}
{{- if and (eq $certificates 1) (not .Values.init.acceptSingleHolder) }}
init.certificates: got 1, need at least 2, since with one a lost key loses all data; init.acceptSingleHolder accepts that
{{- end }}
{{- if gt (int .Values.init.threshold) $certificates }}
init.threshold: got {{ .Values.init.threshold }}, need at most the number of init.certificates, {{ $certificates }}
{{- end }}
{{- if and (eq .Values.mode "transient") (gt (int (include "letterlock.replicas" .)) 1) }}
replicas: got {{ include "letterlock.replicas" . }}, need 1 in transient mode, where each replica would have its own memory
{{- end }}
{{- range $name, $image := dict "image" .Values.image "agent.image" .Values.agent.image }}
{{- if and $image.platformDigests (not $image.digest) }}
{{ $name }}.platformDigests: need {{ $name }}.digest too; "letterlock image digests" prints both
{{- end }}
{{- end }}
{{- range .Values.publicOrigins }}
{{- if hasSuffix ":443" . }}
publicOrigins: got {{ . }}, need it without the port, which https has anyway
{{- end }}
{{- end }}
{{- if and (eq .Values.mode "durable") (eq .Values.etcd.mode "external") }}
{{- if not .Values.etcd.endpoints }}
etcd.endpoints: need the members of the external etcd
{{- end }}
{{- if not .Values.etcd.tls.secretName }}
etcd.tls.secretName: need the Secret with the client certificate for the external etcd
{{- end }}
{{- end }}
{{- end }}

{{/* What is allowed and should not be, one line each. */}}
{{- define "letterlock.warnings" -}}
{{- if eq .Values.webhook.failurePolicy "Ignore" }}
webhook.failurePolicy is Ignore: while no replica answers, pods that ask for secrets start without them
{{- end }}
{{- if not (or .Values.webhook.namespaceSelector.matchExpressions .Values.webhook.namespaceSelector.matchLabels) }}
webhook.namespaceSelector selects everything: pods of system namespaces may be injected, and wait for a service that may need them
{{- end }}
{{- if not (or .Values.agent.image.digest .Values.agent.formerDigests) }}
agent.image.digest is empty: agents are known by the name of their image alone, so whoever can push that name to the registry can be given what pods are given. The push of the image printed its digest
{{- end }}
{{- if not .Values.policies.enabled }}
policies.enabled is false: whoever may edit a namespace can mint the tokens that enrolment believes
{{- end }}
{{- end }}

{{/* Annotations of the server's pods, which podAnnotations may change. */}}
{{- define "letterlock.podAnnotations" -}}
kubectl.kubernetes.io/default-container: server
{{- if eq (toString .Values.podSecurityContext.runAsUser) "65532" }}
{{- include "letterlock.constraints" . }}
{{- end }}
{{- if eq .Values.mode "transient" }}
# Whoever moves the pod empties the service.
cluster-autoscaler.kubernetes.io/safe-to-evict: "false"
karpenter.sh/do-not-disrupt: "true"
{{- end }}
{{- end }}

{{/* The webhook's port. "helm upgrade --reuse-values" leaves out values that the installed chart did not have. */}}
{{- define "letterlock.webhookPort" -}}
{{- $port := int (default 10250 .Values.webhook.port) -}}
{{- if has $port (list 8443 9443 9090) }}{{ fail (printf "webhook.port is %d, which the server already uses; choose another port, such as 10260" $port) }}{{ end -}}
{{- $port -}}
{{- end }}

{{/* Where pods run. Takes what has these four members. The images are for Linux, so Windows nodes are excluded. */}}
{{- define "letterlock.placement" -}}
{{- with .priorityClassName }}
priorityClassName: {{ . }}
{{- end }}
nodeSelector:
  {{- merge dict (default dict .nodeSelector) (dict "kubernetes.io/os" "linux") | toYaml | nindent 2 }}
{{- with .tolerations }}
tolerations:
  {{- toYaml . | nindent 2 }}
{{- end }}
{{- with .affinity }}
affinity:
  {{- toYaml . | nindent 2 }}
{{- end }}
{{- end }}

{{/*
Of the server's pods, as a YAML list. A replica may leave a node that does not answer sooner than the cluster's 300 s, unless a toleration of the values speaks for such nodes.
Elsewhere it waits: a new pod would have an empty memory, or be sealed until admins come.
*/}}
{{- define "letterlock.serverTolerations" -}}
{{- $tolerations := .Values.tolerations -}}
{{- if and (eq .Values.mode "durable") (ne .Values.peerUnseal "off") }}
{{- range $key := list "node.kubernetes.io/not-ready" "node.kubernetes.io/unreachable" }}
{{- $isSaid := false }}
{{- range $.Values.tolerations }}{{ if has .key (list $key "" nil) }}{{ $isSaid = true }}{{ end }}{{ end }}
{{- if not $isSaid }}{{ $tolerations = append $tolerations (dict "key" $key "operator" "Exists" "effect" "NoExecute" "tolerationSeconds" 30) }}{{ end }}
{{- end }}
{{- end }}
{{- toYaml $tolerations }}
{{- end }}

{{/* Where Jobs and the test run: as the server, but for what keeps servers apart, which could leave them no node. */}}
{{- define "letterlock.jobPlacement" -}}
{{- $affinity := pick .Values.affinity "nodeAffinity" -}}
{{- include "letterlock.placement" (dict "priorityClassName" .Values.priorityClassName "nodeSelector" .Values.nodeSelector "tolerations" .Values.tolerations "affinity" $affinity) -}}
{{- end }}

{{/* "true" or "false". */}}
{{- define "letterlock.isOpenShift" -}}
{{- if eq (toString .Values.openshift) "auto" }}{{ .Capabilities.APIVersions.Has "security.openshift.io/v1" }}{{ else }}{{ .Values.openshift }}{{ end }}
{{- end }}

{{/* A pod's security context. OpenShift gives each namespace ids of its own, and refuses those that the chart would choose. Takes a list: root, context. */}}
{{- define "letterlock.securityContextOf" -}}
{{- $root := index . 0 -}}
{{- $context := dict -}}
{{- range $name, $value := index . 1 }}
{{- $isChosenHere := and (has $name (list "runAsUser" "runAsGroup" "fsGroup")) (eq (toString $value) "65532") }}
{{- if not (and $isChosenHere (eq (include "letterlock.isOpenShift" $root) "true")) }}{{ $_ := set $context $name $value }}{{ end }}
{{- end }}
{{- toYaml $context }}
{{- end }}

{{/* An annotation, on OpenShift: where a pod may use looser constraints too, those would win, and give it no ids. */}}
{{- define "letterlock.constraints" -}}
{{- if eq (include "letterlock.isOpenShift" .) "true" }}
openshift.io/required-scc: restricted-v2
{{- end }}
{{- end }}

{{/* Of every pod but the server's, which has a value for it. */}}
{{- define "letterlock.podSecurity" -}}
{{- $ids := dict "runAsUser" 65532 "runAsGroup" 65532 "fsGroup" 65532 -}}
{{- include "letterlock.securityContextOf" (list . (merge (dict "runAsNonRoot" true "seccompProfile" (dict "type" "RuntimeDefault")) $ids)) }}
{{- end }}

{{- define "letterlock.containerSecurity" -}}
allowPrivilegeEscalation: false
capabilities:
  drop: [ALL]
privileged: false
readOnlyRootFilesystem: true
{{- end }}
