/** Finds out which etcd members serve requests, and when their certificates expire. @module */
import type { X509Certificate } from 'node:crypto';
import { connect } from 'node:tls';
import type { EtcdCredentials, EtcdMember } from './etcd-member.ts';

export interface MemberHealth {
  readonly endpoint: string;
  /** Whether the member served a read that a quorum confirmed. Undefined before the first probe. */
  readonly isUp: boolean | undefined;
}

const handshakeTimeoutMilliseconds = 5000;

/** Probes every member with a linearizable read, which fails on a learner and on a member without a leader. */
export function probeMembers(members: readonly EtcdMember[], prefix: string): Promise<readonly MemberHealth[]> {
  const key = Buffer.from(`${prefix}probe`, 'latin1');
  return Promise.all(
    members.map(async (member) => ({
      endpoint: member.endpoint,
      isUp: await member.range({ key }).then(
        () => true,
        () => false,
      ),
    })),
  );
}

/** Returns the certificate that a member presents, or undefined if the TLS handshake fails. */
export function readMemberCertificate(
  endpoint: string,
  { ca, certificate, key }: EtcdCredentials,
): Promise<X509Certificate | undefined> {
  const { hostname: host, port } = new URL(endpoint);
  return new Promise((resolve) => {
    const options = { host, port: Number(port || 443), servername: host, ca, cert: certificate, key };
    const socket = connect({ ...options, ALPNProtocols: ['h2'], timeout: handshakeTimeoutMilliseconds }, () => {
      resolve(socket.getPeerX509Certificate());
      socket.end();
    });
    socket.unref().resume();
    socket.on('timeout', () => socket.destroy());
    socket.on('error', () => resolve(undefined));
    socket.on('close', () => resolve(undefined));
  });
}
