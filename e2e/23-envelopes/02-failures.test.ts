/** Each envelope that cannot be stored has a condition with the cause and the fix, and is not healthy. @module */
import { match, ok } from 'node:assert';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import {
  createIdentity,
  createSecretEnvelope,
  type CreateSecretEnvelopeOptions,
  type SecretEnvelope,
} from '@letterlock/client';
import type { Step } from '../run/story.ts';
import type { World } from '../run/world.ts';
import { asTeam, buildBinding, other, shop, waitForReason } from './tenant.ts';

interface Failure {
  readonly reason: string;
  readonly says: RegExp;
  readonly isWaiting?: true;
  readonly namespace?: string;
  /** The differences from a valid envelope, before and after signing. */
  readonly sign?: Partial<CreateSecretEnvelopeOptions>;
  readonly edit?: (spec: SecretEnvelope['spec']) => object;
}

const binding = 'failures';
const password = 'never-in-a-message';
const [writer, stranger, expired, revoked] = [createIdentity(), createIdentity(), createIdentity(), createIdentity()];
const nowSeconds = Math.floor(Date.now() / 1000);
const withKeys = (...keys: string[]) => ({ values: new Map(keys.map((key) => [key, password])) });

const failures: readonly Failure[] = [
  { reason: 'WrongNamespace', says: new RegExp(`Apply it in ${shop}`), namespace: other },
  { reason: 'WrongBinding', says: /signed for the binding failures/, edit: () => ({ binding: 'orders-db' }) },
  { reason: 'WrongSecret', says: /signed for the secret db/, edit: () => ({ secret: 'twice' }) },
  { reason: 'SecretNotInBinding', says: /spec\.secrets/, sign: { secret: 'unlisted' } },
  { reason: 'OneTimeSecret', says: /secret write/, sign: { secret: 'once' } },
  { reason: 'WriterNotListed', says: /spec\.writers\.identities/, sign: { writer: stranger } },
  { reason: 'WriterExpired', says: /until 2020-01-01/, sign: { writer: expired } },
  { reason: 'WriterRevoked', says: /revoked/, sign: { writer: revoked } },
  { reason: 'Damaged', says: /Restore the file/, edit: ({ payload }) => ({ payload: payload.slice(0, -8) }) },
  { reason: 'KeysMissing', says: /lacks username/, sign: withKeys('password') },
  { reason: 'KeysNotListed', says: /more keys/, sign: withKeys('username', 'password', 'port') },
  {
    reason: 'TooLarge',
    says: /has 25\d{4} bytes, and the limit is 250000/,
    edit: () => ({ payload: 'A'.repeat(250_000) }),
  },
  { reason: 'SignedInFuture', says: /clock/, sign: { iat: nowSeconds + 86_400 }, isWaiting: true },
  { reason: 'Duplicate', says: /SecretEnvelope newer holds/, sign: { secret: 'twice', iat: nowSeconds - 60 } },
];

async function buildEnvelope(world: World, name: string, { sign, edit, namespace = shop }: Partial<Failure>) {
  const publicKey = readFileSync(join(world.folder, 'letterlock.pub'), 'utf8');
  const valid = { namespace: shop, binding, secret: 'db', publicKey, writer, ...withKeys('username', 'password') };
  const envelope = await createSecretEnvelope({ ...valid, ...sign });
  return { ...envelope, metadata: { name, namespace }, spec: { ...envelope.spec, ...edit?.(envelope.spec) } };
}

export const steps: readonly Step[] = [
  {
    title: 'the team applies envelopes that each have one fault',
    async run(world) {
      world.kubectl(`letterlock identity revoke --key anna.key -- ${revoked.id}`);
      const keys = ['username', 'password'];
      const secrets = [
        { name: 'db', keys },
        { name: 'twice', keys },
        { name: 'once', keys, opens: 'Once' },
      ];
      const identities = [
        { name: 'writer', thumbprint: writer.id, secrets: ['*'] },
        { name: 'revoked', thumbprint: revoked.id, secrets: ['*'] },
        { name: 'expired', thumbprint: expired.id, secrets: ['*'], notAfter: '2020-01-01T00:00:00Z' },
      ];
      const items = [
        buildBinding(world, binding, { secrets, writers: { identities } }),
        await buildEnvelope(world, 'newer', { sign: { secret: 'twice' } }),
        ...(await Promise.all(failures.map((failure) => buildEnvelope(world, failure.reason.toLowerCase(), failure)))),
      ];
      asTeam('apply -f -', { apiVersion: 'v1', kind: 'List', items });
    },
  },
  ...failures.map(({ reason, says, isWaiting, namespace = shop }): Step => ({
    title: `the status reports ${reason}`,
    isRow: true,
    async run(world) {
      const name = reason.toLowerCase();
      const message = await waitForReason(world, reason, isWaiting ? 'waiting' : 'refused', { name, namespace });
      match(message, says);
      ok(!message.includes(password));
    },
  })),
  {
    title: 'listing the writer in the binding is enough to store a refused envelope',
    async run(world) {
      const value = { name: 'stranger', thumbprint: stranger.id, secrets: ['db'] };
      const patch = JSON.stringify([{ op: 'add', path: '/spec/writers/identities/-', value }]);
      asTeam(`patch lsb ${binding} --type=json -p ${patch}`);
      await waitForReason(world, 'Stored', 'stored', { name: 'writernotlisted' });
    },
  },
];
