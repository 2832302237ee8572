/**
 * Says for each field that the service sends why a compromised service gains nothing by lying in it. The trials check
 * every entry, and docs/reference/service-messages.md is generated from it.
 * @module
 */
import type { Party } from './messages.ts';
import type { AttackName } from './server/attacks.ts';
import type { PodAttackName } from './server/change-pod.ts';
import type { BindingOptions } from './tenant.ts';

export interface Classification {
  /**
   * - `rejects`: the recipient verifies the field against something that the service cannot forge, and reports a lie.
   * - `ignores`: the recipient takes the value from a source that it has verified, and delivery succeeds despite a lie.
   * - `harmless`: a lie can at most delay delivery, prevent it, or mislead a message.
   */
  readonly effect: 'rejects' | 'ignores' | 'harmless';
  readonly reason: string;
  /** Names of fields, in which `{a,b}` stands for both. There are no wildcards, so that a new field is noticed. */
  readonly fields: readonly string[];
}

const entry =
  (effect: Classification['effect']) =>
  (reason: string, ...fields: readonly string[]) => ({ effect, reason, fields });
const [rejects, ignores, harmless] = [entry('rejects'), entry('ignores'), entry('harmless')];

const deliveries = '{readSecret,Read,Open}';
const receipt = 'rcpt{,.at,.eh,.id,.nonce,.ph,.rev,.st}';
const bundle = 'bundle{,.certs,.exp,.iat,.past,.seq}';
const problemMembers = `{st,at,kid,proof,ver,limit,detail,${receipt}}`;
const keyset = 'keyset{,.enc,.exp,.iat,.name,.seq,.sig}';
const file = '{format,key,path,perms,secret,template}';
const conduct = '{on_missing,on_update.{action,path,port},wait_timeout_seconds}';

export const classifications: readonly Classification[] = [
  harmless(
    'It identifies the service or describes its state. That protects against impostors, but no party trusts even the genuine service with a secret.',
    'state.{mode,origins,sik,state,td,v,why}',
    'state.jws{,.exp,.iat,.inst,.td,.tls}',
    `{enrol,Renew}.{${bundle},chain,sik}`,
    `trust.{${bundle},instanceKey}`,
  ),
  harmless(
    'It confirms a registration. The party continues to use its own key.',
    'register.{id,seq}',
    'tokenWriter.{id,until}',
  ),
  rejects(
    'A keyset is signed by the requested identity, and the id is the hash of that signing key.',
    `identity.${keyset}`,
    `binding.holders.${keyset}`,
  ),
  rejects(
    'The writer knows from the SecretBinding or from its options who holds the key, and encrypts to nobody else.',
    'binding.{held,holders.id}',
  ),
  harmless(
    'It can only make the writer refuse, warn, or choose another expiry. The recipients stay the same, and the plan decides the kind of a secret.',
    'binding.{holders.running,once.{name,ttl},secrets.{keys,name,variables}}',
  ),
  harmless(
    'It is the service’s own statement that it stored or deleted something. A compromised service can sign any such statement, and can lose what it stored.',
    `{writeSecret,wrap,Write,Ack}.${receipt}`,
  ),
  rejects(
    'The pod is read from the API server, and its agent’s log must name the key that signed the keyset.',
    `keyRequests.items.{${keyset},name,uid}`,
  ),
  harmless(
    'It only tells the keeper which pod and secrets to check. A key goes only to a verified pod that the binding selects.',
    'keyRequests.items.{sa,once,secrets.{name,ver}}',
  ),
  harmless(
    'It asks for a plan, which holds no secret. The keeper verifies the pod first, as it does for `items`.',
    `keyRequests.plans.{${keyset},name,sa,uid}`,
  ),
  harmless(
    'It can only make a rollback start from another version that a listed writer signed, or change the number of an exported version. The command prints both numbers.',
    'secretVersions.{items.{at,by,exp,st,ver,via,wrt},next}',
  ),
  rejects(
    'The writer’s signature covers the header, the payload and the slots, and the writer must be one that the SecretBinding lists.',
    `${deliveries}.hdr.{bnd,enc,exp,iat,id,kc,kind,mode,path,rcp,v,ver,win,wrt}`,
    `${deliveries}.{payload,sig{,.eh,.ph,.sh},v,wkey}`,
    '{readSecret,Open}.dslot.slot',
  ),
  rejects(
    'The slot must be signed by a keeper that the writer named and the pod trusts, for this agent and this version.',
    'Read.dslot.slot{,.at,.eh,.kid,.sig,.slot}',
  ),
  rejects('It must agree with the header that the writer signed.', `${deliveries}.dslot.{eh,ct}`),
  harmless(
    'It is the service’s own statement about a delivery, or its outer layer of encryption. Neither decides what the content is.',
    `${deliveries}.dlv{,.at,.bhs,.cid,.ds,.eh,.id,.kid,.n,.nonce,.ph,.st,.until}`,
    `${deliveries}.dslot`,
  ),
  harmless(
    'It only tells the agent when to read and which secret. The agent uses nothing that the plan does not allow.',
    'Watch.{binding,secret,version,wrap,awaitsKey}',
  ),
  ignores(
    'The agent takes it from the signed plan instead.',
    `Watch.{keys,restarts,delivery.{files.${file},${conduct}}}`,
  ),
  rejects(
    'The plan must be signed by a key that the pod trusts, for this agent.',
    'Watch.plan{,.kid,.sig}',
    'Watch.plan.plan.{binding,namespace,uid,created,generation,keepers,pod_written}',
    `Watch.plan.plan.{delivery.{files.${file},${conduct}},secrets.{keys,name,opens},writers.{id,not_after,secrets}}`,
  ),
  harmless(
    'The agent asks only after its files have changed and the plan demands a restart. A lie can delay that restart, or restart many pods at once.',
    'Restart.{do,wait}',
  ),
  harmless(
    'It belongs to the transport. A lie makes a request fail or repeat.',
    'headers.{status,cache-control,content-type,content-length,connection,replay-nonce,letterlock-sign-in,retry-after,www-authenticate}',
    'trailers.{grpc-status,grpc-message,replay-nonce}',
  ),
  harmless(
    'It sets the timestamp that a party puts into signed documents. A wrong time reveals nothing, and admits no unlisted writer.',
    'headers.date',
  ),
  harmless(
    'It describes a failure. The service can refuse any request, and no failure makes a party fall back to a weaker mode.',
    `problem.{type,code,status,title,instance,${problemMembers}}`,
    `trailers.grpc-status-details-bin.{code,message,reason,metadata.{retry_after,${problemMembers}}}`,
  ),
  rejects(
    'The keeper computes the injection from the workload’s template, the SecretBindings and its pinned settings, and requires the same result.',
    'pod.agent.{name,image,restartPolicy,restartPolicyRules,securityContext,startupProbe,terminationMessagePath}',
    'pod.agent.env.LETTERLOCK_{TRUST_DOMAIN,DIRECT_ORIGIN,AGENT_TARGET,MODE,WRITER,NAMESPACE,POD_NAME,POD_UID,SERVICE_ACCOUNT}',
    'pod.agent.volumeMounts.{/var/run/secrets/letterlock.dev/{enrolment,trust},/run/letterlock}',
    'pod.app.volumeMounts.{/var/run/secrets/letterlock.dev/{writer,variables},/run/letterlock}',
    'pod.app.env.{VARIABLES_NEED_KUBELET_1_35,PASSWORD}',
    'pod.volumes.letterlock-{enrolment,trust,secrets,writer}',
    'pod.securityContext.supplementalGroups',
    `pod.delivery.{bindings,keepers,env.{binding,key,name,secret},files.{binding,${file}},${conduct}}`,
    'pod.delivery.as_secret.{secrets.{binding,name,secret},shared.{binding,secrets},variables.{key,name,optional}}',
    'pod.delivery.as_secret.volumes.{mount_points,sources.{items.{key,mode,path},mode,name,optional}}',
  ),
  harmless(
    'It can only prevent the agent from starting or connecting, or change where its log appears. The log holds no secret, and the image is identified by its digest.',
    'pod.agent.{imagePullPolicy,resources,terminationMessagePolicy,env.LETTERLOCK_{INSTANCE_KEY,LOG_LEVEL}}',
    'pod.imagePullSecrets',
  ),
  harmless(
    'The agent does not read annotations, and the keeper takes its instructions from those of the template. At most it refuses the pod.',
    'pod.annotations.{letterlock.dev/{status,mounted-for,keepers},injector.letterlock.dev/derived-keepers,kubectl.kubernetes.io/default-container}',
  ),
];

