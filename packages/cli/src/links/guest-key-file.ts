/**
 * Stores the keys with which this machine opens a link, so that an interrupted `letterlock link open` shows the same
 * code again. The keys serve one link, and their file is deleted once that link is over.
 * @module
 */
import { rmSync } from 'node:fs';
import { join } from 'node:path';
import { createGuestKeys, type GuestKeys } from '@letterlock/client/guest';
import { openObject } from '@letterlock/protocol';
import type { Context } from '../program/context.ts';
import { anyText, readJsonFile, writeJsonFile } from '../state/json-file.ts';

const privateKey = openObject({ crv: anyText, d: anyText, kty: anyText, x: anyText, y: anyText });
const savedKeys = openObject({ id: anyText, keyset: anyText, openingKey: privateKey, signingKey: privateKey });

/** Returns the saved keys for a link, or undefined if this machine has not opened the link. */
export async function readGuestKeys(context: Context, linkId: string): Promise<GuestKeys | undefined> {
  const saved = readJsonFile(getPath(context, linkId), savedKeys);
  if (saved === undefined) return undefined;
  const { subtle } = crypto;
  return {
    id: saved.id,
    keyset: saved.keyset,
    signingKey: await subtle.importKey('jwk', saved.signingKey, { name: 'ECDSA', namedCurve: 'P-256' }, false, [
      'sign',
    ]),
    openingKey: await subtle.importKey('jwk', saved.openingKey, { name: 'ECDH', namedCurve: 'P-256' }, false, [
      'deriveBits',
    ]),
  };
}

/** Creates the keys for a link, and returns them once their file is on disk. */
export async function saveNewGuestKeys(context: Context, linkId: string): Promise<GuestKeys> {
  const keys = await createGuestKeys({ isExtractable: true });
  const signingKey = await crypto.subtle.exportKey('jwk', keys.signingKey);
  const openingKey = await crypto.subtle.exportKey('jwk', keys.openingKey);
  writeJsonFile(getPath(context, linkId), { ...keys, signingKey, openingKey });
  return keys;
}

/** Deletes the saved keys for a link, if there are any. */
export function removeGuestKeys(context: Context, linkId: string): void {
  rmSync(getPath(context, linkId), { force: true });
}

function getPath({ folders }: Context, linkId: string): string {
  return join(folders.state, 'links', `${linkId}.json`);
}
