/** Reads the secrets of a dotenv, JSON or YAML file. @module */
import { isUtf8 } from 'node:buffer';
import { basename } from 'node:path';
import { toUtf8 } from '@letterlock/protocol';
import { createUsageError } from '../errors/exit-status.ts';
import { suggest } from '../errors/suggested-commands.ts';
import { readInputFile } from '../files/read-file.ts';
import { parseEnvFile } from '../run/env-file.ts';
import { findNode, findText, type DocumentNode, type MappingNode } from './document.ts';
import { isExportFile, maxFileBytes, readExportFile, startsLikeExportFile } from './export-file.ts';
import { createKeyedSecret, createSingleSecret, type ImportSource, type SourceSecret } from './import-source.ts';
import { parseJson } from './parse-json.ts';
import { parseYaml } from './parse-yaml.ts';

type Format = 'dotenv' | 'json' | 'yaml';

const formats: ReadonlyMap<string, Format> = new Map([
  ['dotenv', 'dotenv'],
  ['env', 'dotenv'],
  ['json', 'json'],
  ['yaml', 'yaml'],
  ['yml', 'yaml'],
]);

/**
 * Reads a file, or standard input for `-`. The caller must erase the result.
 * @param formatName - The value of `--format`. By default, the file's name or its first line decides.
 * @throws A usage error if the file cannot be read or parsed, or holds no secret. No error quotes a value.
 */
export function readImportFile(file: string, formatName: string | undefined): ImportSource {
  if (formatName !== undefined && !formats.has(formatName))
    throw createUsageError('Cannot use --format: expected dotenv, json or yaml', 'leave it out to detect the format');
  const { bytes } = readInputFile(file, maxFileBytes, 'the file to import');
  const content = toUtf8(bytes);
  const source = file === '-' ? 'standard input' : file;
  try {
    const text = Buffer.from(content.buffer, content.byteOffset, content.length).toString();
    const format = formats.get(formatName ?? '') ?? detectFormat(file, text);
    refuseEncrypted(text, source);
    if (format !== 'dotenv' && (!isUtf8(content) || content.includes(0)))
      throw createUsageError(
        `Cannot use ${source}: it is not UTF-8 text`,
        `save it as UTF-8, or ${adviseOnWholeFile()}`,
      );
    const found =
      format === 'dotenv'
        ? readEnvFile(content, source)
        : readDocument((format === 'json' ? parseJson : parseYaml)(text, source), source);
    if (found.secrets.length > 0) return found;
    throw createUsageError(`Cannot import: ${source} holds no secrets`, 'check that this is the right file');
  } finally {
    content.fill(0);
    bytes.fill(0);
  }
}

function detectFormat(file: string, text: string): Format {
  if (startsLikeExportFile(text)) return 'json';
  const name = basename(file).toLowerCase();
  const byName = formats.get(/\.(\w+)$/.exec(name)?.[1] ?? '') ?? (name.startsWith('.env') ? 'dotenv' : undefined);
  if (byName !== undefined) return byName;
  const firstLine = /^[ \t]*([^\s#].*)/m.exec(text)?.[1] ?? '';
  if (/^(?:[{[]|\/[/*])/.test(firstLine)) return 'json';
  return /^(?:---|%YAML|[^=]*:(?:\s|$))/.test(firstLine) ? 'yaml' : 'dotenv';
}

/** Refuses a file that SOPS or dotenvx encrypted, whose ciphertexts would otherwise be imported as the values. */
function refuseEncrypted(text: string, source: string): void {
  if (/^(?:export )?DOTENV_PUBLIC_KEY\w*=/m.test(text) && /=["']?encrypted:/.test(text))
    throw createUsageError(`Cannot use ${source}: dotenvx has encrypted it`, 'decrypt it with "dotenvx decrypt" first');
  if (!/^[ \t"]*(?:sops_)?mac"?\s*[:=]\s*"?ENC\[AES256_GCM,/m.test(text)) return;
  throw createUsageError(
    `Cannot use ${source}: SOPS has encrypted it`,
    'pipe the output of "sops decrypt" to this command, and give - as the file',
  );
}

function adviseOnWholeFile(): string {
  return `store the whole file with "${suggest('secret write PATH --file FILE')}"`;
}

function readEnvFile(content: Uint8Array, source: string): ImportSource {
  const entries = parseEnvFile(content, source, { forOneValue: adviseOnWholeFile(), forBinary: adviseOnWholeFile() });
  const secret = createKeyedSecret(
    '',
    entries.map(({ name, value }) => [name, { kind: 'string', text: value }]),
  );
  const names = new Set(entries.map(({ name }) => name));
  // Passwords often have a dollar sign, so a name without braces counts only if the file defines it.
  const hasReference = (value: string): boolean =>
    /\$\{\w+[}:-]/.test(value) || value.matchAll(/\$(\w+)/g).some(([, name]) => names.has(name!));
  const notes = entries.flatMap(({ name, value, hasBackticks }) => [
    ...(hasBackticks ? [`${name} keeps its backticks`] : []),
    ...(hasReference(value) ? [`${name} refers to a variable, which is not expanded`] : []),
  ]);
  return { secrets: entries.length === 0 ? [] : [{ ...secret, notes }], omissions: [], defaultPath: undefined };
}

function readDocument(root: DocumentNode, source: string): ImportSource {
  if (root.kind !== 'mapping')
    throw createUsageError(
      `Cannot use ${source}: it does not map names to values`,
      `check --format, or ${adviseOnWholeFile()}`,
    );
  if (isExportFile(root)) return readExportFile(root, source);
  // The values of a manifest are in base64, and its other fields are not secrets.
  const items = findNode(root, 'items');
  const objects = [root, ...(items?.kind === 'list' ? items.items : [])];
  if (findNode(root, 'apiVersion') !== undefined && objects.some((each) => findText(each, 'kind') === 'Secret'))
    throw createUsageError(
      `Cannot use ${source}: it is a Kubernetes Secret`,
      `import it from its cluster with "${suggest('import secret NAME')}"`,
    );
  return { secrets: collectSecrets(root, []), omissions: [], defaultPath: undefined };
}

/**
 * Turns the values of a mapping into the keys of one secret, and each nested mapping into a secret below it. A value
 * whose name has a slash is a secret of its own.
 */
function collectSecrets({ entries }: MappingNode, names: readonly string[]): SourceSecret[] {
  const keys = [...entries].filter(([name, { kind }]) => kind !== 'mapping' && !name.includes('/'));
  const below = [...entries].flatMap(([name, node]) => {
    // An empty name gets a spelling that no path can have, so that it is reported and not merged with its parent.
    const path = [...names, name === '' ? '""' : name];
    if (node.kind !== 'mapping') return name.includes('/') ? [createSingleSecret(path.join('/'), node)] : [];
    return node.entries.size === 0 ? [createKeyedSecret(path.join('/'), [])] : collectSecrets(node, path);
  });
  return keys.length === 0 ? below : [createKeyedSecret(names.join('/'), keys), ...below];
}
