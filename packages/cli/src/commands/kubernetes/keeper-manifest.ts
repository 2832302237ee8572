/** `letterlock keeper manifest`: prints the objects that run a keeper in a cluster. @module */
import { createUsageError } from '../../errors/exit-status.ts';
import { buildManifest, keyFileName, keyFolder } from '../../keeper/build-manifest.ts';
import { findDroppedBindings } from '../../keeper/deployed-keeper.ts';
import { deploymentOptions, parsePlacement, placementOptions, resolveSpec } from '../../keeper/resolve-spec.ts';
import { isCardUri } from '../../pkcs11/pkcs11-uri.ts';
import { defineCommand } from '../../program/command.ts';

const defaultName = 'letterlock-keeper';

export const keeperManifestCommand = defineCommand({
  description:
    'Prints a Deployment that runs "letterlock keep", its ServiceAccount, the agent settings that it expects in pods, and a ' +
    'Role that lets it read SecretBindings, pods, pod logs and pod templates. Use this command for GitOps or for a key ' +
    'on an HSM. Otherwise, "letterlock keeper install NAME" is simpler.\n\n' +
    'The keeper trusts the service that is pinned on this machine and the agent images that the installed chart ' +
    'lists now, so print and apply the manifest again after the chart is upgraded. A keeper with --release-key ' +
    'trusts the agents of signed releases by itself.',
  options: {
    ...placementOptions,
    '--name <name>': `name of the keeper; each keeper in a namespace needs its own name; default ${defaultName}`,
    '--key-secret <name>': `Secret in the keeper’s namespace that holds the key file as ${keyFileName}; with --pkcs11, the Secret instead holds any files that the URI needs, and is mounted at ${keyFolder}`,
    '--pkcs11 <uri>':
      'use a key on a smart card or an HSM; needs an --image that contains pkcs11-tool and the PKCS#11 module',
    ...deploymentOptions,
  },
  examples: {
    'letterlock keeper manifest --binding shop/orders-db --namespace keepers --key-secret shop-keeper | kubectl apply -f -':
      'run a keeper whose key is already in a Secret',
  },
  async run(context, { options }) {
    const { keySecret, pkcs11: card } = options;
    const placement = parsePlacement('print', options.name ?? defaultName, options);
    if (card === undefined && keySecret === undefined) {
      throw createUsageError(
        'Cannot print the manifest: the keeper has no key',
        `put its key file into a Secret as ${keyFileName}, and give the name with --key-secret`,
      );
    }
    if (card !== undefined && !isCardUri(card))
      throw createUsageError('Cannot use --pkcs11: it must be a URI that begins with pkcs11:');
    if (card !== undefined && options.image === undefined)
      throw createUsageError(
        "Cannot use --pkcs11: the keeper runs the server's image by default, and that image has no pkcs11-tool",
        'give an image that contains pkcs11-tool with --image',
      );
    const { spec, deployed, namespaceRisk } = await resolveSpec(context, placement, options);
    if (namespaceRisk !== undefined) context.output.warn(`${namespaceRisk}. Name another namespace with --namespace.`);
    const keeper = `${placement.namespace}/${placement.name}`;
    const dropped = findDroppedBindings(deployed, placement).join(', ');
    const hasOtherKey = deployed !== undefined && (deployed.keySecret !== keySecret || deployed.card !== card);
    if (hasOtherKey && dropped !== '' && options.name === undefined) {
      throw createUsageError(
        `Cannot print the manifest: it would replace the keeper ${keeper}, which serves ${dropped} and uses a different key`,
        `give the new keeper its own --name, or replace the old keeper with --name ${defaultName}`,
      );
    }
    if (hasOtherKey)
      context.output.warn(
        `This manifest replaces the key of the keeper ${keeper}. For a second keeper, give another --name.`,
      );
    if (dropped !== '') context.output.warn(`With this manifest, the keeper ${keeper} no longer serves ${dropped}.`);
    context.output.text(buildManifest({ ...spec, keySecret, card }));
  },
});
