/**
 * Writes a SecretEnvelope to a file. In an existing file, only the `spec` of the same secret's envelope is replaced, so
 * that labels, annotations, comments and other objects stay as they are.
 * @module
 */
import { existsSync, realpathSync, statSync } from 'node:fs';
import {
  IntegrityError,
  verifySecretEnvelope,
  type BindingSecretName,
  type SecretEnvelope,
  type VerifiedSecretEnvelope,
} from '@letterlock/client';
import { isMap, isScalar, stringify } from 'yaml';
import { createUsageError } from '../errors/exit-status.ts';
import { checkTarget, writeFileAtomically } from '../files/write-file.ts';
import { readManifestFile, type ManifestFile } from './manifest-file.ts';

/** The file that `--out` names. */
export interface EnvelopeFile {
  /** The envelope that will be replaced. Undefined if there is none, or if it is damaged. */
  readonly previous: VerifiedSecretEnvelope | undefined;
  write(envelope: SecretEnvelope): void;
}

/** Formats a value as YAML that kubectl reads correctly. In its YAML 1.1, an unquoted `y` or `on` is a boolean. */
export function formatYaml(value: object): string {
  return stringify(value, { version: '1.1', lineWidth: 0 });
}

/**
 * Checks that an envelope can be written to a file, and reads the envelope that it will replace.
 * @throws A usage error if the file has content, but not exactly one envelope for this secret.
 */
export function openEnvelopeFile(path: string, place: BindingSecretName): EnvelopeFile {
  const target = existsSync(path) ? realpathSync(path) : path;
  checkTarget(target, true);
  const save = (text: string): void => writeFileAtomically(target, text, { isReplacing: true, mode: 0o644 });
  const file = existsSync(target) && statSync(target).size > 0 ? readManifestFile(target) : undefined;
  if (file === undefined || file.text.trim() === '') {
    const format = path.endsWith('.json') ? formatJson : formatYaml;
    return { previous: undefined, write: (envelope) => save(format(envelope)) };
  }
  const matches = file.documents.filter(
    ({ manifest: { kind, metadata, spec } }) =>
      kind === 'SecretEnvelope' &&
      (metadata?.namespace ?? place.namespace) === place.namespace &&
      spec?.['binding'] === place.binding &&
      spec['secret'] === place.secret,
  );
  const [match] = matches;
  if (match === undefined || matches.length > 1) {
    throw createUsageError(
      `Cannot write ${path}: it exists, and has ${match === undefined ? 'no' : 'more than one'} SecretEnvelope for the secret ${place.secret} of ${place.namespace}/${place.binding}`,
      'name another file',
    );
  }
  return { previous: verifyIfIntact(match.manifest), write: ({ spec }) => save(replaceSpec(file.text, match, spec)) };
}

const formatJson = (value: object): string => `${JSON.stringify(value, undefined, 2)}\n`;

function verifyIfIntact(manifest: object): VerifiedSecretEnvelope | undefined {
  try {
    return verifySecretEnvelope(manifest);
  } catch (error) {
    if (error instanceof IntegrityError) return undefined;
    throw error;
  }
}

function replaceSpec(text: string, { parsed, manifest }: ManifestFile['documents'][number], spec: object): string {
  const root = parsed.contents!;
  const pair =
    isMap(root) && root.flow !== true ? root.items.find(({ key }) => isScalar(key) && key.value === 'spec') : undefined;
  const [start, end] = pair === undefined ? root.range : [pair.key.range[0], pair.value!.range[1]];
  const indentation = /[ ]*$/.exec(text.slice(text.lastIndexOf('\n', start) + 1, start))![0];
  const lineBreak = text.includes('\r\n') ? '\r\n' : '\n';
  const lines = (pair === undefined ? formatJson({ ...manifest, spec }) : formatYaml({ spec })).trimEnd().split('\n');
  const rest = text.slice(start + text.slice(start, end).trimEnd().length);
  return `${text.slice(0, start)}${lines.join(`${lineBreak}${indentation}`)}${rest}`;
}
