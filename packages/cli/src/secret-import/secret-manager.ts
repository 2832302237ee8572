/** Recognises the tool that manages a Kubernetes Secret, and says how to take the Secret away from it. @module */
import { suggestKubectl } from '../errors/suggested-commands.ts';
import { quoteForShell } from '../errors/shell-word.ts';
import type { Secret } from './read-namespace.ts';

/** One thing for the user to do, with the commands that do it. */
export interface Step {
  readonly text: string;
  readonly commands: readonly string[];
}

export interface SecretManager {
  /** The manager, such as `SealedSecret pg-auth`. */
  readonly name: string;
  /** Whether the manager changes the values by itself. */
  readonly isRotating: boolean;
  /** Removes the Secret so that the manager does not recreate it. */
  readonly remove: Step;
  /** Stops the manager from managing the Secret, and leaves the Secret in place. */
  readonly release: Step;
}

/** Returns the manager of a Secret, or undefined if the Secret shows no sign of one. */
export function findManager({ metadata }: Secret): SecretManager | undefined {
  const { name: secret, namespace, annotations = {}, labels = {}, ownerReferences = [] } = metadata;
  const run = (words: string): string => suggestKubectl(`-n ${namespace} ${words}`);
  const owner = ownerReferences.find(({ controller }) => controller === true) ?? ownerReferences[0];
  const certificate = annotations['cert-manager.io/certificate-name'];
  const source = owner ?? (certificate === undefined ? undefined : { kind: 'Certificate', name: certificate });
  if (source !== undefined && ['SealedSecret', 'ExternalSecret', 'Certificate'].includes(source.kind)) {
    const name = `${source.kind} ${source.name}`;
    const deletion = `delete ${source.kind.toLowerCase()} ${quoteForShell(source.name)}`;
    return {
      name,
      isRotating: source.kind !== 'SealedSecret',
      remove: {
        text: `Delete ${name}, also from Git, because it would recreate the Secret`,
        commands: [run(deletion), run(`delete secret ${secret} --ignore-not-found`)],
      },
      release: {
        text: `Delete ${name} without its Secret, and then remove it from Git`,
        commands: [run(`${deletion} --cascade=orphan`)],
      },
    };
  }
  if (source !== undefined) {
    // Suggest no command for an unknown owner. It may be a database, and deleting it would delete the data.
    const name = `${source.kind} ${source.name}`;
    const text = `Configure ${name} so that it no longer manages or reads the Secret`;
    return {
      name,
      isRotating: true,
      remove: { text: `${text}, and then delete the Secret`, commands: [run(`delete secret ${secret}`)] },
      release: { text, commands: [] },
    };
  }
  const release = annotations['meta.helm.sh/release-name'];
  if (release === undefined && labels['app.kubernetes.io/managed-by'] !== 'Helm') return undefined;
  const name = release === undefined ? 'a Helm chart' : `the Helm release ${release}`;
  const change = `${name} with values that make it use an existing Secret named ${secret} (often existingSecret)`;
  return {
    name,
    isRotating: false,
    remove: {
      text: `Upgrade ${change}, and remove the passwords from its values. Helm then deletes the Secret, but its earlier revisions still contain the values`,
      commands: [],
    },
    release: {
      text: `Tell Helm to leave the Secret in place, and then upgrade ${change}`,
      commands: [run(`annotate secret ${secret} helm.sh/resource-policy=keep`)],
    },
  };
}
