{{/* Shared names and snippets. The names are fixed, because a cluster has only one installation. */}}

{{- define "letterlock.server" -}}letterlock-server{{- end }}
{{- define "letterlock.etcd" -}}letterlock-etcd{{- end }}
{{- define "letterlock.webhookConfiguration" -}}{{ .Values.webhook.name }}{{- end }}
{{- define "letterlock.webhookService" -}}letterlock-webhook{{- end }}
{{- define "letterlock.webhookSecret" -}}letterlock-webhook-tls{{- end }}
{{/* The name of the Deployment that writes the webhook's CA bundle, and of its ServiceAccount. */}}
{{- define "letterlock.webhookCa" -}}letterlock-webhook-ca{{- end }}
{{/* The name of the publisher's Deployment and ServiceAccount. */}}
{{- define "letterlock.publisher" -}}letterlock-publisher{{- end }}
{{/* The name of the unsealer's Deployment, ServiceAccount and ConfigMap. */}}
{{- define "letterlock.unsealer" -}}letterlock-unsealer{{- end }}
{{/* The interval between the publisher's writes of each Secret. "helm upgrade --reuse-values" can leave it out. */}}
{{- define "letterlock.restoreSeconds" -}}{{ include "letterlock.seconds" (.Values.publisher.restoreEvery | default "2m") }}{{- end }}

{{/*
Converts a version to a label value. Flux appends build metadata after a "+", which labels and tags do not allow.
*/}}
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

{{/* The selector labels for one component's pods. They must never change. Takes a list: root, component. */}}
{{- define "letterlock.selector" -}}
app.kubernetes.io/name: letterlock
app.kubernetes.io/instance: {{ (index . 0).Release.Name }}
app.kubernetes.io/component: {{ index . 1 }}
{{- end }}

{{/*
Renders a full image reference. global.imageRegistry applies if the values name no registry. Takes a list: root, image
values.
*/}}
{{- define "letterlock.image" -}}
{{- $root := index . 0 -}}
{{- $image := index . 1 -}}
{{- $hasRegistry := regexMatch "^[^/]*[.:][^/]*/" $image.repository -}}
{{- with $image.registry | default (ternary "" ($root.Values.global).imageRegistry $hasRegistry) }}{{ . }}/{{ end }}{{ $image.repository }}
{{- if $image.digest }}@{{ $image.digest }}{{ else }}:{{ $image.tag | default ($root.Chart.AppVersion | replace "+" "_") }}{{ end }}
{{- end }}

{{/*
Renders the etcd image. The official image is named etcd in etcd.image.registry, but coreos/etcd in
global.imageRegistry, which is assumed to mirror the original paths.
*/}}
{{- define "letterlock.etcdImage" -}}
{{- $image := .Values.etcd.image -}}
{{- if eq $image.repository "quay.io/coreos/etcd" }}
{{- if $image.registry }}{{ $image = merge (dict "repository" "etcd") $image }}
{{- else if (.Values.global).imageRegistry }}{{ $image = merge (dict "repository" "coreos/etcd") $image }}{{ end }}
{{- end }}
{{- include "letterlock.image" (list . $image) }}
{{- end }}

{{/* Renders the image pull secrets as a YAML list. A parent chart may give them as plain names. */}}
{{- define "letterlock.pullSecrets" -}}
{{- $secrets := .Values.imagePullSecrets -}}
{{- range ($.Values.global).imagePullSecrets }}{{ $secrets = append $secrets (ternary (dict "name" .) . (kindIs "string" .)) }}{{ end }}
{{- uniq $secrets | toYaml }}
{{- end }}

{{- define "letterlock.replicas" -}}
{{- if ne (toString .Values.replicas) "<nil>" }}{{ .Values.replicas }}{{ else }}{{ ternary 1 3 (eq .Values.mode "transient") }}{{ end }}
{{- end }}

{{/* Every digest by which a kubelet may report an image, as a YAML list. Takes the image's values. */}}
{{- define "letterlock.imageDigests" -}}
{{- concat (list .digest) (default list .platformDigests) | compact | toYaml }}
{{- end }}

