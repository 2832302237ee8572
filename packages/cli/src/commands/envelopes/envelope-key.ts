/** `letterlock envelope key`: writes the public key file from which SecretEnvelopes are created offline. @module */
import { existsSync, statSync } from 'node:fs';
import { createIdentity, formatPublicKeyFile, parsePublicKeyFile, type PublicKeyFile } from '@letterlock/client';
import { parseKeyHeldBy } from '../../binding-write/choose-holders.ts';
import { connect } from '../../connection/connect.ts';
import { fetchBindingKeys, fetchEnvelopeKey } from '../../envelopes/public-key.ts';
import { createUsageError } from '../../errors/exit-status.ts';
import { readTextFile } from '../../files/read-file.ts';
import { checkTarget, writeFileAtomically } from '../../files/write-file.ts';
import { formatNameAndId } from '../../identities/other-identities.ts';
import { clusterOptions } from '../../kubernetes/kubectl.ts';
import { namespaceOption } from '../../kubernetes/namespace.ts';
import { defineCommand } from '../../program/command.ts';
import type { Context } from '../../program/context.ts';
import { resolveBindingPlace } from '../../secrets/binding-names.ts';
import type { Result, Row } from '../../terminal/output.ts';

export const envelopeKeyCommand = defineCommand({
  description:
    'Prints the public keys to which SecretEnvelopes are encrypted. The file contains no secret, and you need ' +
    'no key to fetch it. Commit it, so that writers can create SecretEnvelopes offline.\n\n' +
    "Without --binding, the file holds the service's envelope key, which suits every binding with keyHeldBy: " +
    'Service. With --binding, the file can be used only for that binding. If the binding has keyHeldBy: Pod or ' +
    'Reader, the file holds the keys of its keepers or readers instead. Their ids come from the binding as kubectl ' +
    'returns it, or from --to, and never from the service.',
  options: {
    '--binding <namespace/name>': 'the SecretBinding that the file is for; required for keyHeldBy: Pod or Reader',
    '--key-held-by <holder>':
      'with --binding: who holds the decryption key (Service, Pod or Reader); required if kubectl cannot read the binding',
    '--to <name...>': "with --binding: the keepers or readers, as ids or pinned names; default: the binding's",
    '--out <file>': 'write this file, or replace it if it is a public key file; default: standard output',
    ...namespaceOption,
    ...clusterOptions,
  },
  examples: {
    'letterlock envelope key --out letterlock.pub': "save the service's envelope key",
    'letterlock envelope key --binding shop/payments --out payments.pub': "save the keys of a binding's keepers",
  },
  async run(context, { options }) {
    const { out } = options;
    const keyHeldBy = parseKeyHeldBy(options);
    const to = options.to && [...new Set(options.to.map((name) => context.knownIdentities.resolve(name)))];
    if (options.binding === undefined && (keyHeldBy ?? to) !== undefined)
      throw createUsageError('Cannot use --key-held-by or --to without --binding', 'name the binding with --binding');
    const binding = options.binding === undefined ? undefined : await resolveBindingPlace(options.binding, options);
    const before = out === undefined ? undefined : readReplaced(out);
    using connected = await connect(context, createIdentity(), { cluster: options });
    const file: PublicKeyFile =
      binding === undefined
        ? { keyHeldBy: 'Service', envelopeKey: await fetchEnvelopeKey(context, connected) }
        : await fetchBindingKeys(context, connected, binding, { ...options, keyHeldBy, to });
    const text = formatPublicKeyFile(file);
    const { result, rows } = describeFile(context, file);
    if (out === undefined) {
      if (context.output.isJson) context.output.result({ ...result, text }, rows);
      else context.output.text(text);
    } else {
      if (before?.isForHolders === true && file.keyHeldBy === 'Service' && keyHeldBy === undefined) {
        throw createUsageError(
          `Cannot replace ${out} with the service's key: it holds the keys of keepers or readers`,
          'give --binding, or name another file',
        );
      }
      // Each replica signs the same key differently, which would show up as a change in Git.
      const isUnchanged = file.keyHeldBy === 'Service' && before?.isSameKey(text) === true;
      if (!isUnchanged) writeFileAtomically(out, text, { isReplacing: true, mode: 0o644 });
      context.output.result({ file: out, ...result }, [['file', out], ...rows]);
    }
    if (file.keyHeldBy === 'Service' && connected.client.mode === 'transient') {
      context.output.warn(
        'This service is transient: a restart replaces its envelope key, and you must then create every envelope again from its values.',
      );
    }
  },
});

/**
 * Reads the file that `--out` will replace, if there is one.
 * @throws A usage error if it is anything other than a public key file, such as a private key.
 */
function readReplaced(path: string) {
  checkTarget(path, true);
  if (!existsSync(path) || statSync(path).size === 0) return undefined;
  const text = readTextFile(path, 1024 * 1024, 'the file in --out');
  if (!/^\s*format: letterlock-public-key\//m.test(text))
    throw createUsageError(`Cannot write ${path}: it exists, and is not a public key file`, 'name another file');
  return {
    isForHolders: /^\s*keyset:/m.test(text),
    isSameKey: (other: string): boolean => {
      try {
        return omitStatement(formatPublicKeyFile(parsePublicKeyFile(text))) === omitStatement(other);
      } catch {
        return false;
      }
    },
  };
}

const omitStatement = (text: string): string => text.replace(/^statement: .*$/m, '');

function describeFile(context: Context, file: PublicKeyFile): { readonly result: Result; readonly rows: Row[] } {
  const { keyHeldBy } = file;
  const binding = file.binding && `${file.binding.namespace}/${file.binding.binding}`;
  const purpose: Row = ['for', binding ?? 'any binding with keyHeldBy: Service'];
  if (file.keyHeldBy !== 'Service') {
    const holders = file.holders.map(({ id }) => id);
    const openers: Row = ['opened by', holders.map((id) => formatNameAndId(context, id))];
    return { result: { keyHeldBy, binding, holders }, rows: [purpose, openers] };
  }
  const { trustDomain, generation, keyId, instanceKey } = file.envelopeKey;
  return {
    result: { keyHeldBy, binding, trustDomain, fingerprint: instanceKey.thumbprint, generation, keyId },
    rows: [
      purpose,
      ['opened by', `the service ${trustDomain}, with the fingerprint ${instanceKey.thumbprint}`],
      ['key', `${keyId} (generation ${generation})`],
    ],
  };
}
