/**
 * `letterlock keeper manifest`: prints what runs a keeper in a cluster. That is a Deployment under Pod Security `restricted`, and the right to look at the pods, their
 * templates and the binding, and nothing else.
 * @module
 */
import type { BindingPlace } from '@letterlock/client';
import { kubernetesGroup } from '@letterlock/protocol';
import { stringify } from 'yaml';
import { parseBindingName } from '../bindings.ts';
import { expectedFingerprint } from '../connect.ts';
import { usage } from '../exit-status.ts';
import { checkDigests, installedDigests, templateOption } from '../keeping/choose-witness.ts';
import { templateRights } from '@letterlock/keeper';
import { clusterOptions, kubectlOf } from '../kubernetes/kubectl.ts';
import { findInstallation } from '../kubernetes/objects.ts';
import { isCardUri } from '../pkcs11/pkcs11-uri.ts';
import { defineVerb } from '../verb.ts';

const name = 'letterlock-keeper';
const keyFolder = '/key';
const keyFile = 'keeper.key';
const labels = { 'app.kubernetes.io/name': name };
const user = 65_532;

export const verb = defineVerb({
  description:
    'Prints a Deployment, its ServiceAccount, and the right to look at pods, their logs and templates, and the bindings, for "kubectl apply -f -". The keeper believes ' +
    'the service that is pinned here, and the agent’s images that the installed chart lists now: print it anew before the agent is upgraded.',
  options: {
    '--binding <namespace/name...>': 'the bindings to keep',
    '--namespace <name>': 'where the keeper runs: apart from the pods that it serves',
    '--key-secret <name>': `Secret there with the key file as ${keyFile}; with --pkcs11, with what that reads in ${keyFolder}`,
    '--pkcs11 <uri>': 'the key of a card or an HSM instead; needs an --image with pkcs11-tool and its module',
    '--image <name>': 'image with this program; default: that of the installed server',
    '--agent-image <digest...>': 'sha256:… of the agent’s image; default: what the installed chart lists',
    ...templateOption,
    ...clusterOptions,
  },
  examples: {
    'letterlock keeper manifest --binding shop/orders-db --namespace keepers --key-secret shop-keeper | kubectl apply -f -':
      'run a keeper in another namespace',
  },
  async run(context, { options }) {
    const { binding = [], keySecret, pkcs11 } = options;
    const places = binding.map((each) => parseBindingName(each));
    const { namespace } = options;
    if (places.length === 0)
      throw usage('Cannot print: no binding is given', 'write it as in --binding shop/orders-db');
    if (namespace === undefined || places.some((place) => place.namespace === namespace)) {
      throw usage(
        'Cannot print: the keeper needs a namespace apart from its bindings, where the service could have a new pod read its key',
        'name one with --namespace',
      );
    }
    if (pkcs11 === undefined && keySecret === undefined) {
      throw usage(
        'Cannot print: the keeper has no key',
        `put its key file into a Secret as ${keyFile}, and give the name with --key-secret`,
      );
    }
    if (pkcs11 !== undefined && !isCardUri(pkcs11))
      throw usage('Cannot use --pkcs11: need a URI that begins with pkcs11:');
    if (pkcs11 !== undefined && options.image === undefined) {
      throw usage('Cannot print: the image of the server has no pkcs11-tool', 'give an image that has it with --image');
    }
    const trust = await expectedFingerprint(context);
    const kubectl = kubectlOf(options);
    const given = checkDigests(options.agentImage ?? []);
    const { metadata, spec } = await findInstallation(kubectl);
    context.output.text(
      keeperManifest({
        places,
        namespace,
        keySecret,
        card: pkcs11,
        image: options.image ?? spec.template.spec.containers[0]!.image,
        withoutTemplate: options.withoutTemplate,
        agentImages: given.length > 0 ? given : await installedDigests(kubectl),
        // By its name in the cluster, wherever this program is.
        address: `https://letterlock.${metadata.namespace}.svc:8443`,
        trust,
      }),
    );
  },
});