{{/* The digests of the server images that another replica may unseal, as a YAML list. */}}
{{- define "letterlock.serverDigests" -}}
{{- concat (include "letterlock.imageDigests" .Values.image | fromYamlArray) .Values.attest.images | uniq | toYaml }}
{{- end }}

{{/* The user name of the server's ServiceAccount, as admission policies see it. */}}
{{- define "letterlock.serverUser" -}}
system:serviceaccount:{{ .Release.Namespace }}:{{ .Values.serviceAccount.name }}
{{- end }}

{{/* The name of the Secret with the server's client certificate for etcd. */}}
{{- define "letterlock.etcdClientSecret" -}}
{{- if eq .Values.etcd.mode "external" }}{{ .Values.etcd.tls.secretName }}{{ else }}letterlock-etcd-client-tls{{ end }}
{{- end }}

{{/* The name of the Secret with the certificate of the bundled etcd's members. */}}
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

{{/* Converts a duration, such as 1h30m, to seconds. */}}
{{- define "letterlock.seconds" -}}
{{- $hours := regexFind "[0-9]+h" . | trimSuffix "h" | default "0" | int64 -}}
{{- $minutes := regexFind "[0-9]+m" . | trimSuffix "m" | default "0" | int64 -}}
{{- $seconds := regexFind "[0-9]+s" . | trimSuffix "s" | default "0" | int64 -}}
{{- add (mul $hours 3600) (mul $minutes 60) $seconds -}}
{{- end }}

{{/* Lists the lifetimes that the server would reject, one error per line. */}}
{{- define "letterlock.lifetimeErrors" -}}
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
ca.renewBefore: got {{ $before }}s, need at least ca.overlap plus ca.leafTTL, {{ add $overlap $leaf }}s
{{- end }}
{{- if lt $authority (add $before $overlap) }}
ca.authorityTTL: got {{ .Values.ca.authorityTTL }}, need at least ca.renewBefore plus ca.overlap, {{ add $before $overlap }}s
{{- end }}
{{- end }}

