/**
 * One file per open in progress: the claim id and every request sent under it, on the disk before the request leaves. Removed
 * only after the acknowledgement is answered: whoever loses a claim id loses the content.
 * @module
 */
import { existsSync, readdirSync, rmSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { answer, array, matching, optional } from '@letterlock/protocol';
import { syncFolder } from '../files/write-file.ts';
import { anyText, readJsonFile, writeJsonFile } from './json-file.ts';

const claim = answer({
  /** Id of the wrap, 22 characters. */
  id: anyText,
  cid: matching(/^[A-Za-z0-9_-]{22}$/, 'a claim id'),
  /** Hashes of the open requests that were sent, in order, 43 characters each. */
  sentBodyHashes: array(anyText, Infinity),
  origin: anyText,
  /** Thumbprint of its instance key; absent in files of older releases. */
  fingerprint: optional(anyText),
  /** Identity that opens. */
  reader: anyText,
  /** Where the content is safe, once it is: then only the acknowledgement is missing. */
  savedTo: optional(anyText),
});
export type Claim = ReturnType<typeof claim>;

/** `claims/` of the state folder. */
export class ClaimsFolder {
  readonly path: string;

  constructor(stateFolder: string) {
    this.path = join(stateFolder, 'claims');
  }

  find(id: string): Claim | undefined {
    return readJsonFile(this.#file(id), claim);
  }

  /** The claim is on the disk when this returns. */
  save(kept: Claim): void {
    writeJsonFile(this.#file(kept.id), kept);
  }

  remove(id: string): void {
    // Where the folder cannot be read, no claim was stored.
    if (!existsSync(this.#file(id))) return;
    rmSync(this.#file(id), { force: true });
    syncFolder(this.path);
  }

  /** Ids of the opens in progress that last sent something at this time or later. */
  idsSince(seconds: number): readonly string[] {
    try {
      return readdirSync(this.path)
        .filter((name) => /^[A-Za-z0-9_-]{22}\.json$/.test(name))
        .filter((name) => statSync(join(this.path, name)).mtimeMs >= seconds * 1000)
        .map((name) => name.slice(0, 22));
    } catch {
      return [];
    }
  }

  #file(id: string): string {
    // The id becomes a file name.
    if (!/^[A-Za-z0-9_-]{22}$/.test(id)) throw new TypeError('Cannot name a claim: a wrap id has 22 characters');
    return join(this.path, `${id}.json`);
  }
}
