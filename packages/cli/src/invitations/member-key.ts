/**
 * Creates or finds the key with which this machine accepts an invitation. The files are named after the invitation, so
 * a repeated `letterlock join` shows the same code, and no other key is ever replaced.
 * @module
 */
import { existsSync } from 'node:fs';
import { dirname, join, resolve } from 'node:path';
import { createIdentity, type Identity } from '@letterlock/client';
import { openObject } from '@letterlock/protocol';
import { isAdminName } from '../files/admin-files.ts';
import { writeKeyFile } from '../files/key-file.ts';
import { runWithFileLock } from '../files/lock-file.ts';
import type { Context } from '../program/context.ts';
import { anyText, readJsonFile, writeJsonFile } from '../state/json-file.ts';
import { writeInOwnFolder } from '../state/own-folder.ts';

/** Returns the path of the key that belongs to an invitation. The file may not exist yet. */
export function getMemberKeyPath({ folders }: Context, linkId: string, name: string | undefined): string {
  // The name comes from the invitation, so it must not be able to choose another folder.
  return resolve(folders.config, 'keys', `${name !== undefined && isAdminName(name) ? name : 'member'}-${linkId}.key`);
}

/** Creates a key file unless it exists. */
export function createMissingKey(path: string): void {
  writeInOwnFolder(dirname(path), () =>
    runWithFileLock(path, () => {
      if (!existsSync(path)) writeKeyFile(path, createIdentity(), false);
    }),
  );
}

/**
 * Returns the keyset that this machine offers for an invitation. The service accepts one keyset for each key, and no
 * two signatures are equal, so the first keyset is saved.
 * @param build - Signs a keyset. It is called only if none is saved.
 */
export async function readOrSaveKeyset(
  { folders }: Context,
  linkId: string,
  { id }: Identity,
  build: () => Promise<string>,
): Promise<string> {
  const path = join(folders.state, 'invitations', `${linkId}-${id}.json`);
  const read = (): string | undefined => readJsonFile(path, openObject({ keyset: anyText }))?.keyset;
  const saved = read();
  if (saved !== undefined) return saved;
  const keyset = await build();
  writeInOwnFolder(dirname(path), () =>
    runWithFileLock(path, () => {
      if (!existsSync(path)) writeJsonFile(path, { keyset });
    }),
  );
  return read() ?? keyset;
}
