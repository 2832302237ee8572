/** The installation-wide settings that apply to every injected pod. @module */

export interface InjectionSettings {
  readonly trustDomain: string;
  /** The service's namespace. Pods in it are never injected. */
  readonly serviceNamespace: string;
  /** The origin at which agents enrol, as `https://host:port`. */
  readonly directOrigin: string;
  /** The address at which enrolled agents connect to the service, as `host:port`. */
  readonly agentTarget: string;
  /**
   * The fingerprint of the service's signing key (instance key). It is undefined in a transient (in-memory)
   * installation, which generates a new instance key when the service restarts.
   */
  readonly instanceKey: string | undefined;
  readonly image: string;
  /** The signed release that lists `image`. The webhook copies it into each pod, for servers and keepers to verify. */
  readonly release?: string | undefined;
  readonly imagePullPolicy: 'Always' | 'IfNotPresent' | 'Never';
  /** The names of Secrets, in each pod's own namespace, with credentials for pulling the agent's image. */
  readonly imagePullSecrets?: readonly string[];
  /** The command of the agent's startup probe. The command may block, and exits with 0 once the secret files exist. */
  readonly startupCommand: readonly string[];
  /**
   * The agent's uid, unless the pod's `letterlock.dev/run-as-user` annotation sets another. The default is 65532. Set
   * `userId` to undefined on a cluster that assigns uids itself and refuses any other uid, such as OpenShift.
   */
  readonly userId: number | undefined;
  /**
   * The group that may read the secret files. It is the agent's primary group and a supplemental group of the pod. The
   * default is 65530.
   */
  readonly filesGroup: number;
  readonly logLevel: 'error' | 'warn' | 'info' | 'debug';
  readonly resources: {
    readonly requests: { readonly cpu?: string; readonly memory?: string };
    readonly limits: { readonly cpu?: string; readonly memory?: string };
  };
}

/** The defaults for settings that few installations change. */
export const defaultInjectionSettings = {
  imagePullPolicy: 'IfNotPresent',
  userId: 65_532,
  filesGroup: 65_530,
  logLevel: 'info',
  // With a memory limit under 96 MiB, the agent takes many seconds to start. No CPU limit is set, because it would also
  // slow the start.
  resources: { requests: { cpu: '10m', memory: '32Mi' }, limits: { memory: '128Mi' } },
} as const satisfies Partial<InjectionSettings>;

const logLevels: readonly InjectionSettings['logLevel'][] = ['error', 'warn', 'info', 'debug'];

/**
 * Lists every combination of injection settings that the service accepts when an agent enrols, current settings first.
 * A running pod may have been injected with earlier settings.
 *
 * The combinations differ in the agent's image name and log level, which an upgrade may have changed. They may also
 * omit the fingerprint of the service's instance key, which is unknown before the service is initialised. No other
 * setting that affects the agent may vary. The image's digest is checked separately.
 */
export function listAcceptedSettings(
  settings: InjectionSettings,
  formerImages: readonly string[],
): readonly InjectionSettings[] {
  const images = [...new Set([settings.image, ...formerImages])];
  const instanceKeys = [...new Set([settings.instanceKey, undefined])];
  const forms = images.flatMap((image) =>
    instanceKeys.flatMap((instanceKey) => logLevels.map((logLevel) => ({ ...settings, image, instanceKey, logLevel }))),
  );
  return [settings, ...forms];
}
