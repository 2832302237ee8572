import { describe, expect, test } from '@jest/globals';
import { createSelfSignedCertificate, generateSigningKey } from '@letterlock/crypto';
import { disconnectPod } from './connection-limits.ts';

const key = generateSigningKey();
const uid = '3f2504e0-4f89-41d3-9a0c-0305e82c3301';
const account = 'prod.example/ns/shop/sa/orders';
const createCertificate = (name: string, commonName = 'agent') =>
  createSelfSignedCertificate({ key, commonName, notBeforeSeconds: 1, notAfterSeconds: 2, hosts: [name] });

describe('disconnectPod()', () => {
  test.each([
    {
      name: "closes the pod's connection even if its certificate has expired",
      certificate: createCertificate(`${account}/pod/${uid}`),
      isCut: true,
    },
    {
      name: 'leaves the connection of another pod open',
      certificate: createCertificate(`${account}/pod/other`),
      isCut: false,
    },
    {
      name: 'leaves a connection open if only the common name matches',
      certificate: createCertificate(account, `/pod/${uid}`),
      isCut: false,
    },
    {
      name: 'does not parse a certificate that lacks the name',
      certificate: Buffer.from('no certificate'),
      isCut: false,
    },
  ])('$name', ({ certificate, isCut }) => {
    const caller = {
      certificate,
      thumbprint: key.thumbprint,
      remoteAddress: '127.0.0.1',
      markAuthenticated: () => undefined,
      onClose: () => undefined,
      closeSoon: () => undefined,
    };
    const verdicts: boolean[] = [];
    disconnectPod({ closeWhere: (isToBeClosed) => void verdicts.push(isToBeClosed(caller)) }, uid);
    expect(verdicts).toEqual([isCut]);
  });
});
