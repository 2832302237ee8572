/**
 * `letterlock secret list`, `versions` and `destroy`. The other `secret` commands have their own files.
 * @module
 */
import type { ListedSecret } from '@letterlock/client';
import { isProblemError } from '@letterlock/protocol';
import { listVersions } from '../../binding-change/list-versions.ts';
import { openBindingSession } from '../../binding-change/session.ts';
import { clusterOptions } from '../../kubernetes/kubectl.ts';
import { namespaceOption } from '../../kubernetes/namespace.ts';
import { resolveBindingSecret } from '../../secrets/binding-names.ts';
import { suggest } from '../../errors/suggested-commands.ts';
import { connect } from '../../connection/connect.ts';
import { CommandError } from '../../errors/exit-status.ts';
import { listSecretsBelow } from '../../secret-folders/list-below.ts';
import { requireOption } from '../../identities/other-identities.ts';
import { describeState, readInstanceKey } from '../../wraps/receipts.ts';
import { runSecretOperation } from '../../wraps/refusals.ts';
import { describeIdentities } from '../../identities/revoked-identities.ts';
import { checkSecretPath, parseVersion, refuseWithoutBinding } from '../../secrets/secret-options.ts';
import { formatTime } from '../../terminal/time-text.ts';
import { defineCommand } from '../../program/command.ts';

export const secretListCommand = defineCommand({
  description:
    'Lists the secrets for which you have the permission list, read or write, and the folders that lead to them. ' +
    'Folders end with a slash.\n\n' +
    'The STATE column marks a secret whose latest version has expired or was destroyed, and a folder in which ' +
    'nothing can be read any more. Destroyed entries with no readable version are left out unless you give ' +
    '--all.',
  arguments: { '[path]': 'the folder to list; default: the top level' },
  options: {
    '-r, --recursive': 'list the secrets in all subfolders too, instead of the folders',
    '--all': 'also list the secrets and folders that were destroyed',
  },
  examples: {
    'letterlock secret list': 'list the top level',
    'letterlock secret list team-a --recursive': 'list every secret below a folder',
    'letterlock secret list team-a/db -o json': 'list a folder as JSON',
  },
  async run(context, { arguments: [input], options }) {
    // Accept a trailing slash, because `secret list` itself prints folders with a trailing slash.
    const path = input === undefined ? undefined : checkSecretPath(input.replace(/\/$/, ''));
    using connected = await connect(context);
    const listing = options.recursive
      ? listSecretsBelow(context, connected, path)
      : connected.client.listSecrets({ path, signal: context.signal });
    const listed = await context.progress('Listing', listing);
    const shown = listed.filter((item) => options.all || item.state !== 'DESTROYED' || item.hasOlderVersions);
    const items = shown.map((item) => ({ ...item, path: item.ver === undefined ? `${item.path}/` : item.path }));
    const head = ['PATH', 'VERSION', ...(items.some(({ state }) => state !== undefined) ? ['STATE'] : [])];
    context.output.list('secrets', items, head, (item) =>
      [item.path, String(item.ver ?? ''), describeListedState(item)].slice(0, head.length),
    );
    const hidden = listed.length - shown.length;
    if (hidden > 0) {
      context.output.note(
        `${hidden} destroyed ${hidden === 1 ? 'entry is' : 'entries are'} left out. Add --all to see all.`,
      );
    }
  },
});

function describeListedState({ state, hasOlderVersions }: ListedSecret): string {
  if (state === undefined) return '';
  return `${stateWords[state]}${hasOlderVersions === true ? ', older versions remain' : ''}`;
}

const stateWords = { STORED: 'stored', EXPIRED: 'expired', DESTROYED: 'destroyed' } as const;

