/**
 * Keeps one binding: looks which pods wait, makes sure of each, and passes on the keys that it waits for. Any number of keepers may do the same at once.
 * @module
 */
import {
  IntegrityError,
  MissingKeyError,
  type BindingPlace,
  type FileKey,
  type KeyRequest,
  type LetterlockClient,
} from '@letterlock/client';
import { isProblemError } from '@letterlock/protocol';
import { KeeperError } from './keeper-error.ts';
import { isKeptBy, isWriterListed, type Loose, type Refusal, type Witness } from './verification/index.ts';

export type KeeperEvent = { readonly request: KeyRequest } & (
  { readonly passed: readonly { readonly name: string; readonly ver: number }[] } | { readonly refused: Refusal }
);

export interface BindingKeeperOptions {
  readonly client: Pick<LetterlockClient, 'keyRequests' | 'readFileKey' | 'passKeys' | 'refuseKeys'>;
  readonly place: BindingPlace;
  readonly keeperId: string;
  /** Undefined: the service is believed. */
  readonly witness: Witness | undefined;
  readonly tell: (event: KeeperEvent) => void;
  /** On a clock that cannot step back. */
  readonly milliseconds: () => number;
  readonly signal?: AbortSignal | undefined;
}

/** A pod that was refused, by its uid and key. */
interface Waiting {
  readonly reason: string;
  readonly failures: number;
  readonly untilMilliseconds: number;
}

const podsAtOnce = 8;
const firstPauseMilliseconds = 250;
const longestPauseMilliseconds = 30_000;

export class BindingKeeper implements Disposable {
  readonly #o: BindingKeeperOptions;
  /** By secret; pods that come together share one. */
  readonly #keys = new Map<string, Promise<FileKey>>();
  readonly #dropped: (Promise<FileKey> | undefined)[] = [];
  readonly #waiting = new Map<string, Waiting>();

  constructor(options: BindingKeeperOptions) {
    this.#o = options;
  }

