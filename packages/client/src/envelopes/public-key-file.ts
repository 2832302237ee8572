/**
 * Formats and parses the public key file, from which a writer creates SecretEnvelopes offline. The file has lines of
 * `name: value`. Its readable lines are checked against its signed lines, so that they cannot mislead a reviewer.
 * @mutated
 * @module
 */
import { importVerifyingKey, verifyKeyset, type Keyset } from '@letterlock/crypto';
import {
  canonicalize,
  keyHolders,
  limits,
  ProblemError,
  publicJwk,
  readClaims,
  translateProblem,
  type KeyHolder,
} from '@letterlock/protocol';
import * as kinds from '../arguments/argument-kinds.ts';
import { checkArguments } from '../arguments/check-arguments.ts';
import type { BindingPlace } from '../bindings/key-holders.ts';
import { IntegrityError } from '../errors.ts';
import { readEnvelopeKeyStatement, type EnvelopeKey } from './envelope-key.ts';

/** The content of a public key file: the service's envelope key, or the keysets of a binding's keepers or readers. */
export type PublicKeyFile =
  | {
      readonly keyHeldBy: 'Service';
      /** The only binding for which the file may be used. By default, it may be used for any binding. */
      readonly binding?: BindingPlace | undefined;
      readonly envelopeKey: EnvelopeKey;
    }
  | {
      readonly keyHeldBy: Exclude<KeyHolder, 'Service'>;
      readonly binding: BindingPlace;
      readonly holders: readonly Keyset[];
    };

export const publicKeyFileSignatures = {
  formatPublicKeyFile: {
    file: kinds.options({
      keyHeldBy: kinds.keyHolder,
      binding: kinds.optional(kinds.options(kinds.bindingMembers)),
      envelopeKey: kinds.optional(kinds.envelopeKey),
      holders: kinds.optional(kinds.keysets),
    }),
  },
  parsePublicKeyFile: { text: kinds.text },
};

type Line = readonly [name: string, value: string];

const format = 'letterlock-public-key/1';
const anyBinding = 'any';

/**
 * Returns the text of a public key file. The text contains no secret, and can be committed.
 * @param file - For the service, `envelopeKey` is the result of `client.envelopeKey`. For keepers or readers, `holders`
 * is the `keysets` member of the result of `client.bindingTarget`.
 * @throws RangeError if a member that `keyHeldBy` requires is missing.
 */
export function formatPublicKeyFile(file: PublicKeyFile): string {
  checkArguments('formatPublicKeyFile', publicKeyFileSignatures.formatPublicKeyFile, [file]);
  const isComplete =
    file.keyHeldBy === 'Service'
      ? file.envelopeKey !== undefined
      : file.binding !== undefined && file.holders?.length > 0;
  if (!isComplete) {
    throw new RangeError(
      'Cannot format the public key file: keyHeldBy Service needs "envelopeKey", and Pod or Reader needs "binding" and "holders"',
    );
  }
  const audience =
    file.keyHeldBy === 'Service'
      ? 'The Letterlock service can open the envelopes. Do not use this file for a binding with keyHeldBy: Pod or Reader.'
      : 'Only the holders below can open the envelopes. The Letterlock service cannot.';
  return [
    '# Letterlock public key file, for creating SecretEnvelopes. It contains no secret, and can be committed.',
    `# ${audience}`,
    ...listLines(file).map(([name, value]) => `${name}: ${value}`),
    '',
  ].join('\n');
}

/**
 * Parses a public key file and verifies its signatures. This shows that the file is intact, but not who created it:
 * compare the fingerprint or the holders' ids with a source that you trust.
 * @throws ProblemError 'bad_request' if the text is not a public key file.
 * @throws IntegrityError if the file is damaged or was edited.
 */
