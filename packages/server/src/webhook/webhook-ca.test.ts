import { X509Certificate } from 'node:crypto';
import { beforeAll, describe, expect, test } from '@jest/globals';
import type { Authority } from '@letterlock/core';
import {
  buildCaBundle,
  createWebhookAuthority,
  decodeWebhookAuthorities,
  encodeWebhookAuthorities,
  issueWebhookCertificate,
  planAuthorities,
  renewAuthorities,
} from './webhook-ca.ts';

const t = 1_790_000_000;
const day = 86_400;

describe('planAuthorities()', () => {
  let first: Authority;
  let second: Authority;
  beforeAll(async () => {
    first = await createWebhookAuthority('prod.example', t);
    second = await createWebhookAuthority('prod.example', t + 60 * day + 1);
  });

  test.each([
    {
      name: 'creates a CA when there is none',
      held: (): Authority[] => [],
      at: t,
      signing: undefined,
      trusted: 0,
      isNewDue: true,
    },
    {
      name: 'signs with the very first CA immediately',
      held: () => [first],
      at: t,
      signing: 'first',
      trusted: 1,
      isNewDue: false,
    },
    {
      name: 'creates no CA while the current one has more than 30 days left',
      held: () => [first],
      at: t + 60 * day - 1,
      signing: 'first',
      trusted: 1,
      isNewDue: false,
    },
    {
      name: 'creates a CA when the current one has less than 30 days left',
      held: () => [first],
      at: t + 60 * day + 1,
      signing: 'first',
      trusted: 1,
      isNewDue: true,
    },
    {
      name: 'still signs with the old CA while the new one has just been published',
      held: () => [second, first],
      at: t + 60 * day + 600,
      signing: 'first',
      trusted: 2,
      isNewDue: false,
    },
    {
      name: 'signs with the new CA once it has been published for ten minutes',
      held: () => [first, second],
      at: t + 60 * day + 601,
      signing: 'second',
      trusted: 2,
      isNewDue: false,
    },
    {
      name: 'stops trusting the old CA once it has expired',
      held: () => [first, second],
      at: t + 90 * day,
      signing: 'second',
      trusted: 1,
      isNewDue: false,
    },
    {
      name: 'creates a CA when all have expired',
      held: () => [first],
      at: t + 90 * day,
      signing: undefined,
      trusted: 0,
      isNewDue: true,
    },
  ])('$name', ({ held, at, signing, trusted, isNewDue }) => {
    const plan = planAuthorities(held(), at);
    const names = new Map([
      [first.key.thumbprint, 'first'],
      [second.key.thumbprint, 'second'],
    ]);
    expect(plan.signing === undefined ? undefined : names.get(plan.signing.key.thumbprint)).toBe(signing);
    expect(plan.trusted).toHaveLength(trusted);
    expect(plan.isNewDue).toBe(isNewDue);
  });

  test('issues a one-hour certificate for the Service that the CA bundle verifies', async () => {
    const hosts = ['letterlock-webhook.letterlock-system.svc'];
    const issued = await issueWebhookCertificate({ signing: first, hosts, nowSeconds: t });
    const leaf = new X509Certificate(issued.certificate);
    const authority = new X509Certificate(Buffer.from(buildCaBundle([first]), 'base64'));
    expect(leaf.checkHost(hosts[0]!)).toBe(hosts[0]);
    expect(leaf.checkIssued(authority) && leaf.verify(authority.publicKey)).toBe(true);
    expect(Date.parse(leaf.validTo) / 1000).toBe(t + 3600);
  });

  test.each([
    { name: 'ahead', at: t + 400 * day },
    { name: 'behind', at: t - 400 * day },
    { name: 'close to their expiry', at: t + 150 * day - 3600 },
  ])('extends the CAs, and removes none, if an untrusted clock is $name', async ({ at }) => {
    const options = { trustDomain: 'prod.example', nowSeconds: at, isClockTrusted: false };
    const renewed = (await renewAuthorities([second, first], options))!;
    expect(renewed.map(({ key }) => key)).toEqual([second.key, first.key]);
    expect([at, t + 61 * day].map((now) => planAuthorities(renewed, now).trusted.length)).toEqual([2, 2]);
    expect(await renewAuthorities(renewed, { ...options, nowSeconds: at + 1 })).toBeUndefined();
  });

  test('replaces a CA that a wrong clock extended, once the clock is trusted', async () => {
    const options = { trustDomain: 'prod.example', nowSeconds: t + 400 * day, isClockTrusted: false };
    const extended = (await renewAuthorities([first], options))!;
    const later = { ...options, nowSeconds: t + day, isClockTrusted: true };
    const renewed = (await renewAuthorities(extended, later))!;
    expect(renewed).toHaveLength(2);
    expect(await renewAuthorities(renewed, later)).toBeUndefined();
  });

  test('decodes the CAs that it encoded', () => {
    const held = decodeWebhookAuthorities(encodeWebhookAuthorities([first, second]), 'prod.example');
    expect(held.map(({ key }) => key.thumbprint)).toEqual([first.key.thumbprint, second.key.thumbprint]);
  });

  test.each([
    { name: 'a different trust domain', change: {}, domain: 'other.example' },
    { name: 'a missing key', change: { 'authority-0.key': undefined }, domain: 'prod.example' },
    { name: 'an invalid key', change: { 'authority-0.key': 'AAAA' }, domain: 'prod.example' },
    { name: 'an invalid certificate', change: { 'authority-0.crt': 'AAAA' }, domain: 'prod.example' },
  ])('skips a stored CA with $name', ({ change, domain }) => {
    const data: Record<string, string | undefined> = { ...encodeWebhookAuthorities([first]), ...change };
    const kept = Object.fromEntries(
      Object.entries(data).filter((entry): entry is [string, string] => entry[1] !== undefined),
    );
    expect(decodeWebhookAuthorities(kept, domain)).toEqual([]);
  });

  test('skips a stored CA whose key belongs to another CA', () => {
    const data = {
      ...encodeWebhookAuthorities([first]),
      'authority-0.key': encodeWebhookAuthorities([second])['authority-0.key']!,
    };
    expect(decodeWebhookAuthorities(data, 'prod.example')).toEqual([]);
  });
});
