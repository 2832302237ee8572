{{- if .Values.policies.enabled }}
{{- $ns := .Release.Namespace }}
{{- $name := .Values.serviceAccount.name }}
{{- /* Do not use request.name: it is absent when a collection is deleted, so deleting a namespace would hang. */}}
{{- $trust := dict "root" . "name" "trust" "operations" (list "CREATE" "UPDATE" "DELETE") "resources" (list "configmaps")
  "conditions" (list (dict "name" "is-trust" "expression" "(object != null && object.?metadata.?name.orValue('') == 'letterlock-trust') || (oldObject != null && oldObject.?metadata.?name.orValue('') == 'letterlock-trust')"))
  "validations" (list (dict
    "expression" (printf "(request.userInfo.username == '%s' && request.userInfo.?extra[?'authentication.kubernetes.io/pod-name'].orValue([]).exists(n, n.startsWith('letterlock-server-'))) || (request.operation == 'DELETE' && has(namespaceObject.metadata.deletionTimestamp))" (include "letterlock.serverUser" .))
    "message" "letterlock: only the service may change the ConfigMap letterlock-trust, which holds the keys that agents trust")) }}
{{ include "letterlock.policy" $trust }}
---
{{- $pods := dict "root" . "name" "server-pods" "namespace" $ns "operations" (list "CREATE") "resources" (list "pods")
  "conditions" (list (dict "name" "is-server" "expression" (printf "object.spec.?serviceAccountName.orValue('') == '%s'" $name)))
  "validations" (list (dict
    "expression" "request.userInfo.username in ['system:serviceaccount:kube-system:statefulset-controller', 'system:kube-controller-manager'] && object.metadata.?ownerReferences.orValue([]).exists(o, o.kind == 'StatefulSet' && o.name == 'letterlock-server' && o.?controller.orValue(false))"
    "message" "letterlock: only the server's StatefulSet may create pods with the server's ServiceAccount")) }}
{{ include "letterlock.policy" $pods }}
---
{{- /*
The service deletes pods that are stuck on a Secret, and RBAC cannot limit that permission to such pods. It also
replaces its own replicas. The second account belongs to "helm test".
*/}}
{{- $deletes := dict "root" . "name" "server-deletes" "operations" (list "DELETE") "resources" (list "pods")
  "conditions" (list (dict "name" "is-service" "expression" (printf "request.userInfo.username in ['%s', 'system:serviceaccount:%s:letterlock-test']" (include "letterlock.serverUser" .) $ns)))
  "variables" (list
    (dict "name" "isReplica" "expression" (printf "request.namespace == '%s' && oldObject.metadata.name.matches('^letterlock-server-[0-9]+$')" $ns))
    (dict "name" "hasAgent" "expression" "oldObject.spec.?initContainers.orValue([]).exists(c, c.name == 'letterlock-agent')")
    (dict "name" "hasController" "expression" "oldObject.metadata.?ownerReferences.orValue([]).exists(o, o.?controller.orValue(false) && o.kind in ['DaemonSet', 'Job', 'ReplicaSet', 'ReplicationController', 'StatefulSet'])")
    (dict "name" "hasStarted" "expression" "oldObject.status.?phase.orValue('') != 'Pending' || oldObject.status.?containerStatuses.orValue([]).exists(c, !(c.name in ['istio-proxy', 'linkerd-proxy']) && (!c.?state.?waiting.hasValue() || c.?lastState.?terminated.hasValue()))")
    (dict "name" "hasNoSandbox" "expression" "oldObject.status.?conditions.orValue([]).exists(c, c.type == 'PodReadyToStartContainers' && c.status == 'False')")
    (dict "name" "hasConfigError" "expression" "(oldObject.status.?initContainerStatuses.orValue([]) + oldObject.status.?containerStatuses.orValue([])).exists(c, c.?state.?waiting.?reason.orValue('') == 'CreateContainerConfigError')"))
  "validations" (list (dict
    "expression" "variables.isReplica || (variables.hasAgent && variables.hasController && !variables.hasStarted && (variables.hasNoSandbox || variables.hasConfigError))"
    "message" "letterlock: the service may delete only its own replicas, and pods with an agent and a controller that cannot start")) }}
{{ include "letterlock.policy" $deletes }}
---
{{- /*
The service pauses its own rollout, and RBAC cannot limit that permission to the partition. A partition of "replicas"
would make an upgrade look complete although no pod was replaced. The second account belongs to "helm test".
*/}}
{{- $same := "dyn(object).%[1]s.all(k, k in %[2]s || (k in dyn(oldObject).%[1]s && dyn(object).%[1]s[k] == dyn(oldObject).%[1]s[k])) && dyn(oldObject).%[1]s.all(k, k in %[2]s || k in dyn(object).%[1]s)" }}
{{- $paused := "letterlock.dev/paused-revision" }}
{{- $rollout := dict "root" . "name" "server-rollout" "namespace" $ns "group" "apps" "operations" (list "UPDATE") "resources" (list "statefulsets")
  "conditions" (list (dict "name" "is-service" "expression" (printf "request.userInfo.username in ['%s', 'system:serviceaccount:%s:letterlock-test']" (include "letterlock.serverUser" .) $ns)))
  "variables" (list
    (dict "name" "annotations" "expression" "object.metadata.?annotations.orValue({})")
    (dict "name" "annotationsBefore" "expression" "oldObject.metadata.?annotations.orValue({})"))
  "validations" (list
    (dict "expression" (printf "%s && %s" (printf $same "spec" "['updateStrategy']") (printf $same "metadata" "['annotations', 'generation', 'managedFields', 'resourceVersion']"))
      "message" "letterlock: the service may change only the partition of its StatefulSet")
    (dict "expression" (printf "variables.annotations.all(k, k == '%[1]s' || (k in variables.annotationsBefore && variables.annotations[k] == variables.annotationsBefore[k])) && variables.annotationsBefore.all(k, k == '%[1]s' || k in variables.annotations)" $paused)
      "message" (printf "letterlock: the service may change only the annotation %s of its StatefulSet" $paused))
    (dict "expression" "object.spec.updateStrategy.type == oldObject.spec.updateStrategy.type && dyn(object).spec.updateStrategy.?rollingUpdate.?maxUnavailable.orValue(1) == dyn(oldObject).spec.updateStrategy.?rollingUpdate.?maxUnavailable.orValue(1) && object.spec.updateStrategy.?rollingUpdate.?partition.orValue(0) < object.spec.replicas"
      "message" "letterlock: the service may only set a partition below the number of replicas")) }}
{{ include "letterlock.policy" $rollout }}
---
{{- $secrets := dict "root" . "name" "server-secrets" "namespace" $ns "operations" (list "CREATE" "UPDATE") "resources" (list "secrets")
  "validations" (list (dict
    "expression" (printf "object.?type.orValue('') != 'kubernetes.io/service-account-token' || (request.userInfo.username != '%s' && !(object.metadata.?annotations['kubernetes.io/service-account.name'].orValue('') in ['%s', '%s', '%s', '%s']))" (include "letterlock.serverUser" .) $name (include "letterlock.webhookCa" .) (include "letterlock.publisher" .) (include "letterlock.unsealer" .))
    "message" "letterlock: token Secrets may not be created for the service's ServiceAccounts, or by the service")) }}
{{ include "letterlock.policy" $secrets }}
---
{{- /*
The service needs to patch bindings to set its finalizer, and RBAC cannot limit that permission to metadata. The second
account belongs to "helm test", whose dry run for the policy letterlock-publish must be rejected by that policy alone.
*/}}
{{- $bindings := dict "root" . "name" "binding" "group" "letterlock.dev" "version" "v1alpha1" "operations" (list "CREATE" "UPDATE") "resources" (list "secretbindings")
  "conditions" (list (dict "name" "is-service" "expression" (printf "request.userInfo.username in ['%s', 'system:serviceaccount:%s:letterlock-test'] && !(request.dryRun && request.name == 'letterlock-test-publish')" (include "letterlock.serverUser" .) $ns)))
  "validations" (list (dict
    "expression" "oldObject != null && object.spec == oldObject.spec && dyn(object).metadata.?ownerReferences == dyn(oldObject).metadata.?ownerReferences"
    "message" "letterlock: the service may not create a SecretBinding or change its spec or owners")) }}
{{ include "letterlock.policy" $bindings }}
{{- end }}
