/** `letterlock create secret`: creates a SecretBinding and writes its value. @module */
import { agentPaths } from '@letterlock/protocol';
import { warnOfVariables } from '../../binding-write/warn-of-variables.ts';
import { connect } from '../../connection/connect.ts';
import { readOrCreateIdentity } from '../../connection/default-key.ts';
import { createUsageError } from '../../errors/exit-status.ts';
import { suggestKubectl } from '../../errors/suggested-commands.ts';
import { clusterOptions, createKubectl, type Kubectl } from '../../kubernetes/kubectl.ts';
import { namespaceOption, resolveNamespace } from '../../kubernetes/namespace.ts';
import { injectKey } from '../../kubernetes/objects.ts';
import {
  bindingResource,
  buildManifest,
  type AsSecret,
  type WantedBinding,
} from '../../new-binding/binding-manifest.ts';
import {
  checkServiceAccounts,
  isDnsSubdomain,
  listIdentities,
  newBindingOptions,
  parseDryRun,
  printManifest,
} from '../../new-binding/binding-options.ts';
import { checkCreation, checkValues, createBinding } from '../../new-binding/create-binding.ts';
import { defineCommand, type OptionValues } from '../../program/command.ts';
import type { Context } from '../../program/context.ts';
import { isDnsLabel } from '../../secrets/binding-names.ts';
import { eraseValues, readSecretValues, valueOptions } from '../../secrets/secret-values.ts';

const options = {
  '--service-account <name...>': 'the ServiceAccounts whose pods receive the secret; required without --publish',
  ...valueOptions,
  '--as-secret <name>':
    'stand in for the Kubernetes Secret with this name, so that pods use secretKeyRef, envFrom or a secret volume',
  '--publish':
    'have the publisher create a real Secret, with the name of --as-secret or of the binding; Kubernetes then stores the values',
  '--type <type>': 'with --publish: the type of the Secret, such as kubernetes.io/tls',
  ...newBindingOptions,
  ...namespaceOption,
  ...clusterOptions,
} as const;
type Options = OptionValues<typeof options>;

export const createSecretCommand = defineCommand({
  description:
    'Creates a SecretBinding with one secret of the same name, lists your key as its writer, and writes the values. ' +
    'If you have no key yet, the command creates one and says where it is. The options follow "kubectl create ' +
    'secret generic". Values given with --from-literal are visible in the process list, so prefer --from-file, ' +
    '--from-env-file or --generate for passwords.\n\n' +
    'The command never replaces an existing value. If it is interrupted, run it again. If a matching binding ' +
    'exists without a value, only the value is written.\n\n' +
    'With -o yaml, -o json or -o name, the command prints the binding, which contains no value. With ' +
    '--dry-run=client and --namespace, it needs no cluster.',
  arguments: { '<name...>': 'name of the binding and of its secret; the word "generic" may come first, as in kubectl' },
  options,
  outputFormats: ['yaml', 'name'],
  examples: {
    'letterlock create secret orders-db -n shop --service-account orders --from-literal user=orders --generate password:32':
      'give the pods of the ServiceAccount orders a user name and a generated password',
    'letterlock create secret pg -n shop --service-account orders --as-secret pg-auth --generate password:32 --readable':
      'stand in for the Secret pg-auth, with a password that you can read back',
    'letterlock create secret orders-db -n shop --service-account orders --from-env-file db.env --dry-run=client -o yaml':
      'print the binding, without its values, so that you can commit it',
  },
  async run(context, { arguments: words, options: flags }) {
    const name = parseName(words);
    const dryRun = parseDryRun(flags.dryRun);
    const asSecret = parseAsSecret(name, flags);
    const serviceAccounts = checkServiceAccounts(flags.serviceAccount ?? []);
    if (serviceAccounts.length === 0 && !flags.publish)
      throw createUsageError(
        'Cannot create the secret: no ServiceAccount is given',
        'name the ServiceAccount of the pods with --service-account',
      );
    const values = await readSecretValues(context, flags);
    try {
      checkValues(name, values);
      // Like kubectl, a client-side dry run leaves the namespace out unless it was given.
      const isOffline = dryRun === 'client' && flags.namespace === undefined;
      const namespace = isOffline ? '' : await resolveNamespace(flags);
      const identity = await readOrCreateIdentity(context);
      const wanted: WantedBinding = {
        namespace,
        binding: name,
        secret: name,
        keys: [...values.keys()].toSorted(),
        serviceAccounts,
        asSecret,
        ...listIdentities(context, identity.id, flags),
      };
      if (asSecret !== undefined && !flags.publish) warnOfVariables(context, values);
      const kubectl = createKubectl(flags);
      const creation = { context, kubectl, wanted, values, replacesRetained: flags.replaceRetained };
      if (dryRun === 'server') await checkCreation(creation);
      if (dryRun !== 'none') {
        show(context, wanted, `created (${dryRun === 'server' ? 'server ' : ''}dry run)`);
        return;
      }
      using connected = await connect(context, identity, { cluster: { ...flags, namespace } });
      const { ver, isNew } = await context.progress('Creating', createBinding(creation, connected));
      show(context, wanted, isNew ? 'created' : 'unchanged');
      context.output.note([
        `Wrote version ${ver} of the secret ${name}, with the keys ${wanted.keys.join(', ')}.`,
        ...describeUse(wanted),
        ...(await describeMissingAccounts(kubectl, wanted)),
        ...describeReading(wanted, flags),
      ]);
    } finally {
      eraseValues(values);
    }
  },
});

