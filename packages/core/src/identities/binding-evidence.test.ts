import { beforeEach, describe, expect, test } from '@jest/globals';
import { hash43 } from '@letterlock/crypto';
import { permit } from '../policy/index.ts';
import { liveBinding } from '../policy/testing/fake-bindings.ts';
import type { IdentityWriter } from '../policy/live-binding.ts';
import { createPerson, provenCaller } from '../proof/testing/proof-fixture.ts';
import { RegistryFixture } from './testing/registry-fixture.ts';

const { keyset } = createPerson();
const evidence = { t: 'binding', ns: 'shop', name: 'orders-db' } as const;

describe('registration with a binding as evidence', () => {
  let fixture: RegistryFixture;
  const list = (change: Partial<IdentityWriter> = {}): void =>
    fixture.bindings.put(
      liveBinding({
        writers: { serviceAccounts: [], identities: [{ thumbprint: keyset.id, secrets: ['db'], ...change }] },
      }),
    );
  const register = (change: object = {}) => {
    const proven = provenCaller({ id: keyset.id }, { keyset: keyset.jws, evidence: { ...evidence, ...change } });
    const action = { act: 'identity.register', id: keyset.id } as const;
    const permitted = permit<'identity.register'>(action, proven, { grants: [], nowSeconds: 0 });
    return fixture.identities.register(permitted, proven, keyset);
  };
  beforeEach(() => {
    fixture = new RegistryFixture();
  });

  test('accepts a key that the binding lists', async () => {
    list();
    await expect(register()).resolves.toMatchObject({ created: true, id: keyset.id });
  });

  test("accepts a key that is one of the binding's recipients, and no other key", async () => {
    fixture.bindings.put(liveBinding({ recipients: [{ name: 'dba', thumbprint: hash43('x') }] }));
    await expect(register()).rejects.toMatchObject({ code: 'denied', reason: 'evidence_binding' });
    fixture.bindings.put(liveBinding({ recipients: [{ name: 'dba', thumbprint: keyset.id }] }));
    await expect(register()).resolves.toMatchObject({ created: true, id: keyset.id });
  });

  const now = new RegistryFixture().clock.nowSeconds();
  test.each([
    { name: 'that lists another key', listed: { thumbprint: hash43('x') } },
    { name: 'whose entry for the key has expired', listed: { notAfter: now } },
    { name: 'with another name', listed: {}, change: { name: 'other' } },
    { name: 'in another namespace', listed: {}, change: { ns: 'bank' } },
  ])('rejects a binding $name', async ({ listed, change = {} }) => {
    list(listed);
    await expect(register(change)).rejects.toMatchObject({ code: 'denied', reason: 'evidence_binding' });
  });

  test('rejects the registration while the binding watch is down', async () => {
    list();
    fixture.bindings.isStale = true;
    await expect(register()).rejects.toMatchObject({ code: 'denied', reason: 'evidence_binding' });
  });

  test('does not restore an identity that an admin revoked', async () => {
    list();
    await register();
    const { once } = fixture.sign('identity.revoke', { id: keyset.id });
    const admin = provenCaller({ id: fixture.admin.known.id, isAdmin: true, factor: 'admin', binding: 'none' }, {});
    const action = { act: 'identity.revoke', id: keyset.id } as const;
    await fixture.identities.revoke(permit<'identity.revoke'>(action, admin, { grants: [], nowSeconds: 0 }), once);
    await expect(register()).rejects.toMatchObject({ code: 'denied', reason: 'identity_revoked' });
  });
});
