import { expect, test } from '@jest/globals';
import { generateOpeningKey, generateSigningKey, getSealingKey, hash43, SecretBytes } from '@letterlock/crypto';
import { canonicalBytes } from '@letterlock/protocol';
import type { BindingSlotKeys } from '../envelopes/binding-slot.ts';
import { readStoredEnvelope } from '../envelopes/stored-envelope.ts';
import { decryptForService } from './open-version.ts';
import { encryptAsService } from './service-envelope.ts';

test('decrypts a stored envelope only if it is the one that the version record names', async () => {
  const key = generateOpeningKey('P-256');
  const recipients = ['spiffe://prod.example/ns/shop/sa/orders'];
  const { envelope, eh } = await encryptAsService(generateSigningKey('P-256'), {
    path: 'k8s/shop/orders-db/db',
    ver: 1,
    iat: 1_790_000_000,
    rcp: recipients,
    content: SecretBytes.copy(Uint8Array.of(1, 2, 3)),
    to: getSealingKey(key),
  });
  const keys: Pick<BindingSlotKeys, 'findOpeningKey'> = { findOpeningKey: () => Promise.resolve(key) };
  const decrypt = (envelopeHash: string) =>
    decryptForService(
      readStoredEnvelope(canonicalBytes(envelope)),
      { keys: keys as BindingSlotKeys },
      { envelopeHash, recipients },
    );

  expect([...(await decrypt(eh)).content.expose()]).toEqual([1, 2, 3]);
  await expect(decrypt(hash43('another version'))).rejects.toMatchObject({ reason: 'storage_integrity' });
});