/** Returns the binding's name. No error shows a word, because it may be a value that lacks its option. */
function parseName(words: readonly string[]): string {
  const [first = '', ...rest] = words;
  if (rest.length === 1 && ['tls', 'docker-registry'].includes(first))
    throw createUsageError(
      `Cannot create the secret: the form "${first}" is not supported`,
      'give its keys with --from-file, and its type with --publish --type',
    );
  const [name, ...more] = first === 'generic' ? rest : words;
  if (name === undefined || more.length > 0)
    throw createUsageError(
      'Cannot create the secret: expected exactly one name',
      'put the name before the options, and repeat --from-literal for each value',
    );
  if (isDnsLabel(name)) return name;
  throw createUsageError(
    'Cannot create the secret: its name must have at most 63 lower-case letters, digits and hyphens',
    'if pods refer to a Secret with another name, give that name with --as-secret',
  );
}

function parseAsSecret(binding: string, { asSecret, publish, type }: Options): AsSecret | undefined {
  if (asSecret !== undefined && !isDnsSubdomain(asSecret))
    throw createUsageError('Cannot use --as-secret: expected the name of a Secret', 'for example: --as-secret pg-auth');
  if (publish) return { name: asSecret ?? binding, publish, ...(type === undefined ? {} : { type }) };
  if (type !== undefined && type !== 'Opaque')
    throw createUsageError('Cannot use --type: only a published Secret has a type', 'add --publish, or leave it out');
  return asSecret === undefined ? undefined : { name: asSecret };
}

function show(context: Context, wanted: WantedBinding, outcome: string): void {
  const manifest = buildManifest(wanted);
  const { output } = context;
  if (output.format === 'table' && !output.isQuiet) output.fields([`${bindingResource}/${wanted.binding} ${outcome}`]);
  else printManifest(context, wanted.namespace === '' ? { ...manifest, metadata: { name: wanted.binding } } : manifest);
}

function describeUse({ namespace, binding, secret, keys, serviceAccounts, asSecret }: WantedBinding): string[] {
  if (asSecret?.publish === true) {
    const command = suggestKubectl(`-n ${namespace} describe lsb ${binding}`);
    return [`The publisher creates the Secret ${asSecret.name}. The condition Published shows its state: ${command}`];
  }
  return [
    'A pod receives the secret if its template has:',
    `  metadata.annotations: ${injectKey}: "true"`,
    `  spec.serviceAccountName: ${serviceAccounts.join(' or ')}`,
    ...(asSecret === undefined
      ? ['The values are then in these files:', ...keys.map((key) => `  ${agentPaths.secrets}/${secret}/${key}`)]
      : [`The pod then refers to the Secret ${asSecret.name} as usual, with secretKeyRef, envFrom or a volume.`]),
  ];
}

async function describeMissingAccounts(kubectl: Kubectl, wanted: WantedBinding): Promise<string[]> {
  const { namespace, serviceAccounts } = wanted;
  const { isOk, stdout } = await kubectl(['get', 'serviceaccounts', '-n', namespace, '-o', 'name']);
  const existing = new Set(stdout.split('\n'));
  return (isOk ? serviceAccounts : [])
    .filter((name) => !existing.has(`serviceaccount/${name}`))
    .map((name) => `The ServiceAccount ${name} does not exist yet. Create it together with the workload.`);
}

function describeReading({ namespace, binding, secret, recipients }: WantedBinding, flags: Options): string[] {
  if (flags.readable) return [`To read the values: letterlock secret read ${secret} --binding ${namespace}/${binding}`];
  const isUnknown = flags.generate !== undefined && recipients.length === 0 && !flags.publish;
  return isUnknown ? ['Only pods can read the generated values. To read them, add your key to spec.recipients.'] : [];
}
