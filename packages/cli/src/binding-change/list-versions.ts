/** Lists the versions of a binding's secret, with the names that the binding has for their writers. @module */
import type { BindingSecretName } from '@letterlock/client';
import { formatBindingPath } from '@letterlock/protocol';
import { describeIdentities } from '../identities/revoked-identities.ts';
import { formatTime } from '../terminal/time-text.ts';
import { explainChange } from './explain-change.ts';
import { requireVersionedSecret } from './resolve-holders.ts';
import type { BindingSession } from './session.ts';

/** Prints the versions of a secret, the newest first. */
export async function listVersions(session: BindingSession, place: BindingSecretName): Promise<void> {
  const { context, connected, spec } = session;
  const { client } = connected;
  if (spec !== undefined) requireVersionedSecret(place, spec);
  const listing = client.secretVersions(formatBindingPath(place.namespace, place.binding, place.secret), {
    signal: context.signal,
  });
  const versions = await context.progress('Listing', listing).catch((error: unknown) => {
    throw explainChange(session, place, undefined, 'list the versions of', error);
  });
  const writers = await describeIdentities(
    context,
    client,
    versions.map(({ wrt }) => wrt),
  );
  const names = new Map(spec?.writers?.identities?.map(({ thumbprint, name }) => [thumbprint, name]));
  const items = versions.map(({ ver, st, at, exp, wrt, by, via }) => ({
    ver,
    state: st,
    at,
    expiresAt: exp,
    writer: wrt,
    writerName: names.get(wrt) ?? by,
    writerRevoked: writers.mark(wrt).revoked,
    via,
  }));
  context.output.list('versions', items, ['VERSION', 'STATE', 'SINCE', 'WRITER'], (item) => {
    const { writerName, writer, writerRevoked, via } = item;
    const label = writerName === undefined ? writers.label(writer) : `${writerName}${writerRevoked ? ' revoked' : ''}`;
    return [
      String(item.ver),
      item.state.toLowerCase(),
      formatTime(item.at),
      via === undefined ? label : `${label}, in a SecretEnvelope`,
    ];
  });
}
