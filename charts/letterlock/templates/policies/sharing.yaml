{{- if .Values.policies.enabled }}
{{- /*
A user who may create pods can already obtain every value of the namespace, by running a pod with the right ServiceAccount.
Only such a user may therefore extend access to stored values. A name in shareEarlierValuesWith has no effect until it is
also in serviceAccountNames, so the policy compares the names that are in both lists. It also checks new names that have
no effect yet, because a privileged user who adds that ServiceAccount later would share the values without knowing it.
*/}}
{{- $mayCreatePods := dict "name" "mayCreatePods" "expression" "authorizer.group('').resource('pods').namespace(request.namespace).check('create').allowed()" }}
{{- $shared := "%[1]s.spec.?workload.?shareEarlierValuesWith.orValue([]).filter(n, n in %[1]s.spec.workload.serviceAccountNames)" }}
{{- $needs := "letterlock: you need permission to create pods in this namespace to " }}
{{- $share := dict "root" . "name" "share" "group" "letterlock.dev" "version" "v1alpha1" "operations" (list "CREATE" "UPDATE") "resources" (list "secretbindings")
  "variables" (list
    $mayCreatePods
    (dict "name" "shared" "expression" (printf $shared "object"))
    (dict "name" "formerShared" "expression" (printf "oldObject == null ? [] : %s" (printf $shared "oldObject")))
    (dict "name" "addsName" "expression" "object.spec.?workload.?shareEarlierValuesWith.orValue([]).exists(n, oldObject == null || !(n in oldObject.spec.?workload.?shareEarlierValuesWith.orValue([])))")
    (dict "name" "formerRecipients" "expression" "oldObject == null ? [] : oldObject.spec.?recipients.orValue([]).map(r, r.thumbprint)"))
  "validations" (list
    (dict "expression" "(!variables.addsName && variables.shared.all(n, n in variables.formerShared)) || variables.mayCreatePods"
      "message" (print $needs "share earlier values with a ServiceAccount. Leave its name out of spec.workload.shareEarlierValuesWith, and it receives only later writes"))
    (dict "expression" "object.spec.?keyHeldBy.orValue('') == 'Reader' || object.spec.?recipients.orValue([]).all(r, r.thumbprint in variables.formerRecipients) || variables.mayCreatePods"
      "message" (print $needs "add a key to spec.recipients, unless keyHeldBy is Reader"))
    (dict "expression" "object.spec.secrets.all(s, !has(s.allowCopyFrom) || (oldObject != null && oldObject.spec.secrets.exists(o, o.name == s.name && o.?allowCopyFrom == s.?allowCopyFrom))) || variables.mayCreatePods"
      "message" (print $needs "set or change allowCopyFrom"))) }}
{{ include "letterlock.policy" $share }}
{{- $wanted := toString .Values.policies.shareWithAddedServiceAccounts }}
{{- if or (eq $wanted "true") (and (ne $wanted "false") (.Capabilities.APIVersions.Has "admissionregistration.k8s.io/v1/MutatingAdmissionPolicy")) }}
{{- /* True if a manifest sets the list. A change by "kubectl patch" or "kubectl edit" is not applied again, so it does not count. */}}
{{- $isDeclared := "(%[1]s.metadata.?annotations[?'kubectl.kubernetes.io/last-applied-configuration'].orValue('').contains('shareEarlierValuesWith') || %[1]s.metadata.?managedFields.orValue([]).exists(m, !(m.?manager.orValue('') in ['kubectl-patch', 'kubectl-edit']) && m.?fieldsV1[?'f:spec'][?'f:workload'][?'f:shareEarlierValuesWith'].hasValue()))" }}
---
# Maintains shareEarlierValuesWith for bindings whose manifest does not set it. The API server validates the result with
# letterlock-share and letterlock-binding, so this policy grants nothing, and an error in it need not block an edit.
apiVersion: admissionregistration.k8s.io/v1
kind: MutatingAdmissionPolicy
metadata:
  name: letterlock-share
  labels:
    {{- include "letterlock.labels" . | nindent 4 }}
    app.kubernetes.io/component: sharing
spec:
  failurePolicy: Ignore
  reinvocationPolicy: Never
  matchConstraints:
    matchPolicy: Equivalent
    resourceRules:
      - apiGroups: [letterlock.dev]
        apiVersions: [v1alpha1]
        operations: [UPDATE]
        resources: [secretbindings]
        scope: Namespaced
  matchConditions:
    - name: has-pods
      expression: object.spec.?keyHeldBy.orValue('') == 'Service' && has(object.spec.workload)
    # Only an object that replaces the binding with a manifest has no creation time at this stage.
    - name: changes-accounts-or-replaces
      expression: >-
        object.spec.workload.?serviceAccountNames != oldObject.spec.?workload.?serviceAccountNames
        || (!has(object.metadata.creationTimestamp) && oldObject.spec.?workload.?shareEarlierValuesWith.hasValue())
    # Changing a list that a manifest sets would cause drift, and the next apply would undo the change. Server-side
    # apply records no owner for an empty list.
    - name: list-is-not-declared
      expression: >-
        !{{ printf $isDeclared "object" }}
        && !{{ printf $isDeclared "oldObject" }}
        && !(has(object.spec.workload.shareEarlierValuesWith) && size(object.spec.workload.shareEarlierValuesWith) == 0)
    - name: request-leaves-list-alone
      expression: >-
        object.spec.workload.?shareEarlierValuesWith == oldObject.spec.?workload.?shareEarlierValuesWith
        || (!has(object.metadata.creationTimestamp) && !has(object.spec.workload.shareEarlierValuesWith))
  variables:
    {{- toYaml (list $mayCreatePods) | nindent 4 }}
    - name: formerAccounts
      expression: oldObject.spec.?workload.?serviceAccountNames.orValue([])
    - name: formerShared
      expression: {{ printf $shared "oldObject" | quote }}
    - name: shared
      expression: >-
        object.spec.workload.serviceAccountNames.filter(n,
        n in variables.formerShared || (!(n in variables.formerAccounts) && variables.mayCreatePods))
  mutations:
    - patchType: JSONPatch
      jsonPatch:
        expression: >-
          size(variables.shared) > 0
          ? [JSONPatch{op: 'add', path: '/spec/workload/shareEarlierValuesWith', value: variables.shared}]
          : has(object.spec.workload.shareEarlierValuesWith)
          ? [JSONPatch{op: 'remove', path: '/spec/workload/shareEarlierValuesWith'}]
          : []
---
apiVersion: admissionregistration.k8s.io/v1
kind: MutatingAdmissionPolicyBinding
metadata:
  name: letterlock-share
  labels:
    {{- include "letterlock.labels" . | nindent 4 }}
    app.kubernetes.io/component: sharing
spec:
  policyName: letterlock-share
{{- end }}
{{- end }}
