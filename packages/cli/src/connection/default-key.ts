/** Creates the user's default key when a command first needs one. @module */
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { createIdentity, type Identity } from '@letterlock/client';
import { defaultKeyFile } from '../config/settings.ts';
import { writeKeyFile } from '../files/key-file.ts';
import { runWithFileLock } from '../files/lock-file.ts';
import type { Context } from '../program/context.ts';
import { writeInOwnFolder } from '../state/own-folder.ts';
import { readIdentity, readKeys } from './connect.ts';

/**
 * Returns the identity of the chosen key. If no key is chosen, it creates `default.key` in the configuration folder,
 * where later commands find it, and reports the file on standard error.
 * @throws A usage error if the chosen key is unusable, or if the folder cannot be written.
 */
export async function readOrCreateIdentity(context: Context): Promise<Identity> {
  const { keyPath, identity: expectedId } = await context.settings();
  // A profile that expects a particular identity has lost its key, and a new key could not match.
  if (keyPath !== undefined || expectedId !== undefined) return readIdentity(context);
  const { config } = context.folders;
  const path = join(config, defaultKeyFile);
  writeInOwnFolder(config, () =>
    runWithFileLock(path, () => {
      // Another command may have created the key since the settings were read, and may already have used it.
      if (existsSync(path)) return;
      const identity = createIdentity();
      writeKeyFile(path, identity, false);
      context.output.warn(
        `Created your key ${path}, with the id ${identity.id}. It cannot be recovered if you lose it. Back it up where only you can read it.`,
      );
    }),
  );
  return readKeys(context, path);
}

/**
 * Returns the identity for a command that uses an existing binding. Only the kubectl plugin creates a missing key,
 * because scripts that run `letterlock` rely on a usage error when they fail to supply one.
 */
export function readBindingIdentity(context: Context): Promise<Identity> {
  return context.isKubectlPlugin ? readOrCreateIdentity(context) : readIdentity(context);
}
