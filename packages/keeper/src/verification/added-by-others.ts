/**
 * What Kubernetes itself, clouds and policies add to every container, by names and by the values with which nothing gets out: a library that is told to send the
 * content of a file to an address would send a secret as well.
 * @mutated
 * @module
 */
import { looseOf, type Loose } from './check-agent.ts';

/** But for the content of another variable. */
const anything = /^(?!.*\$\()/s;
/** Of an added variable its value, or the field of the pod that it shows. */
const variables: Readonly<Record<string, RegExp>> = {
  JOB_COMPLETION_INDEX: /^metadata\.(?:annotations|labels)\['batch\.kubernetes\.io\/job-completion-index'\]$/,
  // https://github.com/aws/amazon-eks-pod-identity-webhook pkg/handler/handler.go
  AWS_DEFAULT_REGION: /^[a-z0-9-]+$/,
  AWS_REGION: /^[a-z0-9-]+$/,
  AWS_STS_REGIONAL_ENDPOINTS: /^(?:legacy|regional)$/,
  AWS_ROLE_ARN: /^arn:[\w+=,.@:/-]+$/,
  AWS_WEB_IDENTITY_TOKEN_FILE: /^\/var\/run\/secrets\/eks\.amazonaws\.com\/serviceaccount\/token$/,
  AWS_CONTAINER_CREDENTIALS_FULL_URI: /^http:\/\/(?:169\.254\.170\.23|\[fd00:ec2::23\])\/v1\/credentials$/,
  AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE: /^\/var\/run\/secrets\/pods\.eks\.amazonaws\.com\/serviceaccount\/[a-z-]+$/,
  // https://github.com/Azure/azure-workload-identity pkg/webhook/consts.go
  AZURE_CLIENT_ID: /^[0-9a-f-]+$/,
  AZURE_TENANT_ID: /^[0-9a-f-]+$/,
  AZURE_AUTHORITY_HOST:
    /^https:\/\/login\.(?:microsoftonline\.(?:com|us)|partner\.microsoftonline\.cn|chinacloudapi\.cn)\/$/,
  AZURE_FEDERATED_TOKEN_FILE: /^\/var\/run\/secrets\/azure\/tokens\/azure-identity-token$/,
  // https://github.com/DataDog/datadog-agent pkg/clusteragent/admission/mutate/config/mutator.go
  DD_AGENT_HOST: /^status\.hostIP$/,
  DD_DOGSTATSD_URL: /^unix:\/\/\/var\/run\/datadog\/[a-z.]+$/,
  DD_ENTITY_ID: anything,
  DD_EXTERNAL_ENV: /^it-(?:true|false),cn-[a-z0-9-]+,pu-\$\(DD_INTERNAL_POD_UID\)$/,
  DD_INTERNAL_POD_UID: /^metadata\.uid$/,
  DD_TRACE_AGENT_URL: /^unix:\/\/\/var\/run\/datadog\/[a-z.]+$/,
  // What goes through these is encrypted for its receiver. HTTP_PROXY would see what is not.
  HTTPS_PROXY: anything,
  https_proxy: anything,
  NO_PROXY: anything,
  no_proxy: anything,
};

const datadogFolder = '/var/run/datadog';
const tokenFolder =
  /^\/var\/run\/secrets\/(?:kubernetes\.io\/serviceaccount|(?:pods\.)?eks\.amazonaws\.com\/serviceaccount|azure\/tokens)$/;

export function isVariableOfOthers({ name, value, valueFrom }: Loose): boolean {
  const text = value ?? looseOf(looseOf(valueFrom)['fieldRef'])['fieldPath'];
  const key = String(name);
  return typeof text === 'string' && Object.hasOwn(variables, key) && variables[key]!.test(text);
}

/** A folder in which programs look for a token, for the socket of a monitor, or for nothing that was there before. */
export function isMountOfOthers({ mountPath }: Loose, volume: Loose): boolean {
  if (mountPath === '/tmp') return volume['emptyDir'] !== undefined;
  return mountPath === datadogFolder
    ? isSocketOfDatadog(volume)
    : tokenFolder.test(String(mountPath)) && isToken(volume);
}

/** Whether any number of containers may have it without sharing anything. */
export const isForEverybody = (volume: Loose): boolean => isToken(volume) || isSocketOfDatadog(volume);

const isToken = (volume: Loose): boolean => volume['projected'] !== undefined;
const isSocketOfDatadog = (volume: Loose): boolean => looseOf(volume['hostPath'])['path'] === datadogFolder;
