/**
 * Reads the keeper that is already deployed under a name, so that a new manifest does not accidentally replace the
 * keeper's key or drop its bindings.
 * @module
 */
import { parsePins, type InjectionPins } from '@letterlock/keeper';
import { createUsageError } from '../errors/exit-status.ts';
import { read, unlessDenied, type Kubectl } from '../kubernetes/kubectl.ts';
import { chooseReleasePolicy } from '../releases/release-options.ts';
import { containerName, settingsFileName, getSettingsName, type KeeperSpec } from './build-manifest.ts';

type KeeperName = Pick<KeeperSpec, 'name' | 'namespace'>;

export interface DeployedKeeper extends Pick<KeeperSpec, 'keySecret' | 'card' | 'releases'> {
  /** The keeper's bindings, each as `namespace/name`. */
  readonly bindings: readonly string[];
  readonly pins: InjectionPins | undefined;
}

interface Deployment {
  readonly spec: {
    readonly template: {
      readonly spec: {
        readonly containers: readonly {
          readonly name: string;
          readonly args?: readonly string[];
          readonly env?: readonly { readonly name: string; readonly value?: string }[];
        }[];
        readonly volumes?: readonly { readonly name: string; readonly secret?: { readonly secretName: string } }[];
      };
    };
  };
}

/**
 * Returns the deployed keeper with this name, or undefined if it does not exist or the user is not allowed to read it.
 * @throws CommandError if a Deployment of this name is not a keeper.
 */
export async function readDeployedKeeper(
  kubectl: Kubectl,
  { name, namespace }: KeeperName,
): Promise<DeployedKeeper | undefined> {
  const deployment = await unlessDenied(read<Deployment>(kubectl, ['deployments', name, '-n', namespace]));
  if (deployment === undefined) return undefined;
  const { containers, volumes = [] } = deployment.spec.template.spec;
  const { args = [], env = [] } = containers.find((container) => container.name === containerName) ?? {};
  if (args[0] !== 'keep')
    throw createUsageError(
      `Cannot use the name ${name}: the Deployment ${namespace}/${name} is not a keeper`,
      'choose another name',
    );
  const key = env.find((variable) => variable.name === 'LETTERLOCK_KEY')?.value;
  const words = ['configmap', getSettingsName(name), '-n', namespace];
  const settings = await unlessDenied(read<{ readonly data?: Readonly<Record<string, string>> }>(kubectl, words));
  const pinsJson = settings?.data?.[settingsFileName];
  const findValue = (option: string): string | undefined =>
    args.find((word) => word.startsWith(`${option}=`))?.slice(option.length + 1);
  return {
    keySecret: volumes.find((volume) => volume.name === 'key')?.secret?.secretName,
    card: key?.startsWith('pkcs11:') === true ? key : undefined,
    bindings: args.filter((word) => /^[a-z0-9-]+\/[a-z0-9-]+$/.test(word)),
    pins: pinsJson === undefined ? undefined : parsePins(pinsJson),
    releases: chooseReleasePolicy({
      releaseKey: findValue('--release-key')?.split(','),
      minRelease: findValue('--min-release'),
    }),
  };
}

/** Returns the bindings that the deployed keeper serves and that the keeper's new configuration no longer lists. */
export function findDroppedBindings(
  deployed: DeployedKeeper | undefined,
  { places }: Pick<KeeperSpec, 'places'>,
): readonly string[] {
  const served = new Set(places.map(({ namespace, binding }) => `${namespace}/${binding}`));
  return deployed?.bindings.filter((binding) => !served.has(binding)) ?? [];
}
