/**
 * Reads the values that `letterlock init` needs from the cluster, so that an admin who uses kubectl need not copy them.
 * @module
 */
import { parse } from 'yaml';
import type { ReachedCluster } from '../connection/admin-cluster-route.ts';
import { CommandError } from '../errors/exit-status.ts';
import { parseAdminCertificates, type AdminCertificate } from '../files/admin-files.ts';
import { read, readLog } from '../kubernetes/kubectl.ts';
import { serverContainerName, serverName } from '../kubernetes/objects.ts';
import type { Context } from '../program/context.ts';
import { confirm } from '../terminal/prompt.ts';

/** The admins of a new service, and the number of them that unsealing needs. */
export interface InitialAdmins {
  readonly admins: readonly AdminCertificate[];
  readonly threshold: number;
}

/**
 * Returns the boot fingerprint in the log of the first server pod. The log comes from the API server, so a process that
 * intercepts the forwarded port cannot choose it.
 * @throws CommandError if the log cannot be read or has no boot fingerprint.
 */
export async function readLoggedBoot({ kubectl, installation, pods: [{ name }] }: ReachedCluster): Promise<string> {
  const lines = await readLog(kubectl, {
    namespace: installation.namespace,
    pod: name,
    container: serverContainerName,
  });
  for (const line of lines.filter((each) => each.startsWith('{') && each.includes('"Listening"')).toReversed()) {
    const { msg, boot } = JSON.parse(line) as Readonly<Record<string, unknown>>;
    if (msg === 'Listening' && typeof boot === 'string') return boot;
  }
  throw new CommandError(
    'unavailable',
    `Cannot initialise: the log of ${name} has no boot fingerprint`,
    'if the log level is above info, copy the "boot" line from that log, and give it with --boot',
  );
}

/**
 * Completes the admins and the threshold from the chart's ConfigMaps, and asks the admin to confirm them. Anyone who
 * can change the chart's values can add an admin there, so they are never used unseen.
 * @param given - The values from the command line, which are used as they are.
 * @throws A usage error if there is no terminal to ask at, or an integrity error if the admin declines.
 */
export async function confirmInitialAdmins(
  context: Context,
  through: ReachedCluster,
  given: { readonly admins: InitialAdmins['admins']; readonly threshold: number | undefined },
): Promise<InitialAdmins> {
  if (given.admins.length > 0 && given.threshold !== undefined) return { ...given, threshold: given.threshold };
  const admins =
    given.admins.length > 0
      ? given.admins
      : parseAdminCertificates(Object.values(await readData(through, 'letterlock-admins')).join('\n'));
  const threshold = given.threshold ?? (await readThreshold(through));
  const question = [
    `The service will have these admins, and any ${threshold} of them can unseal it:`,
    ...admins.map(({ id, name }) => `  ${id} ${name ?? ''}`.trimEnd()),
    'Compare each id with the one that its admin gave you.',
  ];
  if (await confirm(context.terminal, question, `give --certificates and --threshold ${threshold}`))
    return { admins, threshold };
  throw new CommandError('integrity', 'Cannot initialise: the admins were not accepted');
}

async function readThreshold(through: ReachedCluster): Promise<number> {
  const text = (await readData(through, serverName))['letterlock.yaml'] ?? '';
  return Number((parse(text) as { readonly init?: { readonly threshold?: unknown } } | null)?.init?.threshold ?? 1);
}

async function readData({ kubectl, installation }: ReachedCluster, name: string) {
  const words = ['configmap', name, '-n', installation.namespace];
  const found = await read<{ readonly data?: Readonly<Record<string, string>> }>(kubectl, words);
  if (found?.data !== undefined) return found.data;
  throw new CommandError(
    'gone',
    `Cannot initialise: the ConfigMap ${installation.namespace}/${name} is missing or empty`,
    'give --certificates and --threshold',
  );
}