export interface AttackClassification {
  readonly victim: Party;
  /** The default is `versions`. */
  readonly scenario?: BindingOptions['scenario'];
  /** The default is `rejects`. */
  readonly effect?: Classification['effect'];
  readonly isInPod?: boolean;
}

const inPod = { victim: 'keeper', isInPod: true } as const;

export const attackClassification: Readonly<Record<AttackName | PodAttackName, AttackClassification>> = {
  'forges a version and passes its key as a keeper': { victim: 'agent' },
  'forges a version and encrypts it directly to the pod': { victim: 'agent' },
  'forges a version as if the service held the key': { victim: 'agent' },
  'forges a version and encrypts it to the keeper': { victim: 'keeper' },
  'forges the version in which a recipient changes one key': { victim: 'writer', scenario: 'changeKey' },
  'forges the version that a recipient rolls back to': { victim: 'writer', scenario: 'rollback' },
  'forges the version that a recipient exports to Git': { victim: 'writer', scenario: 'export' },
  'forges the version that a recipient reads': { victim: 'writer', scenario: 'recipientRead' },
  'forges a version for a recipient as if the service held the key': { victim: 'writer', scenario: 'recipientRead' },
  'forges a one-time secret': { victim: 'agent', scenario: 'once' },
  'forges a one-time secret as if the service held the key': { victim: 'agent', scenario: 'once' },
  'replays an older version to the pod': { victim: 'agent', scenario: 'update' },
  'replays an older version to the keeper': { victim: 'keeper', scenario: 'update' },
  'announces a version as a one-time secret, and forges that': { victim: 'agent', effect: 'harmless' },
  'omits the plan and sends its own template': { victim: 'agent', effect: 'harmless' },
  'replays the plan of another pod': { victim: 'agent' },
  'removes the list of trusted keepers from the pod': inPod,
  'adds its own key to the trusted keepers of the pod': inPod,
  'changes the command of the application': inPod,
  'adds a container that mounts the secrets': inPod,
  'adds a variable that makes the agent load other code': inPod,
};

/** Expands the braces in a name, innermost first. */
export function expandName(pattern: string): readonly string[] {
  const [group, options] = /\{([^{}]*)\}/.exec(pattern) ?? [];
  if (group === undefined) return [pattern];
  return [...new Set(options!.split(',').flatMap((option) => expandName(pattern.replace(group, option))))];
}

const byName = new Map(classifications.flatMap((each) => each.fields.flatMap(expandName).map((name) => [name, each])));

/**
 * Returns the classification of a field.
 * @throws Error if the field is not classified.
 */
export function classify(name: string): Classification {
  const found = byName.get(name);
  if (found === undefined) throw new Error(`Classify the field ${name} in e2e/liar/classification.ts`);
  return found;
}
