/**
 * `letterlock share check`: decrypts the admin's share of the master key, pins the share's commitment (a hash), and
 * confirms to the service that the admin can decrypt the share. A changed share may mean an attack, so a hash that is
 * already pinned is replaced only with --replace.
 * @module
 */
import { checkOwnShare, ensurePinned, pinReplicas } from '../../admin/check-own-share.ts';
import { connectAsAdmin } from '../../connection/admin-route.ts';
import { suggest } from '../../errors/suggested-commands.ts';
import { pinAdminNames, readAdminCertificates } from '../../files/admin-files.ts';
import { formatNameAndId } from '../../identities/other-identities.ts';
import { clusterOptions } from '../../kubernetes/kubectl.ts';
import type { Context } from '../../program/context.ts';
import { defineCommand } from '../../program/command.ts';

export const shareCheckCommand = defineCommand({
  description:
    "Each admin has one share of the service's master key, and needs it to unseal. This command checks that your " +
    'key decrypts your share, and pins the share, which means that it saves a hash of the share on this machine. "letterlock unseal" then compares ' +
    'your share with that hash instead of trusting the server. The replicas’ static identities (their long-lived keys) are ' +
    'pinned too.\n\n' +
    'Every admin must run this once after initialisation, while the service is unsealed. A durable service ' +
    'stores no secrets until all admins have done so.',
  options: {
    '--certificates <file...>':
      'PEM certificates of the other admins; this machine saves the name in each certificate, so that "letterlock unseal" can name the admins who have not given their shares yet',
    '--replace':
      'overwrite the hash of your share that is saved on this machine, instead of comparing your share with that hash; no command changes a share after initialisation, so a mismatch may mean an attack',
    ...clusterOptions,
  },
  examples: {
    'letterlock share check --key alice.key': 'check your share, and save its hash on this machine',
    'letterlock share check --key alice.key --certificates bob.crt carol.crt':
      'also save the names of the admins bob and carol on this machine',
  },
  async run(context, { options }) {
    const others = readAdminCertificates(options.certificates ?? []);
    using connected = await connectAsAdmin(context, options);
    await ensurePinned(context, connected);
    const { identities, isClusterUnpinned, newCluster, replicas } = await pinReplicas(context, connected);
    const { generation, isNew, boot, missing } = await checkOwnShare(context, connected, options.replace);
    pinAdminNames(context, others);
    const unverified = replicas.flatMap(({ address, state }) => (state === 'unsealed' ? [] : [`${address} ${state}`]));
    const admin = connected.identity.id;
    const result = { admin, generation, isNew, boot, missing: missing ?? [], bootIdentities: identities, replicas };
    context.output.result(result, [
      ['share', isNew ? 'opens, and is now pinned' : 'opens, and matches the pinned share'],
      ['generation', String(generation)],
      ['admin', admin],
      ['cluster', newCluster && `${newCluster.issuer} is now pinned`],
      ['image', newCluster?.images],
      ['attested by', identities],
      ['attested', isClusterUnpinned ? `by a cluster that is not pinned: ${suggest('trust cluster')}` : undefined],
      [
        'replica',
        unverified.map(
          (each) => `${each}: run this command again when the replica is unsealed, to pin its static identity`,
        ),
      ],
      ['next', missing && describeNextStep(context, missing)],
    ]);
  },
});

function describeNextStep(context: Context, missing: readonly string[]): string {
  if (missing.length === 0) return 'every admin has checked their share; now test seal and unseal once';
  return `the service stores no secrets until these admins have checked their shares: ${missing.map((id) => formatNameAndId(context, id)).join(', ')}`;
}
