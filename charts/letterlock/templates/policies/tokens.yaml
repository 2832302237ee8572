{{- if .Values.policies.enabled }}
{{- $ns := .Release.Namespace }}
{{- $name := .Values.serviceAccount.name }}
{{- $audiences := dict "name" "audiences" "expression" "object.spec.?audiences.orValue([])" }}
{{- $isKubelet := dict "name" "isKubelet" "expression" "'system:nodes' in request.userInfo.?groups.orValue([])" }}
{{- $token := dict "root" . "name" "token" "operations" (list "CREATE") "resources" (list "serviceaccounts/token")
  "variables" (list $audiences $isKubelet)
  "validations" (list (dict
    "expression" "variables.isKubelet || !variables.audiences.exists(a, a.startsWith('letterlock-enrol:') || a.startsWith('letterlock-write:'))"
    "message" "letterlock: only kubelets may request enrolment tokens and writer tokens")) }}
{{ include "letterlock.policy" $token }}
---
{{- /*
With an API token of the server, an attacker could request a boot token for their own key. Letterlock's audiences are
left to the other two policies, so that the server can probe each policy separately.
*/}}
{{- $serverToken := dict "root" . "name" "server-token" "operations" (list "CREATE") "resources" (list "serviceaccounts/token")
  "variables" (list $audiences $isKubelet)
  "validations" (list (dict
    "expression" (printf "variables.isKubelet || !(request.namespace == '%s' && request.name in ['%s', '%s', '%s', '%s']) || (size(variables.audiences) == 1 && ['letterlock-boot:', 'letterlock-enrol:', 'letterlock-write:'].exists(p, variables.audiences[0].startsWith(p)))" $ns $name (include "letterlock.webhookCa" .) (include "letterlock.publisher" .) (include "letterlock.unsealer" .))
    "message" "letterlock: only kubelets may request tokens for the service's ServiceAccounts")) }}
{{ include "letterlock.policy" $serverToken }}
---
{{- $bootToken := dict "root" . "name" "boot-token" "operations" (list "CREATE") "resources" (list "serviceaccounts/token")
  "variables" (list $audiences)
  "validations" (list (dict
    "expression" (printf "!variables.audiences.exists(a, a.startsWith('letterlock-boot:')) || (size(variables.audiences) == 1 && request.userInfo.username == '%s' && request.namespace == '%s' && request.name == '%s' && object.spec.?boundObjectRef.?kind.orValue('') == 'Pod' && request.userInfo.?extra[?'authentication.kubernetes.io/pod-uid'].orValue([]) == [object.spec.?boundObjectRef.?uid.orValue('none')])" (include "letterlock.serverUser" .) $ns $name)
    "message" "letterlock: only a server pod may request a boot token, and only for itself")) }}
{{ include "letterlock.policy" $bootToken }}
{{- end }}