/** As the options of the verb, with what they stand for where they are absent. */
interface KeeperManifestOptions {
  readonly places: readonly BindingPlace[];
  readonly namespace: string;
  readonly keySecret: string | undefined;
  readonly card: string | undefined;
  readonly image: string;
  readonly agentImages: readonly string[];
  readonly withoutTemplate: boolean;
  readonly address: string;
  /** Fingerprint of the service. */
  readonly trust: string;
}

/** Several documents, for `kubectl apply -f -`. */
function keeperManifest(options: KeeperManifestOptions): string {
  const { namespace, places } = options;
  const metadata = { name, namespace, labels };
  const tenants = Map.groupBy(places, (place) => place.namespace);
  const documents = [
    { apiVersion: 'v1', kind: 'ServiceAccount', metadata },
    ...[...tenants].flatMap(([tenant, bindings]) => rightsIn(tenant, bindings, namespace)),
    { apiVersion: 'apps/v1', kind: 'Deployment', metadata, spec: deployment(options) },
  ];
  return documents.map((document) => stringify(document, { aliasDuplicateObjects: false })).join('---\n');
}

/** What a keeper asks of the API server (cluster-witness.ts). */
function rightsIn(tenant: string, bindings: readonly BindingPlace[], namespace: string): readonly object[] {
  const metadata = { name, namespace: tenant, labels };
  const resourceNames = bindings.map(({ binding }) => binding);
  return [
    {
      apiVersion: 'rbac.authorization.k8s.io/v1',
      kind: 'Role',
      metadata,
      rules: [
        { apiGroups: [''], resources: ['pods', 'pods/log'], verbs: ['get'] },
        templateRights,
        { apiGroups: [kubernetesGroup], resources: ['secretbindings'], resourceNames, verbs: ['get'] },
      ],
    },
    {
      apiVersion: 'rbac.authorization.k8s.io/v1',
      kind: 'RoleBinding',
      metadata,
      roleRef: { apiGroup: 'rbac.authorization.k8s.io', kind: 'Role', name },
      subjects: [{ kind: 'ServiceAccount', name, namespace }],
    },
  ];
}

function deployment(options: KeeperManifestOptions): object {
  const { places, keySecret, card, image, agentImages, withoutTemplate, address, trust } = options;
  const bindings = places.map(({ namespace, binding }) => `${namespace}/${binding}`);
  const environment = {
    LETTERLOCK_ADDRESS: address,
    LETTERLOCK_KEY: card ?? `${keyFolder}/${keyFile}`,
    LETTERLOCK_TRUST: trust,
    // The versions that it has seen, in memory.
    HOME: '/state',
  };
  const key = { name: 'key', secret: { secretName: keySecret, defaultMode: 0o440 } };
  return {
    replicas: 1,
    selector: { matchLabels: labels },
    template: {
      // Or the service could change it, in a namespace whose pods are injected.
      metadata: { labels, annotations: { [`${kubernetesGroup}/inject`]: 'false' } },
      spec: {
        serviceAccountName: name,
        securityContext: {
          runAsNonRoot: true,
          runAsUser: user,
          runAsGroup: user,
          fsGroup: user,
          seccompProfile: { type: 'RuntimeDefault' },
        },
        containers: [
          {
            name: 'keeper',
            image,
            args: [
              'keep',
              ...(withoutTemplate ? ['--without-template'] : []),
              '--binding',
              ...bindings,
              '--agent-image',
              ...agentImages,
            ],
            env: Object.entries(environment).map(([variable, value]) => ({ name: variable, value })),
            resources: { requests: { cpu: '10m', memory: '64Mi' }, limits: { memory: '256Mi' } },
            securityContext: {
              allowPrivilegeEscalation: false,
              capabilities: { drop: ['ALL'] },
              readOnlyRootFilesystem: true,
            },
            volumeMounts: [
              ...(keySecret === undefined ? [] : [{ name: 'key', mountPath: keyFolder, readOnly: true }]),
              { name: 'state', mountPath: '/state' },
            ],
          },
        ],
        volumes: [...(keySecret === undefined ? [] : [key]), { name: 'state', emptyDir: { medium: 'Memory' } }],
      },
    },
  };
}