  /** One look. @throws when the service or the cluster cannot be asked, KeeperError 'denied' if the binding does not list this keeper */
  async look(): Promise<void> {
    const { client, place, witness, milliseconds, signal } = this.#o;
    const all = await client.keyRequests(place, { signal });
    // What opens once is for its writer.
    const requests = all.filter(({ secrets }) => secrets.length > 0);
    this.#forget(requests);
    const now = milliseconds();
    const due = requests.filter((request) => (this.#waiting.get(nameOf(request))?.untilMilliseconds ?? 0) <= now);
    if (due.length === 0) return;
    const binding = await witness?.binding(place);
    if (witness !== undefined && !isKeptBy(binding, this.#o.keeperId)) throw notListed(place, this.#o.keeperId);
    const next = due.values();
    const served = await Promise.allSettled(
      Array.from({ length: podsAtOnce }, async () => {
        for (const request of next) await this.#serve(request, binding);
      }),
    );
    this.#eraseDropped();
    const failed = served.find((each) => each.status === 'rejected');
    if (failed !== undefined) throw failed.reason;
  }

  [Symbol.dispose](): void {
    this.#forget([]);
  }

  async #serve(request: KeyRequest, binding: Loose | undefined): Promise<void> {
    const { place, witness } = this.#o;
    try {
      const verdict = binding && (await witness?.verify(place, binding, request, this.#o.keeperId));
      const refusal = verdict !== undefined && 'reason' in verdict ? verdict : await this.#pass(request, binding);
      if (refusal === undefined) this.#waiting.delete(nameOf(request));
      else await this.#refuse(request, refusal);
    } catch (error) {
      if (!isProblemError(error) || !['conflict', 'not_found'].includes(error.code)) throw error;
      // A newer version, another key of the pod, or the pod's end: the next look shows it.
      for (const { name } of request.secrets) this.#drop(name);
    }
  }

  /** Passes on what can be, and says why the rest cannot. */
  async #pass(request: KeyRequest, binding: Loose | undefined): Promise<Refusal | undefined> {
    const { client, place, tell, signal } = this.#o;
    const found = await Promise.all(request.secrets.map(async (secret) => this.#keyFor(secret, binding)));
    const keys = found.filter((each): each is FileKey => 'bytes' in each);
    if (keys.length > 0) {
      await client.passKeys({ ...place, to: request, keys, signal });
      tell({ request, passed: keys.map(({ secret, ver }) => ({ name: secret, ver })) });
    }
    return found.find((each): each is Refusal => 'reason' in each);
  }

  async #keyFor({ name, ver }: KeyRequest['secrets'][number], binding: Loose | undefined): Promise<FileKey | Refusal> {
    try {
      const kept = await this.#keys.get(name);
      if (kept !== undefined && kept.ver < ver) this.#drop(name);
      const key = await this.#read(name);
      const writer = { id: key.header.wrt, at: key.header.iat };
      if (binding === undefined || isWriterListed(binding, name, writer)) return key;
      return { reason: 'writer_not_listed', says: `the binding lists nobody who can have written ${name}` };
    } catch (error) {
      this.#drop(name);
      return refusalOf(name, error);
    }
  }

  #read(secret: string): Promise<FileKey> {
    const { client, place, signal } = this.#o;
    const known = this.#keys.get(secret);
    if (known !== undefined) return known;
    const reading = client.readFileKey({ ...place, secret }, { signal });
    this.#keys.set(secret, reading);
    return reading;
  }

  /** Says so at the second time: a moment after its start a pod may not be all that it will be. */
  async #refuse(request: KeyRequest, refusal: Refusal): Promise<void> {
    const { client, place, tell, milliseconds, signal } = this.#o;
    const name = nameOf(request);
    const before = this.#waiting.get(name);
    const failures = before?.reason === refusal.reason ? before.failures + 1 : 1;
    const pause = Math.min(firstPauseMilliseconds * 2 ** failures, longestPauseMilliseconds);
    this.#waiting.set(name, { reason: refusal.reason, failures, untilMilliseconds: milliseconds() + pause });
    if (failures !== 2) return;
    tell({ request, refused: refusal });
    await client.refuseKeys({ ...place, to: request, reason: refusal.reason, signal });
  }

  /** Nobody asks for them any more. */
  #forget(requests: readonly KeyRequest[]): void {
    const names = new Set(requests.map(nameOf));
    for (const name of this.#waiting.keys()) if (!names.has(name)) this.#waiting.delete(name);
    const secrets = new Set(requests.flatMap((request) => request.secrets.map(({ name }) => name)));
    for (const secret of this.#keys.keys()) if (!secrets.has(secret)) this.#drop(secret);
    this.#eraseDropped();
  }

  /** Others of this look may be using it. */
  #drop(secret: string): void {
    this.#dropped.push(this.#keys.get(secret));
    this.#keys.delete(secret);
  }

  #eraseDropped(): void {
    for (const reading of this.#dropped.splice(0)) reading?.then((key) => key[Symbol.dispose]()).catch(() => undefined);
  }
}

/** A new start of the agent has another key, and is another case. */
const nameOf = ({ pod, keyset }: KeyRequest): string => `${pod.uid} ${keyset.id}`;

/** What of a version that cannot be opened is no failure of the service or the network. @throws all else */
function refusalOf(secret: string, error: unknown): Refusal {
  if (error instanceof IntegrityError && error.reason === 'secret_rollback') {
    return {
      reason: 'version_older',
      says: `the service shows an older version of ${secret} than this keeper has seen`,
    };
  }
  const isAbsent = isProblemError(error) && ['not_found', 'gone'].includes(error.code);
  if (isAbsent)
    return { reason: 'not_opened', says: `${secret} is not encrypted to this keeper, or is over: write it again` };
  if (!(error instanceof IntegrityError || error instanceof MissingKeyError)) throw error;
  return { reason: 'not_opened', says: `${secret} cannot be opened: ${error.message}` };
}

function notListed({ namespace, binding }: BindingPlace, id: string): KeeperError {
  return new KeeperError(
    'denied',
    `Cannot keep ${namespace}/${binding}: it does not list this key`,
    `its spec.keepers must have {name: …, thumbprint: ${id}}`,
  );
}
