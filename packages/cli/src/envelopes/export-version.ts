/** Creates a SecretEnvelope from a stored version, whose values the writer need not know. @module */
import { setTimeout as sleep } from 'node:timers/promises';
import {
  toSecretEnvelope,
  type BindingSecretName,
  type SecretEnvelope,
  type VerifiedSecretEnvelope,
} from '@letterlock/client';
import { formatBindingPath, type KeyHolder } from '@letterlock/protocol';
import { explainChange } from '../binding-change/explain-change.ts';
import { resolveHolders } from '../binding-change/resolve-holders.ts';
import { openBindingSession } from '../binding-change/session.ts';
import { warnOfLeftOut } from '../binding-write/explain-holders.ts';
import { createUsageError } from '../errors/exit-status.ts';
import type { Context } from '../program/context.ts';
import { eraseValues, hasValueSources, readSecretValues, type ValueSources } from '../secrets/secret-values.ts';
import { formatTime } from '../terminal/time-text.ts';

export type ExportOptions = ValueSources &
  Parameters<typeof openBindingSession>[2] & {
    readonly fromVersion: string;
    readonly remove: readonly string[] | undefined;
  };

/** The longest wait for the service's clock to pass the signing time of the replaced envelope. */
const maxWaitSeconds = 3;

/**
 * Signs the values of a stored version again, with any changes that the options give. Nothing is stored.
 * @param previous - The envelope that the new one replaces.
 * @throws CommandError if the version does not exist, or if this identity may not export it.
 */
export async function exportVersion(
  context: Context,
  place: BindingSecretName,
  options: ExportOptions,
  previous: VerifiedSecretEnvelope | undefined,
): Promise<{ readonly envelope: SecretEnvelope; readonly keyHeldBy: KeyHolder }> {
  const { output, signal } = context;
  const ver = parseFromVersion(options.fromVersion, place);
  const values = hasValueSources(options) ? await readSecretValues(context, options) : undefined;
  try {
    using session = await openBindingSession(context, place, options);
    const { client, identity: writer } = session.connected;
    const holders = resolveHolders(session, place);
    const waitSeconds = previous === undefined ? 0 : previous.signedAt + 1 - (await client.serverSeconds({ signal }));
    if (waitSeconds > 0 && waitSeconds <= maxWaitSeconds) await sleep(waitSeconds * 1000, undefined, { signal });
    const change = { ver, values, remove: options.remove };
    const exporting = client.exportBindingSecret({ ...place, ...holders.options, ...change, signal });
    const exported = await context.progress('Exporting', exporting).catch((error: unknown) => {
      throw explainChange(session, place, holders, 'export', error);
    });
    const envelope = toSecretEnvelope({ envelope: exported.envelope, keys: exported.keys, writer });
    warnOfLeftOut(context, place, exported.leftOut);
    if (previous !== undefined && ver === undefined) {
      const path = formatBindingPath(place.namespace, place.binding, place.secret);
      const [latest] = await client.secretVersions(path, { signal });
      if (latest !== undefined && previous.signedAt > latest.at) {
        output.warn(
          `The replaced envelope was signed at ${formatTime(previous.signedAt)}, after the latest version was stored. If it has not been applied yet, the new envelope lacks its changes. To keep them, restore the file and apply it first.`,
        );
      }
    }
    output.note(`The envelope starts from version ${exported.fromVersion}. Commit or apply it to store it.`);
    return { envelope, keyHeldBy: holders.options.keyHeldBy };
  } finally {
    if (values !== undefined) eraseValues(values);
  }
}

/** Parses the value of `--from-version`, and returns undefined for `latest`. */
function parseFromVersion(text: string, { namespace, binding, secret }: BindingSecretName): number | undefined {
  if (text === 'latest') return undefined;
  if (/^[1-9]\d{0,14}$/.test(text)) return Number(text);
  throw createUsageError(
    'Cannot use --from-version: expected a version number or "latest"',
    `see "letterlock secret versions ${secret} --binding ${namespace}/${binding}"`,
  );
}
