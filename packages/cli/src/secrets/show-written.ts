/** Prints the result of writing a version of a secret at a path. @module */
import type { WrittenSecret } from '@letterlock/client';
import { formatNameAndId } from '../identities/other-identities.ts';
import type { Context } from '../program/context.ts';
import { formatTime } from '../terminal/time-text.ts';
import { warnOfDropped } from './lost-readers.ts';

/** Prints the version and its readers, and warns about the revoked readers in `dropped`. */
export function showWritten(context: Context, written: WrittenSecret, dropped: readonly string[]): void {
  const { path, ver, header, envelopeHash, receipt } = written;
  const to = header.rcp.map((entry) => entry.slice('k:'.length));
  const left = dropped.length === 0 ? {} : { dropped };
  context.output.result({ path, ver, to, ...left, expiresAt: header.exp, envelopeHash, receipt: receipt.jws }, [
    ['version', String(ver)],
    ['path', path],
    ['for', to.map((id) => formatNameAndId(context, id))],
    ['expires', header.exp === undefined ? 'never' : formatTime(header.exp)],
  ]);
  warnOfDropped(context, dropped);
}
