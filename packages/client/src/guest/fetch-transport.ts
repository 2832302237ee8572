/** Sends a guest's requests to the web listener with `fetch`. @module */
import {
  canonicalize,
  isPageUrl,
  limits,
  pageSettings,
  pageSettingsFile,
  ProblemError,
  problems,
  routes,
  type JcsValue,
  type ProblemDocument,
  type Reader,
} from '@letterlock/protocol';
import type { GuestTransport } from './link-visit.ts';

/** The time allowed for one request. It is long enough to upload the largest secret on a slow mobile network. */
const timeoutMilliseconds = 60_000;
/** The largest response is an envelope, which fits into a request body, together with a descriptor and a receipt. */
const maxResponseBytes = 2 * limits.bodyBytes;

/**
 * Returns a transport to the service that a page belongs to. The transport finds the service in the file `service.json`
 * beside the page, so it also works if the page is hosted elsewhere. A network failure or a response from something
 * other than Letterlock rejects with 'unavailable'.
 * @param pageUrl - The link without its fragment.
 * @param options - `signal` cancels the transport's requests, which then reject with the signal's reason.
 */
export function connectToPage(pageUrl: string, { signal }: { readonly signal?: AbortSignal } = {}): GuestTransport {
  let origin: string | undefined;
  return async (request) => {
    origin ??= await findOrigin(pageUrl, signal);
    const init = { method: 'POST', headers: { 'Content-Type': 'application/json' }, body: canonicalize(request) };
    return fetchDocument(`${origin}${routes.visitLink.path}`, routes.visitLink.response, init, signal);
  };
}

async function findOrigin(pageUrl: string, signal: AbortSignal | undefined): Promise<string> {
  const url = new URL(pageSettingsFile, pageUrl).href;
  const { origin } = await fetchDocument(url, pageSettings, {}, signal);
  if (isPageUrl(`${origin}/`)) return origin;
  throw new ProblemError('unavailable', { reason: 'bad_answer', detail: `${url} does not name an https:// origin` });
}

async function fetchDocument<T>(
  url: string,
  read: Reader<T>,
  init: RequestInit,
  cancel: AbortSignal | undefined,
): Promise<T> {
  let response: Response;
  let text: string;
  cancel?.throwIfAborted();
  const request = new AbortController();
  const abort = (): void => request.abort();
  const timer = setTimeout(abort, timeoutMilliseconds);
  cancel?.addEventListener('abort', abort);
  try {
    // With the page's policy `no-referrer`, some browsers would send `Origin: null`, which the service refuses.
    const rules = { credentials: 'omit', redirect: 'error', referrerPolicy: 'strict-origin' } as const;
    response = await fetch(url, { ...init, ...rules, signal: request.signal });
    text = await readLimitedText(response);
  } catch (cause) {
    cancel?.throwIfAborted();
    throw new ProblemError('unavailable', { reason: 'network', detail: `Cannot reach ${new URL(url).origin}`, cause });
  } finally {
    clearTimeout(timer);
    cancel?.removeEventListener('abort', abort);
  }
  let refusal: ProblemError | undefined;
  try {
    const document = JSON.parse(text) as JcsValue;
    if (response.ok) return read(document, '');
    refusal = toRefusal(document as Partial<ProblemDocument>, response);
  } catch {
    // The error below describes a body that is not the expected JSON, such as the error page of a proxy.
  }
  if (refusal !== undefined) throw refusal;
  if (response.status === problems.too_large.status) {
    const detail = 'A proxy in front of the service refused the request because of its size';
    throw new ProblemError('too_large', { reason: 'proxy_limit', detail });
  }
  const detail = `The response from ${url} (status ${response.status}) is not from Letterlock`;
  throw new ProblemError('unavailable', { reason: 'bad_answer', detail });
}

/** Returns a response's body, or an empty text if it is too large. Otherwise a link could exhaust the guest's memory. */
async function readLimitedText({ body }: Response): Promise<string> {
  if (body === null) return '';
  const reader = body.getReader() as ReadableStreamDefaultReader<Uint8Array>;
  const decoder = new TextDecoder();
  let [text, bytes] = ['', 0];
  for (let next = await reader.read(); !next.done; next = await reader.read()) {
    bytes += next.value.length;
    if (bytes > maxResponseBytes) return reader.cancel().then(() => '');
    text += decoder.decode(next.value, { stream: true });
  }
  return text + decoder.decode();
}

function toRefusal(
  { code, detail, st, limit }: Partial<ProblemDocument>,
  { headers }: Response,
): ProblemError | undefined {
  if (typeof code !== 'string' || !Object.hasOwn(problems, code)) return undefined;
  const toText = (value: unknown): string | undefined => (typeof value === 'string' ? value.slice(0, 512) : undefined);
  return new ProblemError(code, {
    detail: toText(detail),
    members: { st: toText(st), limit: toText(limit) },
    retryAfterSeconds: Number(headers.get('Retry-After')) || undefined,
  });
}
