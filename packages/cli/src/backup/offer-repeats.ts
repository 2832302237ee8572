/** Waits until admins have unsealed a restored service, and then offers to repeat the revocations that it lost. @module */
import { setTimeout as sleep } from 'node:timers/promises';
import type { Identity } from '@letterlock/client';
import { reapplyThrough, type NewerLog, type ReapplyResult } from '../audit/reapply/reapply.ts';
import { connect } from '../connection/connect.ts';
import { exitStatus, toExitReport } from '../errors/exit-status.ts';
import type { ClusterChoice } from '../kubernetes/kubectl.ts';
import type { Context } from '../program/context.ts';

const waitSeconds = 900;
const pollMilliseconds = 2000;

/** Returns undefined if the service is still sealed after 15 minutes. */
export async function offerRepeats(
  context: Context,
  log: NewerLog,
  options: { readonly admin: Identity; readonly cluster: ClusterChoice | undefined; readonly yes: boolean },
): Promise<ReapplyResult | undefined> {
  const { signal } = context;
  const deadline = context.now() + waitSeconds;
  for (; context.now() < deadline; await sleep(pollMilliseconds, undefined, { signal })) {
    using connected = await connect(context, options.admin, { cluster: options.cluster }).catch(ignoreOutage);
    const found = await connected?.client.state({ signal }).catch(ignoreOutage);
    if (connected !== undefined && found?.state === 'unsealed')
      return await reapplyThrough(context, connected, log, { yes: options.yes });
  }
  return undefined;
}

function ignoreOutage(error: unknown): undefined {
  const { status } = toExitReport(error);
  if (status === exitStatus.sealed || status === exitStatus.unavailable) return undefined;
  throw error;
}