export const secretVersionsCommand = defineCommand({
  description:
    'Lists the newest version first. You need the permission list, read or write on the path. With --binding, you ' +
    'must be a writer or a recipient of the secret instead.',
  arguments: { '<path>': "path of the secret; with --binding, the secret's name" },
  options: {
    '--binding <namespace/name>': "list the versions of a SecretBinding's secret",
    ...namespaceOption,
    ...clusterOptions,
  },
  examples: {
    'letterlock secret versions team-a/db/password': "show each version's state, expiry and writer",
    'letterlock secret versions db --binding shop/orders-db': "show the versions of a binding's secret",
  },
  async run(context, { arguments: [input = ''], options }) {
    if (options.binding !== undefined) {
      const place = await resolveBindingSecret('list versions', options.binding, input, options);
      using session = await openBindingSession(context, place, options);
      await listVersions(session, place);
      return;
    }
    refuseWithoutBinding('list versions', options);
    const path = checkSecretPath(input);
    using connected = await connect(context);
    const listing = connected.client.secretVersions(path, { signal: context.signal });
    const versions = await runSecretOperation(context, path, 'Listing', listing);
    const writers = await describeIdentities(
      context,
      connected.client,
      versions.map(({ wrt }) => wrt),
    );
    const items = versions.map(({ ver, st, at, exp, wrt }) => ({
      ver,
      state: st,
      at,
      expiresAt: exp,
      writer: wrt,
      writerRevoked: writers.mark(wrt).revoked,
    }));
    context.output.list('versions', items, ['VERSION', 'STATE', 'SINCE', 'EXPIRES', 'WRITER'], (item) => [
      String(item.ver),
      stateWords[item.state],
      formatTime(item.at),
      item.expiresAt === undefined ? 'never' : formatTime(item.expiresAt),
      writers.label(item.writer),
    ]);
  },
});

export const secretDestroyCommand = defineCommand({
  description:
    "Deletes the version's ciphertext and every reader's encrypted key. This cannot be undone. Other versions " +
    'remain, and the version number is not reused. You need the permission destroy.\n\n' +
    'To destroy all versions of a secret or a folder, use "letterlock secret remove PATH".',
  arguments: { '<path>': 'path of the secret' },
  options: { '--ver <number>': 'the version to destroy' },
  examples: { 'letterlock secret destroy team-a/db/password --ver 3': 'permanently destroy version 3' },
  async run(context, { arguments: [input = ''], options }) {
    const path = checkSecretPath(input);
    const advice = `the number of the version to destroy ("${suggest(`secret versions ${path}`)}" lists the versions); to destroy all versions instead, run "${suggest(`secret remove ${path}`)}"`;
    const ver = parseVersion(requireOption(options.ver, '--ver', advice));
    using connected = await connect(context);
    const { signal } = context;
    // JSON output includes the service's public key. Fetch that key before destroying the version. If the fetch came
    // afterwards and failed, the command would report an error although the version was destroyed.
    const instanceKey = context.output.isJson ? await readInstanceKey(connected, signal) : undefined;
    const destroying = connected.client.destroySecret(path, ver, { signal }).catch(async (error: unknown) => {
      if (!isProblemError(error) || error.code !== 'not_found') throw error;
      const isSecret = await connected.client.secretVersions(path, { signal }).then(
        () => true,
        () => false,
      );
      const below = isSecret ? [] : await connected.client.listSecrets({ path, signal }).catch(() => []);
      if (below.length === 0) throw error;
      const next = `remove the folder and all its secrets: ${suggest(`secret remove ${path} --recursive`)}`;
      throw new CommandError('denied', `Cannot destroy a version of ${path}: it is a folder`, next, error);
    });
    const receipt = await runSecretOperation(context, path, 'Destroying', destroying);
    const proof = instanceKey === undefined ? undefined : { receipt: receipt.jws, instanceKey };
    context.output.result({ path, ver, state: receipt.st, at: receipt.at, ...proof }, [
      ['state', describeState(receipt)],
      ['path', path],
      ['version', String(ver)],
    ]);
  },
});
