# Teaches Argo CD when a SecretEnvelope is healthy. Without this check, Argo CD ignores the status of an envelope.
# Merge this file into Argo CD's ConfigMap:
#   kubectl -n argocd patch configmap argocd-cm --patch-file argocd-health.yaml
data:
  resource.customizations.health.letterlock.dev_SecretEnvelope: |
    local waiting = { status = "Progressing", message = "Waiting for Letterlock to check this envelope" }
    if obj.status == nil or obj.status.observedGeneration ~= obj.metadata.generation then
      return waiting
    end
    local conditions = {}
    for _, condition in ipairs(obj.status.conditions or {}) do
      conditions[condition.type] = condition
    end
    local function holds(name)
      return conditions[name] ~= nil and conditions[name].status == "True"
    end
    if conditions.Current == nil then
      return waiting
    end
    local status = "Progressing"
    if holds("Ready") then
      status = "Healthy"
    elseif holds("Stalled") then
      status = "Degraded"
    end
    return { status = status, message = conditions.Current.message }
