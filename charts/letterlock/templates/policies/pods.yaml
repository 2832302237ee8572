{{- if .Values.policies.enabled }}
{{- $ns := .Release.Namespace }}
{{- $isServer := printf "(request.namespace == '%s' && ['letterlock-server-', '%s-', '%s-', '%s-'].exists(p, request.name.startsWith(p)))" $ns (include "letterlock.webhookCa" .) (include "letterlock.publisher" .) (include "letterlock.unsealer" .) }}
{{- $exec := dict "root" . "name" "exec" "operations" (list "CONNECT") "resources" (list "pods/exec" "pods/attach")
  "validations" (list
    (dict "expression" "object.?container.orValue('') != 'letterlock-agent'"
      "message" "letterlock: exec and attach are not allowed in the agent's container, because it holds the pod's key")
    (dict "expression" (printf "!%s" $isServer)
      "message" "letterlock: exec and attach are not allowed in a server pod; use the letterlock command and the pod's log instead")) }}
{{ include "letterlock.policy" $exec }}
---
{{- /* Of the fields that enrolment checks, only the image, resources and metadata can change in a running pod. */}}
{{- $sameOurs := "variables.%[1]sBefore.all(k, !k.startsWith('letterlock.dev/') || (k in variables.%[1]s && variables.%[1]s[k] == variables.%[1]sBefore[k])) && variables.%[1]s.all(k, !k.startsWith('letterlock.dev/') || k in variables.%[1]sBefore)" }}
{{- /*
Every kubelet status update matches this policy, but cannot change a spec. Skipping those updates with a match condition
costs the API server a third as much as running the validations.
*/}}
{{- $edit := dict "root" . "name" "live-edit" "operations" (list "UPDATE") "resources" (list "pods" "pods/status" "pods/resize" "pods/ephemeralcontainers")
  "conditions" (list (dict "name" "is-more-than-status" "expression" "request.?subResource.orValue('') != 'status' || object.metadata.?annotations.orValue({}) != oldObject.metadata.?annotations.orValue({}) || object.metadata.?labels.orValue({}) != oldObject.metadata.?labels.orValue({})"))
  "variables" (list
    (dict "name" "annotations" "expression" "object.metadata.?annotations.orValue({})")
    (dict "name" "annotationsBefore" "expression" "oldObject.metadata.?annotations.orValue({})")
    (dict "name" "labels" "expression" "object.metadata.?labels.orValue({})")
    (dict "name" "labelsBefore" "expression" "oldObject.metadata.?labels.orValue({})"))
  "validations" (list
    (dict "expression" "oldObject.spec.?initContainers.orValue([]).all(o, o.name != 'letterlock-agent' || object.spec.?initContainers.orValue([]).exists(n, n.name == o.name && n.image == o.image && has(n.resources) == has(o.resources) && (!has(n.resources) || n.resources == o.resources)))"
      "message" "letterlock: the image and resources of a running agent cannot be changed")
    (dict "expression" (printf $sameOurs "annotations")
      "message" "letterlock: the letterlock.dev annotations of a running pod cannot be changed")
    (dict "expression" (printf "(%s && request.userInfo.username == '%s') || (%s)" $isServer (include "letterlock.serverUser" .) (printf $sameOurs "labels"))
      "message" "letterlock: the letterlock.dev labels of a running pod cannot be changed")
    (dict "expression" (printf "!%s || object.spec.containers.all(n, oldObject.spec.containers.exists(o, o.name == n.name && o.image == n.image))" $isServer)
      "message" "letterlock: the image of a running server cannot be changed")) }}
{{ include "letterlock.policy" $edit }}
---
{{- $debug := dict "root" . "name" "debug" "operations" (list "UPDATE") "resources" (list "pods/ephemeralcontainers")
  "variables" (list
    (dict "name" "added" "expression" "object.spec.?ephemeralContainers.orValue([])")
    (dict "name" "hasAgent" "expression" "object.spec.?initContainers.orValue([]).exists(c, c.name == 'letterlock-agent')"))
  "validations" (list
    (dict "expression" "!variables.hasAgent || variables.added.all(c, c.?targetContainerName.orValue('') != 'letterlock-agent')"
      "message" "letterlock: an ephemeral container may not target the agent")
    (dict "expression" "!variables.hasAgent || variables.added.all(c, c.?volumeMounts.orValue([]).all(m, !m.name.startsWith('letterlock-')))"
      "message" "letterlock: an ephemeral container may not mount the agent's volumes")
    (dict "expression" "!variables.hasAgent || variables.added.all(c, dyn(c).?env.orValue([]).all(e, !string(dyn(e).?valueFrom.?fileKeyRef.?volumeName.orValue('')).startsWith('letterlock-')))"
      "message" "letterlock: an ephemeral container may not read environment variables from the agent's volumes")
    (dict "expression" "!variables.hasAgent || variables.added.all(c, !c.?securityContext.?privileged.orValue(false) && size(c.?securityContext.?capabilities.?add.orValue([])) == 0)"
      "message" "letterlock: an ephemeral container in a pod with an agent may not be privileged or add capabilities")
    (dict "expression" (printf "!%s || size(variables.added) == 0" $isServer)
      "message" "letterlock: a server pod may not have ephemeral containers")) }}
{{ include "letterlock.policy" $debug }}
---
{{- $image := include "letterlock.image" (list . .Values.agent.image) }}
{{- $images := prepend .Values.agent.formerImages $image }}
{{- /*
This policy changes before the servers do, and the chart cannot know which agent they still inject. It therefore admits
every image in the agent's repository. Enrolment checks the exact digest. The tag may not contain a slash, because
"letterlock-agent:5000/other" names another registry.
*/}}
{{- $repository := regexReplaceAll "(:[^:/@]+)?(@.*)?$" $image "" }}
{{- $inRepository := printf "^%s(:[\\w.-]+)?(@sha256:[0-9a-f]{64})?$" (regexQuoteMeta $repository) }}
{{- $audience := "s.?serviceAccountToken.?audience.orValue('').startsWith('letterlock-%s:')" }}
{{- $shape := dict "root" . "name" "shape" "operations" (list "CREATE") "resources" (list "pods")
  "variables" (list
    (dict "name" "agents" "expression" "object.spec.?initContainers.orValue([]).filter(c, c.name == 'letterlock-agent')")
    (dict "name" "others" "expression" "object.spec.containers + object.spec.?initContainers.orValue([]).filter(c, c.name != 'letterlock-agent')")
    (dict "name" "enrolment" "expression" (printf "object.spec.?volumes.orValue([]).filter(v, v.?projected.?sources.orValue([]).exists(s, %s)).map(v, v.name)" (printf $audience "enrol")))
    (dict "name" "agentImages" "expression" ($images | toJson)))
  "validations" (list
    (dict "expression" "size(variables.enrolment) <= 1"
      "message" "letterlock: a pod may have at most one volume with an enrolment token")
    (dict "expression" "variables.others.all(c, c.?volumeMounts.orValue([]).all(m, !(m.name in variables.enrolment)))"
      "message" "letterlock: only the agent may mount the enrolment token")
    (dict "expression" (printf "object.spec.?volumes.orValue([]).all(v, v.?projected.?sources.orValue([]).all(s, !%s))" (printf $audience "boot"))
      "message" "letterlock: a volume may not contain a boot token")
    (dict "expression" "object.spec.containers.all(c, c.name != 'letterlock-agent')"
      "message" "letterlock: a regular container may not have the agent's name")
    (dict "expression" (printf "variables.agents.all(c, c.image in variables.agentImages || c.image.matches(r'%s'))" $inRepository)
      "message" "letterlock: the agent's image must be in the repository of the chart's agent.image, or be one of its agent.formerImages")
    (dict "expression" "size(variables.agents) == 0 || !(object.spec.?hostPID.orValue(false) || object.spec.?hostIPC.orValue(false) || object.spec.?hostNetwork.orValue(false) || object.spec.?shareProcessNamespace.orValue(false))"
      "message" "letterlock: a pod with an agent may not use hostPID, hostIPC, hostNetwork or shareProcessNamespace")) }}
{{ include "letterlock.policy" $shape }}
{{- end }}
