{{- if .Values.policies.enabled }}
{{- $ns := .Release.Namespace }}
{{- $isServer := printf "(request.namespace == '%s' && ['letterlock-server-', '%s-'].exists(p, request.name.startsWith(p)))" $ns (include "letterlock.webhookCa" .) }}
{{- $exec := dict "root" . "name" "exec" "operations" (list "CONNECT") "resources" (list "pods/exec" "pods/attach")
  "validations" (list
    (dict "expression" "object.?container.orValue('') != 'letterlock-agent'"
      "message" "letterlock: nobody enters the agent, which holds the pod's key")
    (dict "expression" (printf "!%s" $isServer)
      "message" "letterlock: nobody enters a server pod; use the command line and the log")) }}
{{ include "letterlock.policy" $exec }}
---
{{- /* Image, resources and metadata are what a running pod can change of what enrolment looked at. */}}
{{- $sameOurs := "variables.%[1]sBefore.all(k, !k.startsWith('letterlock.dev/') || (k in variables.%[1]s && variables.%[1]s[k] == variables.%[1]sBefore[k])) && variables.%[1]s.all(k, !k.startsWith('letterlock.dev/') || k in variables.%[1]sBefore)" }}
{{- /* Every report of every kubelet comes by. It cannot change a spec, and a condition that lets it go costs the API server a third of the validations. */}}
{{- $edit := dict "root" . "name" "live-edit" "operations" (list "UPDATE") "resources" (list "pods" "pods/status" "pods/resize" "pods/ephemeralcontainers")
  "conditions" (list (dict "name" "is-more-than-status" "expression" "request.?subResource.orValue('') != 'status' || object.metadata.?annotations.orValue({}) != oldObject.metadata.?annotations.orValue({}) || object.metadata.?labels.orValue({}) != oldObject.metadata.?labels.orValue({})"))
  "variables" (list
    (dict "name" "annotations" "expression" "object.metadata.?annotations.orValue({})")
    (dict "name" "annotationsBefore" "expression" "oldObject.metadata.?annotations.orValue({})")
    (dict "name" "labels" "expression" "object.metadata.?labels.orValue({})")
    (dict "name" "labelsBefore" "expression" "oldObject.metadata.?labels.orValue({})"))
  "validations" (list
    (dict "expression" "oldObject.spec.?initContainers.orValue([]).all(o, o.name != 'letterlock-agent' || object.spec.?initContainers.orValue([]).exists(n, n.name == o.name && n.image == o.image && has(n.resources) == has(o.resources) && (!has(n.resources) || n.resources == o.resources)))"
      "message" "letterlock: image and resources of a running agent stay as they are")
    (dict "expression" (printf $sameOurs "annotations")
      "message" "letterlock: annotations of letterlock.dev stay as they are in a running pod")
    (dict "expression" (printf "(%s && request.userInfo.username == '%s') || (%s)" $isServer (include "letterlock.serverUser" .) (printf $sameOurs "labels"))
      "message" "letterlock: labels of letterlock.dev stay as they are in a running pod")
    (dict "expression" (printf "!%s || object.spec.containers.all(n, oldObject.spec.containers.exists(o, o.name == n.name && o.image == n.image))" $isServer)
      "message" "letterlock: the image of a running server stays as it is")) }}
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
      "message" "letterlock: an ephemeral container may not have variables from the agent's volumes")
    (dict "expression" "!variables.hasAgent || variables.added.all(c, !c.?securityContext.?privileged.orValue(false) && size(c.?securityContext.?capabilities.?add.orValue([])) == 0)"
      "message" "letterlock: an ephemeral container beside the agent may not be privileged or add capabilities")
    (dict "expression" (printf "!%s || size(variables.added) == 0" $isServer)
      "message" "letterlock: a server pod takes no ephemeral containers")) }}
{{ include "letterlock.policy" $debug }}
---
{{- $images := prepend .Values.agent.formerImages (include "letterlock.image" (list . .Values.agent.image)) }}
{{- $audience := "s.?serviceAccountToken.?audience.orValue('').startsWith('letterlock-%s:')" }}
{{- $shape := dict "root" . "name" "shape" "operations" (list "CREATE") "resources" (list "pods")
  "variables" (list
    (dict "name" "agents" "expression" "object.spec.?initContainers.orValue([]).filter(c, c.name == 'letterlock-agent')")
    (dict "name" "others" "expression" "object.spec.containers + object.spec.?initContainers.orValue([]).filter(c, c.name != 'letterlock-agent')")
    (dict "name" "enrolment" "expression" (printf "object.spec.?volumes.orValue([]).filter(v, v.?projected.?sources.orValue([]).exists(s, %s)).map(v, v.name)" (printf $audience "enrol")))
    (dict "name" "agentImages" "expression" ($images | toJson)))
  "validations" (list
    (dict "expression" "size(variables.enrolment) <= 1"
      "message" "letterlock: a pod has at most one volume with a token for enrolment")
    (dict "expression" "variables.others.all(c, c.?volumeMounts.orValue([]).all(m, !(m.name in variables.enrolment)))"
      "message" "letterlock: only the agent mounts the token for enrolment")
    (dict "expression" (printf "object.spec.?volumes.orValue([]).all(v, v.?projected.?sources.orValue([]).all(s, !%s))" (printf $audience "boot"))
      "message" "letterlock: no volume holds a boot token")
    (dict "expression" "object.spec.containers.all(c, c.name != 'letterlock-agent')"
      "message" "letterlock: a regular container may not have the agent's name")
    (dict "expression" "variables.agents.all(c, c.image in variables.agentImages)"
      "message" "letterlock: the agent's image is not one of this installation")
    (dict "expression" "size(variables.agents) == 0 || !(object.spec.?hostPID.orValue(false) || object.spec.?hostIPC.orValue(false) || object.spec.?hostNetwork.orValue(false) || object.spec.?shareProcessNamespace.orValue(false))"
      "message" "letterlock: a pod with an agent shares no namespace of processes, memory or network")) }}
{{ include "letterlock.policy" $shape }}
{{- end }}
