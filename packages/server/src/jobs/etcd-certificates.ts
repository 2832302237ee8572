/**
 * Creates the certificates for the bundled etcd, once and inside the cluster: a certificate for the etcd members, and a
 * client certificate for the service. It never replaces a certificate that etcd members may already be using.
 * @module
 */
import { createSelfSignedCertificate, generateSigningKey } from '@letterlock/crypto';
import { contentTypes, buildApiPath, type ApiClient } from '../kube/api-client.ts';
import { readSecret, type StoredSecret } from '../kube/apply.ts';
import { toTlsMaterial, type TlsMaterial } from '../tls/tls-files.ts';
import { createFirstPermit } from './etcd-permit.ts';

export interface EtcdSecrets {
  readonly member: string;
  readonly client: string;
}

/**
 * The names of the etcd Secrets in earlier charts. Those Secrets belong to the Helm release, so `helm upgrade --force`
 * empties them.
 */
export const formerEtcdSecrets: EtcdSecrets = { member: 'letterlock-etcd-member', client: 'letterlock-etcd-client' };

/** The lifetime of the etcd certificates: ten years, because no CA exists to renew them. See docs/adr/0012. */
const lifetimeSeconds = 10 * 365 * 86_400;
const backdatedSeconds = 300;

/** The contents of a Secret, as text by file name. */
export type SecretFiles = Readonly<Record<string, string>>;

/**
 * Creates a member certificate and a client certificate that trust only each other. Both are self-signed and neither is
 * a CA, so they cannot sign further certificates.
 */
export function createEtcdCertificates(
  hosts: readonly string[],
  nowSeconds: number,
): { readonly member: SecretFiles; readonly client: SecretFiles } {
  const member = createPair('Letterlock etcd', hosts, nowSeconds);
  const client = createPair('Letterlock', [], nowSeconds);
  return {
    member: {
      'ca.crt': `${client.certificate}${member.certificate}`,
      // Trust only the member certificate for peer connections, so that a client cannot act as an etcd member.
      'peer-ca.crt': member.certificate,
      'tls.crt': member.certificate,
      'tls.key': member.key,
    },
    client: { 'ca.crt': member.certificate, 'tls.crt': client.certificate, 'tls.key': client.key },
  };
}

/**
 * Writes the certificates and keys for the etcd members and for the etcd client into two Secrets. It does nothing if
 * the members' Secret already has a private key. If an earlier version of the chart left certificates in its own
 * Secrets, those certificates are copied. Otherwise the installation is new, so it gets new certificates and a permit
 * to form a cluster.
 * @returns Whether it wrote the Secrets.
 * @throws ApiError if a Kubernetes API call fails.
 */
export async function fillEtcdSecrets(options: {
  readonly api: ApiClient;
  readonly namespace: string;
  readonly secrets: EtcdSecrets;
  readonly hosts: readonly string[];
  readonly nowSeconds: number;
}): Promise<boolean> {
  const { api, namespace, secrets } = options;
  const place = { apiVersion: 'v1', resource: 'secrets', namespace };
  const read = (name: string): Promise<StoredSecret | undefined> => readSecret(api, { namespace, name });
  const [member, client] = [await read(secrets.member), await read(secrets.client)];
  if (isFilled(member)) return false;
  const former = { member: await read(formerEtcdSecrets.member), client: await read(formerEtcdSecrets.client) };
  // Reuse the certificates from an earlier chart's Secrets, if there are any. Checking the member Secret is enough,
  // because it is always written after the client Secret.
  const files = isFilled(former.member)
    ? { member: { data: former.member?.data }, client: { data: former.client?.data } }
    : asStringData(createEtcdCertificates(options.hosts, options.nowSeconds));
  const write = async (name: string, before: StoredSecret | undefined, content: object): Promise<void> => {
    await (before === undefined
      ? api.send({
          method: 'POST',
          path: buildApiPath(place),
          body: { apiVersion: 'v1', kind: 'Secret', metadata: { name }, type: 'Opaque', ...content },
        })
      : api.send({
          method: 'PATCH',
          path: buildApiPath({ ...place, name }),
          contentType: contentTypes.merge,
          // The resource version makes the patch fail if another writer changed the Secret first.
          body: { metadata: { resourceVersion: before.metadata.resourceVersion }, ...content },
        }));
  };
  if (!isFilled(former.member))
    await createFirstPermit(api, namespace, options.hosts.filter((host) => host !== 'localhost').length);
  // Write the member Secret last. No member can start while that Secret is empty, so an interrupted run can start over.
  await write(secrets.client, client, files.client);
  await write(secrets.member, member, files.member);
  return true;
}

function isFilled(secret: StoredSecret | undefined): boolean {
  return secret?.data['tls.key'] !== undefined;
}

function asStringData({ member, client }: ReturnType<typeof createEtcdCertificates>) {
  return { member: { stringData: member }, client: { stringData: client } };
}

function createPair(commonName: string, hosts: readonly string[], nowSeconds: number): TlsMaterial {
  const key = generateSigningKey('P-256');
  const der = createSelfSignedCertificate({
    key,
    commonName,
    hosts,
    notBeforeSeconds: nowSeconds - backdatedSeconds,
    notAfterSeconds: nowSeconds + lifetimeSeconds,
  });
  return toTlsMaterial(key, der);
}