{{/*
Lists the errors in the values that the schema cannot detect, one per line. It is empty if the values are valid.
*/}}
{{- define "letterlock.valueErrors" -}}
{{- include "letterlock.lifetimeErrors" . | trim }}
{{- include "letterlock.backupErrors" . }}
{{- $certificates := len .Values.init.certificates -}}
{{- if eq $certificates 0 }}
init.certificates: need the certificates of at least two admins; run "letterlock quickstart" to create them and a values file
{{- end }}
{{- if and (eq $certificates 1) (not .Values.init.acceptSingleHolder) }}
init.certificates: got 1, need at least 2, because losing the only key would lose all data; set init.acceptSingleHolder to accept that risk
{{- end }}
{{- if gt (int .Values.init.threshold) $certificates }}
init.threshold: got {{ .Values.init.threshold }}, need at most the number of init.certificates, {{ $certificates }}
{{- end }}
{{- if and (.Values.web).enabled (not (.Values.web).origin) }}
web.origin: need the address at which browsers reach the page, such as https://secrets.example.com, because web.enabled is true
{{- end }}
{{- if and (.Values.web).enabled (eq (include "letterlock.webhookPort" .) "8080") }}
webhook.port: got 8080, need another port, such as 10260, because web.enabled is true and the web listener uses 8080
{{- end }}
{{- if and (eq .Values.mode "transient") (gt (int (include "letterlock.replicas" .)) 1) }}
replicas: got {{ include "letterlock.replicas" . }}, need 1 in transient mode, because replicas cannot share an in-memory store
{{- end }}
{{- range $name, $image := dict "image" .Values.image "agent.image" .Values.agent.image }}
{{- if and $image.platformDigests (not $image.digest) }}
{{ $name }}.platformDigests: need {{ $name }}.digest too; "letterlock image digests" prints both
{{- end }}
{{- end }}
{{- /*
Servers notice an unsigned server image, but they inject whichever agent the values name. This check catches an update
of the agent alone. It does not verify the signature, which is the servers' job.
*/}}
{{- with (.Values.release).images }}
{{- $payload := index (splitList "." (printf "%s." .)) 1 | replace "-" "+" | replace "_" "/" }}
{{- $release := printf "%s%s" $payload (repeat (int (mod (sub 4 (mod (len $payload) 4)) 4)) "=") | b64dec | fromJson }}
{{- $agent := $.Values.agent.image.digest }}
{{- if and $agent (has $.Values.image.digest ($release.server | default list)) (not (has $agent ($release.agent | default list))) }}
agent.image.digest: got {{ $agent }}, need a digest that release.images lists; sign the new agent image with "letterlock release sign", or revert the change
{{- end }}
{{- end }}
{{- if (.Values.publisher).enabled }}
{{- if not .Values.policies.enabled }}
publisher.enabled: need policies.enabled too, because only the admission policies stop the publisher from overwriting other Secrets
{{- end }}
{{- if has .Release.Namespace (.Values.publisher.namespaces | default list) }}
publisher.namespaces: got {{ .Release.Namespace }}, need other namespaces, because nothing may be published in Letterlock's own
{{- end }}
{{- $restore := include "letterlock.restoreSeconds" . | int64 }}
{{- if or (lt $restore 5) (gt $restore 3600) }}
publisher.restoreEvery: got {{ .Values.publisher.restoreEvery }}, need 5s to 1h
{{- end }}
{{- end }}
{{- if (.Values.unsealer).enabled }}
{{- if ne .Values.mode "durable" }}
unsealer.enabled: need mode durable, because a transient service loses its data when it restarts
{{- end }}
{{- if not .Values.unsealer.image }}
unsealer.image: need the full name of a server image that you trust with the unsealer's key, such as {{ include "letterlock.image" (list . .Values.image) }}
{{- end }}
{{- if not (or .Values.unsealer.releaseKeys .Values.unsealer.serverImages) }}
unsealer.releaseKeys: need a release key's fingerprint, or digests in unsealer.serverImages, because the unsealer unseals only images that it knows
{{- end }}
{{- if and (eq (toString .Values.unsealer.keySource) "initContainer") (not .Values.unsealer.initContainers) }}
unsealer.initContainers: need a container that writes unsealer.key into the volume "key", because unsealer.keySource is initContainer
{{- end }}
{{- end }}
{{- range .Values.publicOrigins }}
{{- if hasSuffix ":443" . }}
publicOrigins: got {{ . }}, need it without the port, because clients omit the default port 443
{{- end }}
{{- end }}
{{- if and (eq .Values.mode "durable") (eq .Values.etcd.mode "external") }}
{{- if not .Values.etcd.endpoints }}
etcd.endpoints: need the endpoints of the external etcd
{{- end }}
{{- if not .Values.etcd.tls.secretName }}
etcd.tls.secretName: need the Secret with the client certificate for the external etcd
{{- end }}
{{- end }}
{{- end }}

{{/* Lists the settings that are allowed but risky, one warning per line. */}}
{{- define "letterlock.warnings" -}}
{{- if eq .Values.webhook.failurePolicy "Ignore" }}
webhook.failurePolicy is Ignore: while no replica responds, pods that request secrets start without them
{{- end }}
{{- if not (or .Values.webhook.namespaceSelector.matchExpressions .Values.webhook.namespaceSelector.matchLabels) }}
webhook.namespaceSelector selects everything: pods in system namespaces can be injected, and could then wait for Letterlock while Letterlock depends on them
{{- end }}
{{- if not (or .Values.agent.image.digest .Values.agent.formerDigests) }}
agent.image.digest is empty: agents are identified only by their image's name, so anyone who can push to that name can obtain the pods' secrets. Set it to the digest that was printed when you pushed the image
{{- end }}
{{- if not .Values.policies.enabled }}
policies.enabled is false: anyone who can edit a namespace can create the tokens that agents enrol with
{{- end }}
{{- end }}

