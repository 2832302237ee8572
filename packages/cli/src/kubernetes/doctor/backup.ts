/** Checks that a durable installation has a recent backup. @module */
import { suggestKubectl } from '../../errors/suggested-commands.ts';
import { fail, ok, warn, type Finding } from '../../terminal/findings.ts';
import { formatDuration, formatTime } from '../../terminal/time-text.ts';
import { list } from '../kubectl.ts';
import type { ClusterCheck } from './cluster-check.ts';
import { findSamples } from './server-metrics.ts';

interface CronJob {
  readonly metadata: { readonly name: string; readonly creationTimestamp?: string };
  readonly spec?: { readonly suspend?: boolean };
  readonly status?: {
    readonly active?: readonly object[];
    readonly lastScheduleTime?: string;
    readonly lastSuccessfulTime?: string;
  };
}

const name = 'backup';
const scheduleName = 'letterlock-backup';

export const backupCheck: ClusterCheck = {
  name,
  async run({ kubectl, namespace, now, readServerMetrics }) {
    const metrics = await readServerMetrics();
    const readAll = (metric: string) => findSamples(metrics, metric).map(({ value }) => value);
    const times = readAll('letterlock_backup_last_success_seconds');
    const maxAgeSeconds = Math.max(0, ...readAll('letterlock_backup_max_age_seconds'));
    // The limit is 0 for a transient or uninitialised service, and if the operator backs up by other means.
    if (maxAgeSeconds === 0 || times.length === 0) return [];
    const cronJobs = await list<CronJob>(kubectl, ['cronjobs', '-n', namespace]);
    const schedule = cronJobs.find(({ metadata }) => metadata.name === scheduleName);
    return [judge({ lastSeconds: Math.max(...times), maxAgeSeconds, nowSeconds: now(), schedule, namespace })];
  },
};

function judge(facts: {
  readonly lastSeconds: number;
  readonly maxAgeSeconds: number;
  readonly nowSeconds: number;
  readonly schedule: CronJob | undefined;
  readonly namespace: string;
}): Finding {
  const { lastSeconds, maxAgeSeconds, nowSeconds, schedule, namespace } = facts;
  const toSeconds = (time: string | undefined): number => (time === undefined ? 0 : Date.parse(time) / 1000);
  const { active = [], lastScheduleTime, lastSuccessfulTime } = schedule?.status ?? {};
  const hasFailed =
    active.length === 0 && toSeconds(lastScheduleTime) > Math.max(lastSeconds, toSeconds(lastSuccessfulTime));
  const isSuspended = schedule?.spec?.suspend === true;
  const take = `take one with: ${suggestKubectl('letterlock backup')}`;
  const fix =
    schedule === undefined
      ? `${take}; schedule them with the chart value backup.enabled`
      : isSuspended
        ? `resume the suspended CronJob ${scheduleName}`
        : `read the Job's log: ${suggestKubectl(`-n ${namespace} logs -l app.kubernetes.io/component=backup`)}`;
  if (lastSeconds === 0) {
    const found = 'no backup has been taken';
    if (schedule === undefined) return warn(name, found, fix);
    const isOverdue = nowSeconds - toSeconds(schedule.metadata.creationTimestamp) > maxAgeSeconds;
    return hasFailed || isOverdue
      ? fail(name, `${found}, although backups are scheduled`, fix)
      : warn(name, found, take);
  }
  const found = `the last good backup was taken ${formatTime(lastSeconds)}`;
  if (nowSeconds - lastSeconds > maxAgeSeconds)
    return fail(name, `${found}, which is more than ${formatDuration(maxAgeSeconds)} ago`, fix);
  if (hasFailed) return warn(name, `${found}, but the latest scheduled backup failed`, fix);
  return isSuspended ? warn(name, `${found}, but no further backup is scheduled`, fix) : ok(name, found);
}
