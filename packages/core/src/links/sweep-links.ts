/** Deletes the envelopes of expired links, and later the links' last records, one page at a time. @module */
import { isLiveLink, isProblemError } from '@letterlock/protocol';
import { buildServiceFacts, commitChange, type AuditAct } from '../audit/index.ts';
import type { Entry, Operation, SweepPage, SweptPage } from '../store/index.ts';
import { decideExpiry } from './decide-link.ts';
import { formatLinkObject, linkStates, type LinkRecord } from './link-record.ts';
import type { LinkParts } from './link-store.ts';
import { buildChangeWrites, buildPurgeWrites } from './link-writes.ts';

/** How long a finished link is retained after its expiry, so that the page can say what happened to the link. */
const retentionSeconds = 7 * 86_400;

/**
 * Processes one page of links. `deleted` counts the links that expired or were removed.
 * @throws 'unavailable' or 'sealed'.
 */
export async function sweepLinks(parts: LinkParts, page: SweepPage): Promise<SweptPage> {
  const { store, barrier, audit } = parts;
  const { entries, hasMore } = await store.range({ prefix: linkStates.prefix(barrier), ...page });
  const report = { deleted: 0, damaged: 0 };
  for (const entry of entries) {
    const record = openIfIntact(parts, entry);
    if (record === undefined) report.damaged += 1;
    const step = record && planStep(parts, record);
    if (record === undefined || step === undefined) continue;
    const facts = buildServiceFacts(step.act, formatLinkObject(record), 'sweep');
    const compare = [{ key: entry.key, field: 'mod', is: '=', revision: entry.modRevision }] as const;
    const { isApplied } = await commitChange(store, audit, [facts], { compare, then: step.writes });
    if (isApplied) report.deleted += 1;
  }
  const after = entries.at(-1)?.key;
  return hasMore && after !== undefined ? { ...report, after } : report;
}

function planStep(
  { barrier, clock }: LinkParts,
  record: LinkRecord,
): { readonly act: AuditAct; readonly writes: readonly Operation[] } | undefined {
  const certain = clock.certainSeconds();
  if (certain === undefined) return undefined;
  const expiry = decideExpiry(record, certain);
  if (expiry !== undefined) return { act: expiry.act, writes: buildChangeWrites(barrier, expiry) };
  const isOver = !isLiveLink(record.st) && certain >= record.until + retentionSeconds;
  return isOver ? { act: 'link.purge', writes: buildPurgeWrites(barrier, record) } : undefined;
}

function openIfIntact({ barrier }: LinkParts, entry: Entry): LinkRecord | undefined {
  try {
    return linkStates.open(barrier, entry);
  } catch (error) {
    if (isProblemError(error) && error.code !== 'sealed') return undefined;
    throw error;
  }
}