export function parsePublicKeyFile(text: string): PublicKeyFile {
  checkArguments('parsePublicKeyFile', publicKeyFileSignatures.parsePublicKeyFile, [text]);
  const lines = splitLines(text);
  const file = translateProblem(
    () => readSignedLines(lines),
    (cause) => createDamageError('a key or a signature in it is damaged', cause),
  );
  const expected = listLines(file);
  const differing =
    expected.find(([name, value], index) => lines[index]?.[0] !== name || lines[index][1] !== value) ??
    (lines.length > expected.length ? ['last'] : undefined);
  if (differing !== undefined) throw createDamageError(`its ${differing[0]} line does not match its signed keys`);
  return file;
}

function listLines(file: PublicKeyFile): readonly Line[] {
  const common: readonly Line[] = [
    ['format', format],
    ['key-held-by', file.keyHeldBy],
    ['binding', file.binding === undefined ? anyBinding : `${file.binding.namespace}/${file.binding.binding}`],
  ];
  if (file.keyHeldBy !== 'Service') {
    return [
      ...common,
      ...file.holders.map(({ id }): Line => ['holder', id]),
      ...file.holders.map(({ jws }): Line => ['keyset', jws]),
    ];
  }
  const { trustDomain, instanceKey, generation, keyId, statement } = file.envelopeKey;
  return [
    ...common,
    ['trust-domain', trustDomain],
    ['fingerprint', instanceKey.thumbprint],
    ['generation', String(generation)],
    ['key-id', keyId],
    ['instance-key', canonicalize({ ...instanceKey.jwk })],
    ['statement', statement],
  ];
}

/** Splits the text into names and values. `trim` also removes a byte order mark and carriage returns. */
function splitLines(text: string): readonly Line[] {
  const lines = text
    .split(/[\r\n]/)
    .map((line) => line.trim())
    .filter((line) => line !== '' && !line.startsWith('#'))
    .map((line): Line => {
      const [name = '', ...value] = line.split(':');
      return [name.trim(), value.join(':').trim()];
    });
  const stated = lines.find(([name]) => name === 'format')?.[1];
  if (stated === format) return lines;
  const why =
    stated?.startsWith('letterlock-public-key/') === true
      ? 'a later release of Letterlock wrote it'
      : 'it is not a file that "letterlock envelope key" wrote';
  throw new ProblemError('bad_request', {
    reason: 'public_key_file_format',
    detail: `Cannot use the public key file: ${why}`,
  });
}

function readSignedLines(lines: readonly Line[]): PublicKeyFile {
  const all = (wanted: string): readonly string[] => lines.flatMap(([name, value]) => (name === wanted ? [value] : []));
  const one = (name: string): string => {
    const [value] = all(name);
    if (value === undefined) throw createDamageError(`it has no ${name} line`);
    return value;
  };
  const keyHeldBy = keyHolders.find((each) => each === one('key-held-by'));
  if (keyHeldBy === undefined) throw createDamageError(`its key-held-by is not one of ${keyHolders.join(', ')}`);
  if (keyHeldBy === 'Service') {
    const instanceKey = importVerifyingKey(readClaims(publicJwk, one('instance-key')));
    const binding = one('binding') === anyBinding ? undefined : parseBinding(one('binding'));
    return { keyHeldBy, binding, envelopeKey: readEnvelopeKeyStatement(one('statement'), instanceKey) };
  }
  const holders = all('keyset').map((jws) => verifyKeyset(jws));
  const count = holders.length;
  if (count === 0 || count > limits.slotsPerEnvelope || new Set(holders.map(({ id }) => id)).size < count)
    throw createDamageError(`it must have the keysets of 1 to ${limits.slotsPerEnvelope} different holders`);
  return { keyHeldBy, binding: parseBinding(one('binding')), holders };
}

function parseBinding(text: string): BindingPlace {
  const [, namespace, binding] = /^([a-z0-9-]{1,63})\/([a-z0-9.-]{1,253})$/.exec(text) ?? [];
  if (namespace === undefined || binding === undefined) throw createDamageError('its binding is not NAMESPACE/NAME');
  return { namespace, binding };
}

function createDamageError(why: string, cause?: unknown): IntegrityError {
  return new IntegrityError('public_key_file', `Cannot use the public key file: ${why}`, cause);
}
