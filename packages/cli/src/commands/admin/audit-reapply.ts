/** `letterlock audit reapply`: repeats the revocations that a restore has undone. @module */
import { readNewerLog, reapplyThrough, showUndoneChanges } from '../../audit/reapply/reapply.ts';
import { connect, resolveExpectedFingerprint } from '../../connection/connect.ts';
import { CommandError, createUsageError } from '../../errors/exit-status.ts';
import { clusterOptions } from '../../kubernetes/kubectl.ts';
import { defineCommand } from '../../program/command.ts';

export const auditReapplyCommand = defineCommand({
  description:
    'A restore brings back everything that was revoked, deleted or opened after the backup. This command finds those ' +
    'changes in the audit log, and checks them against its signed checkpoints. After confirmation, it revokes ' +
    'identities again, deletes or narrows grants, and rotates or retires envelope keys. It never adds a permission. For ' +
    'every other change, it prints who can repeat it, and the command. You can safely run it again.\n\n' +
    "Give the audit files or pod logs of all replicas, in any order. You need an admin's key and the unsealed " +
    'service. The exit status is 8 if parts of the log are missing or changed; the verified changes are still repeated.',
  arguments: { '<file...>': 'audit files or logs that contain audit lines, or - for standard input' },
  options: {
    '--after-checkpoint <n>':
      'the number of the last checkpoint in the backup, which the restore prints; without it, older changes may be listed too',
    '--include-unverified': 'also repeat changes that no signed checkpoint covers, such as those just before a crash',
    '--dry-run': 'only list the changes that the service lacks',
    '--offline': 'only list the changes in the log, without a key and without contacting the service',
    '-y, --yes': 'do not ask for confirmation; required without a terminal',
    ...clusterOptions,
  },
  examples: {
    'letterlock audit reapply audit.jsonl* --after-checkpoint 1440 --key admin.key':
      'revoke again what was revoked after checkpoint 1440',
    'letterlock audit reapply server-*.log --after-checkpoint 1440 --offline':
      'show what restoring that backup would bring back',
  },
  async run(context, { arguments: files, options }) {
    const afterCheckpoint = parseCheckpoint(options.afterCheckpoint);
    if (options.offline) {
      const fingerprint = await resolveExpectedFingerprint(context, options);
      const log = await readNewerLog(context, files, { fingerprint, afterCheckpoint });
      const changes = showUndoneChanges(context, log);
      const { findings } = log.trail.report({ afterCheckpoint });
      context.output.result({ changes, findings }, [['changes', String(changes.length)]]);
      requireWholeLog(findings);
      return;
    }
    using connected = await connect(context, undefined, { cluster: options });
    const log = await readNewerLog(context, files, { fingerprint: connected.fingerprint, afterCheckpoint });
    const result = await reapplyThrough(context, connected, log, options);
    const { changes, findings, repeated, failed } = result;
    context.output.result({ ...result }, [
      ['repeated', String(repeated)],
      ['remaining', String(changes.length - repeated)],
    ]);
    if (failed > 0)
      throw new CommandError('unavailable', `Could not repeat ${failed} of the changes`, 'run the command again');
    requireWholeLog(findings);
  },
});

function parseCheckpoint(text: string | undefined): number | undefined {
  if (text !== undefined && !/^\d{1,15}$/.test(text))
    throw createUsageError(
      'Cannot use --after-checkpoint: it must be a whole number',
      'give the number that the restore printed',
    );
  return text === undefined ? undefined : Number(text);
}

function requireWholeLog(findings: readonly string[]): void {
  if (findings.length === 0) return;
  throw new CommandError(
    'integrity',
    'The list may be incomplete, because parts of the audit log are missing or changed',
    'run the command again with the logs of all replicas, including rotated files',
  );
}
