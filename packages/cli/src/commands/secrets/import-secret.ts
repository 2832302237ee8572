/** `letterlock import secret`: moves a Kubernetes Secret into Letterlock. @module */
import { connect } from '../../connection/connect.ts';
import { readOrCreateIdentity } from '../../connection/default-key.ts';
import { createUsageError } from '../../errors/exit-status.ts';
import { clusterOptions, createKubectl } from '../../kubernetes/kubectl.ts';
import { namespaceOption, resolveNamespace } from '../../kubernetes/namespace.ts';
import {
  checkServiceAccounts,
  isDnsSubdomain,
  newBindingOptions,
  parseDryRun,
  printManifest,
} from '../../new-binding/binding-options.ts';
import { defineCommand } from '../../program/command.ts';
import type { Context } from '../../program/context.ts';
import { importSecret, type ImportReport } from '../../secret-import/import-secret.ts';
import { isDnsLabel } from '../../secrets/binding-names.ts';
import { escapeForTerminal } from '../../terminal/escape-for-terminal.ts';

export const importSecretCommand = defineCommand({
  description:
    'Finds the workloads that use a Secret, creates a SecretBinding that stands in for the Secret (asSecret) for ' +
    'their ServiceAccounts, and copies the values unchanged. It then lists what to change and restart. It never ' +
    'changes or deletes the Secret or a workload.\n\n' +
    'Run the command again to see which pods still use the Secret, and whether you can delete it. Such a run ' +
    'writes nothing. The command cannot detect a program that reads the Secret from the API server.\n\n' +
    'With -o yaml, the command prints the binding, which contains no value. Every dry run reads the cluster.',
  arguments: { '<name>': 'name of the Kubernetes Secret' },
  options: {
    '--binding <name>': "name of the binding and of its secret; default: the Secret's name, with hyphens for dots",
    '--service-account <name...>':
      'further ServiceAccounts that receive the values. Name default to accept that other workloads share it',
    '--publish':
      'have Letterlock maintain a real Secret, for image pull secrets, Ingresses and other uses that need one',
    ...newBindingOptions,
    ...namespaceOption,
    ...clusterOptions,
  },
  outputFormats: ['yaml', 'name'],
  examples: {
    'letterlock import secret pg-auth -n shop --dry-run=client': 'show the workloads and the steps, and change nothing',
    'letterlock import secret pg-auth -n shop': 'import the Secret, or show the progress of its import',
    'letterlock import secret web-tls -n shop --publish': 'import a Secret that an Ingress uses',
  },
  async run(context, { arguments: [name = ''], options: flags }) {
    const { binding } = flags;
    if (!isDnsSubdomain(name))
      throw createUsageError('Cannot import: expected the name of a Secret', 'give its namespace with --namespace');
    if (binding !== undefined && !isDnsLabel(binding))
      throw createUsageError(
        'Cannot use --binding: expected at most 63 lower-case letters, digits and hyphens',
        "the binding is always in the Secret's namespace",
      );
    const dryRun = parseDryRun(flags.dryRun);
    const serviceAccounts = checkServiceAccounts(flags.serviceAccount ?? []);
    const namespace = await resolveNamespace(flags);
    const report = await importSecret({
      context,
      kubectl: createKubectl(flags),
      readIdentity: () => readOrCreateIdentity(context),
      connect: (identity) => connect(context, identity, { cluster: { ...flags, namespace } }),
      namespace,
      name,
      binding,
      serviceAccounts,
      isPublished: flags.publish,
      dryRun,
      flags,
    });
    if (['yaml', 'name'].includes(context.output.format)) printManifest(context, report.manifest);
    else showReport(context, report, dryRun !== 'none');
  },
});

const conclusions: Readonly<Record<ImportReport['state'], string>> = {
  InUse: 'Do not delete the Secret yet. After these steps, run this command again to check.',
  Deletable:
    'No workload needs the Secret any more, so you can delete it, unless a program reads it from the API server.',
  Deleted: 'The Secret has been deleted.',
  AwaitingAdoption: 'Do not delete the Secret. It stays, and Letterlock maintains it after these steps.',
  Published: 'Letterlock maintains the Secret. Do not delete it.',
};

function showReport({ output }: Context, report: ImportReport, isDryRun: boolean): void {
  const { claim, uses, state, steps, isImported } = report;
  const { namespace, name: binding, serviceAccountNames: serviceAccounts } = claim.binding;
  const pods = [...uses.users, ...uses.bystanders].flatMap(({ oldPods }) => oldPods);
  const workloads = uses.users.map(({ name, serviceAccount }) => ({ name, serviceAccount }));
  const outcome = isImported ? (isDryRun ? 'would be imported (dry run)' : 'imported') : 'imported earlier';
  output.result(
    {
      namespace,
      secret: claim.name,
      binding,
      keys: claim.keys,
      serviceAccounts,
      imported: isImported && !isDryRun,
      state,
      workloads,
      podsUsingSecret: pods,
      steps: steps.map((step) => ({ ...step })),
    },
    [
      ['binding', `${namespace}/${binding}`],
      ['secret', `${claim.name}, ${outcome}`],
      ['keys', claim.keys.join(', ')],
      ['used by', workloads.map(({ name, serviceAccount }) => `${name} (ServiceAccount ${serviceAccount})`)],
      ['old pods', claim.isPublished || pods.length === 0 ? undefined : `${pods.join(', ')} (still on the Secret)`],
    ],
  );
  if (output.isJson || output.isQuiet) return;
  const lines = [
    '',
    isImported && isDryRun ? 'Nothing was changed. These steps would follow the import:' : conclusions[state],
    ...steps.flatMap(({ text, commands }, index) => [
      `${index + 1}. ${escapeForTerminal(text)}.`,
      ...commands.map((command) => `     ${escapeForTerminal(command)}`),
    ]),
  ];
  output.text(`${lines.join('\n')}\n`);
}