{{/* The default annotations of the server's pods. podAnnotations can override them. */}}
{{- define "letterlock.podAnnotations" -}}
kubectl.kubernetes.io/default-container: server
{{- if eq (toString .Values.podSecurityContext.runAsUser) "65532" }}
{{- include "letterlock.constraints" . }}
{{- end }}
{{- if eq .Values.mode "transient" }}
# Evicting the pod would lose all data.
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

{{/*
Renders a pod's scheduling fields. Takes a dict with priorityClassName, nodeSelector, tolerations and affinity. The
images are for Linux, so Windows nodes are excluded.
*/}}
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
The tolerations of the server's pods, as a YAML list. A replica that its peers can unseal leaves an unreachable node
after 30 s instead of the default 300 s, unless the values already tolerate that taint. Other replicas use the default,
because a replacement would start empty or stay sealed until admins unseal it.
*/}}
{{- define "letterlock.serverTolerations" -}}
{{- $tolerations := .Values.tolerations -}}
{{- if and (eq .Values.mode "durable") (ne .Values.peerUnseal "off") }}
{{- range $key := list "node.kubernetes.io/not-ready" "node.kubernetes.io/unreachable" }}
{{- $isTolerated := false }}
{{- range $.Values.tolerations }}{{ if has .key (list $key "" nil) }}{{ $isTolerated = true }}{{ end }}{{ end }}
{{- if not $isTolerated }}{{ $tolerations = append $tolerations (dict "key" $key "operator" "Exists" "effect" "NoExecute" "tolerationSeconds" 30) }}{{ end }}
{{- end }}
{{- end }}
{{- toYaml $tolerations }}
{{- end }}

{{/*
Schedules Jobs and the test pod like the server, but without pod affinity rules, which could leave them unschedulable.
*/}}
{{- define "letterlock.jobPlacement" -}}
{{- $affinity := pick .Values.affinity "nodeAffinity" -}}
{{- include "letterlock.placement" (dict "priorityClassName" .Values.priorityClassName "nodeSelector" .Values.nodeSelector "tolerations" .Values.tolerations "affinity" $affinity) -}}
{{- end }}

{{/* Returns "true" if the chart should render for OpenShift, and "false" otherwise. */}}
{{- define "letterlock.isOpenShift" -}}
{{- if eq (toString .Values.openshift) "auto" }}{{ .Capabilities.APIVersions.Has "security.openshift.io/v1" }}{{ else }}{{ .Values.openshift }}{{ end }}
{{- end }}

{{/*
Renders a pod's security context. On OpenShift it omits the default IDs, because OpenShift accepts only IDs from the
namespace's range. Takes a list: root, context.
*/}}
{{- define "letterlock.securityContext" -}}
{{- $root := index . 0 -}}
{{- $context := dict -}}
{{- range $name, $value := index . 1 }}
{{- $isDefaultId := and (has $name (list "runAsUser" "runAsGroup" "fsGroup")) (eq (toString $value) "65532") }}
{{- if not (and $isDefaultId (eq (include "letterlock.isOpenShift" $root) "true")) }}{{ $_ := set $context $name $value }}{{ end }}
{{- end }}
{{- toYaml $context }}
{{- end }}

{{/*
On OpenShift, renders the annotation that requires the restricted-v2 SCC. Otherwise a looser SCC could be chosen, which
would assign the pod no IDs.
*/}}
{{- define "letterlock.constraints" -}}
{{- if eq (include "letterlock.isOpenShift" .) "true" }}
openshift.io/required-scc: restricted-v2
{{- end }}
{{- end }}

{{/* The security context of every pod except the server's, which uses podSecurityContext. */}}
{{- define "letterlock.podSecurity" -}}
{{- $ids := dict "runAsUser" 65532 "runAsGroup" 65532 "fsGroup" 65532 -}}
{{- include "letterlock.securityContext" (list . (merge (dict "runAsNonRoot" true "seccompProfile" (dict "type" "RuntimeDefault")) $ids)) }}
{{- end }}

{{- define "letterlock.containerSecurity" -}}
allowPrivilegeEscalation: false
capabilities:
  drop: [ALL]
privileged: false
readOnlyRootFilesystem: true
{{- end }}
