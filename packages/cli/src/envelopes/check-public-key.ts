/**
 * Checks, without a network, that a public key file suits the binding. The mistake that matters is using the service's
 * key for a binding whose values the service must never see. The service would refuse to store that envelope, but could
 * open it, and the envelope would stay in Git.
 * @module
 */
import { readdirSync, statSync } from 'node:fs';
import { join } from 'node:path';
import type { BindingSecretName, PublicKeyFile, VerifiedSecretEnvelope } from '@letterlock/client';
import type { KeyHolder } from '@letterlock/protocol';
import { CommandError, createUsageError } from '../errors/exit-status.ts';
import type { Context } from '../program/context.ts';
import { classifyOpeners } from './describe-envelope.ts';
import { listManifests, readManifestFile } from './manifest-file.ts';

/** The local information about a binding. */
export interface LocalEvidence {
  /** The value of `--key-held-by`. It overrides the other evidence, which may be out of date. */
  readonly stated: KeyHolder | undefined;
  /** The envelope that is being replaced. */
  readonly previous: VerifiedSecretEnvelope | undefined;
  /** The folders to search for the binding's manifest. */
  readonly folders: readonly string[];
}

/** The limits of the search for a binding's manifest, which must stay quick in any folder. */
const [maxFilesPerFolder, maxManifestBytes] = [200, 64 * 1024];

/**
 * Checks that a public key file agrees with everything that this machine knows about who holds the binding's key.
 * @throws A usage error that names the contradiction.
 */
export function checkPublicKey(
  context: Pick<Context, 'knownBindings'>,
  place: BindingSecretName,
  file: PublicKeyFile,
  evidence: LocalEvidence,
): void {
  const contradiction = findContradiction(context, place, file, evidence);
  if (contradiction === undefined) return;
  const override =
    evidence.stated === undefined ? `, or give "--key-held-by ${file.keyHeldBy}" if this file is right` : '';
  throw createUsageError(
    `Cannot use the public key file: it is for keyHeldBy: ${file.keyHeldBy}, but ${contradiction}`,
    `write the binding's own file with "letterlock envelope key --binding ${place.namespace}/${place.binding}"${override}`,
  );
}

function findContradiction(
  { knownBindings }: Pick<Context, 'knownBindings'>,
  place: BindingSecretName,
  file: PublicKeyFile,
  { stated, previous, folders }: LocalEvidence,
): string | undefined {
  const name = `${place.namespace}/${place.binding}`;
  if (stated !== undefined) return stated === file.keyHeldBy ? undefined : `--key-held-by says ${stated}`;
  if (file.keyHeldBy !== 'Service') return undefined;
  if (previous !== undefined && classifyOpeners(previous) === 'holders')
    return 'the envelope that would be replaced is encrypted to keepers or readers';
  if (knownBindings.forService(file.envelopeKey.instanceKey.thumbprint).get(name) !== undefined)
    return `keepers or readers held the key of ${name} when you last used it`;
  for (const path of [...new Set(folders)].flatMap((folder) => listManifestFiles(folder))) {
    const keyHeldBy = readKeyHeldBy(path, place);
    if (keyHeldBy !== undefined) return `the SecretBinding in ${path} has keyHeldBy: ${keyHeldBy}`;
  }
  return undefined;
}

function listManifestFiles(folder: string): readonly string[] {
  try {
    return readdirSync(folder, { withFileTypes: true })
      .filter((entry) => entry.isFile() && /\.(?:ya?ml|json)$/.test(entry.name))
      .slice(0, maxFilesPerFolder)
      .map(({ name }) => join(folder, name))
      .filter((path) => statSync(path).size <= maxManifestBytes);
  } catch {
    return [];
  }
}

/** Returns the binding's `keyHeldBy` if the file defines the binding with `Pod` or `Reader`. */
function readKeyHeldBy(path: string, { namespace, binding }: BindingSecretName): string | undefined {
  try {
    return listManifests(readManifestFile(path), 'SecretBinding')
      .filter(({ metadata }) => metadata?.name === binding && (metadata.namespace ?? namespace) === namespace)
      .map(({ spec }) => spec?.['keyHeldBy'])
      .find((holder) => holder === 'Pod' || holder === 'Reader');
  } catch (error) {
    // The user did not name this file, and it may be a template or anything else.
    if (error instanceof CommandError) return undefined;
    throw error;
  }
}
