/**
 * Finds unknown environment variables that look like Letterlock's, so that a misspelt variable is not silently ignored.
 * @module
 */
import { agentVariables } from '../kubernetes/agent-contract.ts';
import { editDistance, findClosestWord } from './nearest.ts';

const prefix = 'LETTERLOCK_';
const nameCharacters = 100;

/** The environment variables that the CLI reads. */
export const clientVariables = {
  profile: 'LETTERLOCK_PROFILE',
  address: 'LETTERLOCK_ADDRESS',
  dial: 'LETTERLOCK_DIAL',
  key: 'LETTERLOCK_KEY',
  trust: 'LETTERLOCK_TRUST',
} as const;

/**
 * The environment variables of the CLI and the agent. No Letterlock program reports these variables as unknown, because
 * several programs may share one environment.
 */
const sharedVariables: readonly string[] = [
  ...Object.values(clientVariables),
  ...Object.values(agentVariables),
  // Only the CLI's launcher reads this variable.
  'LETTERLOCK_SNAPSHOT',
];

export interface UnknownVariable {
  readonly name: string;
  /** The known environment variable that the user most likely meant, if any is similar enough. */
  readonly nearest: string | undefined;
  /** Whether the unknown variable's name differs from the known name in `nearest` only by a typo. */
  readonly isMisspelt: boolean;
}

/**
 * Matches the variables that Kubernetes sets in every pod for a Service whose name begins with `letterlock`.
 * @source https://kubernetes.io/docs/concepts/services-networking/service/#environment-variables
 * @source Kubernetes, pkg/kubelet/envvars
 */
const serviceVariable =
  /^LETTERLOCK(?:_[A-Z0-9_]+)?_(?:SERVICE_HOST|SERVICE_PORT(?:_[A-Z0-9_]+)?|PORT_\d+_(?:TCP|UDP|SCTP)(?:_(?:PROTO|PORT|ADDR))?)$/;
const serviceAddressVariable = /^LETTERLOCK(?:_[A-Z0-9_]+)?_PORT$/;
/**
 * Matches environment variables that may hold a hardware key's PIN. They are never reported as unknown, because a
 * PKCS#11 URI can name any variable as the source of its PIN.
 */
const pinVariable = /_PIN$/;

/**
 * Returns every environment variable that is set and looks like one of Letterlock's, but that Letterlock does not read.
 * @param known - The variables that this program reads, in addition to those of the CLI and the agent.
 */
export function findUnknownVariables(
  environment: Readonly<Record<string, string | undefined>>,
  known: readonly string[] = [],
): readonly UnknownVariable[] {
  const all = [...known, ...sharedVariables];
  return Object.entries(environment).flatMap(([name, value = '']) => {
    if (value.trim() === '' || all.includes(name) || isSetByOthers(name, value)) return [];
    // Compare the names including their `LETTERLOCK_` prefix, so that a typo in the prefix (LETERLOCK_KEY) is found
    // too.
    const meant = all.find((candidate) => isTypo(name, candidate));
    if (meant === undefined && !name.toUpperCase().startsWith(prefix)) return [];
    const rest = findClosestWord(
      name.slice(prefix.length),
      all.map((candidate) => candidate.slice(prefix.length)),
    );
    return {
      name: name.replaceAll(/[^\w.-]/g, '?').slice(0, nameCharacters),
      nearest: meant ?? (rest === undefined ? findBySuffix(name, all) : `${prefix}${rest}`),
      isMisspelt: meant !== undefined,
    };
  });
}

function isSetByOthers(name: string, value: string): boolean {
  return (
    serviceVariable.test(name) ||
    (serviceAddressVariable.test(name) && /^(?:tcp|udp|sctp):\/\//.test(value)) ||
    pinVariable.test(name)
  );
}

/** Checks for a typo: different case or underscores, two swapped letters, or one wrong letter (two in a long name). */
function isTypo(name: string, candidate: string): boolean {
  if (Math.abs(name.length - candidate.length) > 3) return false;
  const [actual, expected] = [normalise(name), normalise(candidate)];
  const edits = editDistance(actual, expected);
  // Never allow three edits, because they can produce a different name: CERT_FILE is not a typo of KEY_FILE.
  const maxEdits = candidate.length - prefix.length < 16 ? 1 : 2;
  return edits <= maxEdits || (edits === 2 && sortLetters(actual) === sortLetters(expected));
}

function normalise(name: string): string {
  return name.toUpperCase().replaceAll(/[^A-Z0-9]/g, '');
}

function sortLetters(text: string): string {
  return Array.from(text).toSorted().join('');
}

/**
 * Finds the only known variable with the same suffix, such as `LETTERLOCK_INIT_THRESHOLD` for `LETTERLOCK_THRESHOLD`.
 */
function findBySuffix(name: string, known: readonly string[]): string | undefined {
  const [found, ...others] = known.filter((candidate) => candidate.endsWith(`_${name.slice(prefix.length)}`));
  return others.length === 0 ? found : undefined;
}
