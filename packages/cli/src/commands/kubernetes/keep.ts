/**
 * `letterlock keep`: runs a keeper, which passes the decryption keys of bindings to new pods until it is interrupted.
 * @module
 */
import { KeeperHealth, serveHealth } from '@letterlock/keeper';
import { parseBindingName } from '../../secrets/binding-names.ts';
import { connect } from '../../connection/connect.ts';
import { createUsageError } from '../../errors/exit-status.ts';
import { chooseWitness, releaseOptions, templateOption } from '../../keeper/choose-witness.ts';
import { keepBindings, formatBindingPlace } from '../../keeper/keep-bindings.ts';
import { serviceNamespaceOption } from '../../kubernetes/installation.ts';
import { clusterOptions } from '../../kubernetes/kubectl.ts';
import { defineCommand } from '../../program/command.ts';

export const keepCommand = defineCommand({
  description:
    "A keeper holds the keys of a SecretBinding's secrets and passes them to new pods, so that the service never " +
    'sees them. The binding must have keyHeldBy: Pod and list your key in spec.keepers. To run a keeper inside ' +
    'the cluster, use "letterlock keeper install NAME".\n\n' +
    'The keeper verifies each waiting pod through the Kubernetes API server, with your kubeconfig or with the ' +
    'ServiceAccount of its own pod. It then passes the keys to the pod, and signs the plan that says which files ' +
    "the pod's agent writes. It logs one line for each pod that it serves or refuses.\n\n" +
    'The keeper runs until it is interrupted, and waits while the service is sealed or unavailable. Several ' +
    'keepers may run at once, with the same key or with different ones.',
  options: {
    '--binding <namespace/name...>': 'the SecretBindings to serve',
    '--agent-image <digest...>':
      'the trusted digests (sha256:…) of the agent’s image; default: the digests in --injection-settings or in the installed chart',
    ...releaseOptions,
    '--injection-settings <file>':
      'file that says how the agent container must be configured, so that the keeper can check each pod’s agent; "letterlock keeper manifest" generates this file. By default, a keeper that runs outside a pod reads these settings from the installed Helm chart, with kubectl',
    ...serviceNamespaceOption,
    ...templateOption,
    '--without-cluster':
      'do not verify pods or sign delivery plans (which say what files an agent writes); the store still holds only ciphertext, but a compromised service can obtain the keys',
    '--health-port <port>':
      'serve /livez and /readyz over HTTP on all addresses; the keeper is ready while it can serve at least one binding',
    ...clusterOptions,
  },
  examples: {
    'letterlock keep --binding shop/orders-db': 'pass the binding’s decryption keys to new pods until interrupted',
    'letterlock keep --binding shop/orders-db shop/payments --key pkcs11:token=keeper -o json':
      'serve two bindings, with the keeper’s key on a smart card, and log JSON lines',
  },
  async run(context, { options }) {
    const { binding = [], agentImage, withoutCluster, healthPort } = options;
    if (binding.length === 0)
      throw createUsageError(
        'Cannot start the keeper: no binding is given',
        'name one, as in --binding shop/orders-db',
      );
    if (withoutCluster && (options.releaseKey ?? options.minRelease) !== undefined)
      throw createUsageError(
        'Cannot check releases with --without-cluster, because no pod is verified',
        'leave out --without-cluster',
      );
    const places = [...new Set(binding)].map((name) => parseBindingName(name));
    const port = healthPort === undefined ? undefined : parsePort(healthPort);
    const witness = withoutCluster ? undefined : await chooseWitness(context, options, agentImage);
    using connected = await connect(context, undefined, withoutCluster ? {} : { cluster: options });
    if (withoutCluster) {
      context.output.warn(
        'With --without-cluster, no pod or writer is verified and no delivery plan is signed. The secrets stay safe from anyone who has only a copy of the ' +
          'store, but a compromised service can read them, forge them, and choose the files that agents write.',
      );
    }
    const names = places.map(formatBindingPlace);
    const health = new KeeperHealth(names);
    using probes = port === undefined ? undefined : await serveHealth(health, port);
    if (probes !== undefined) context.output.note(`Serving /livez and /readyz on port ${probes.port}`);
    context.output.note(`Starting to keep ${names.join(', ')} with the key ${connected.identity.id}`);
    await keepBindings(context, connected, { places, witness, health });
  },
});

/** Parses the value of --health-port. Port 0 lets the system choose a free port. */
function parsePort(text: string): number {
  if (/^\d{1,5}$/.test(text) && Number(text) <= 65_535) return Number(text);
  throw createUsageError(
    'Cannot use --health-port: it must be a number from 0 to 65535',
    'for example, --health-port 8081',
  );
}
