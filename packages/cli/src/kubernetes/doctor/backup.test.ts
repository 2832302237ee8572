import { expect, test } from '@jest/globals';
import type { Kubectl } from '../kubectl.ts';
import { backupCheck } from './backup.ts';
import type { Examined } from './cluster-check.ts';

const [now, hour] = [1_800_000_000, 3600];
const ago = (hours: number): string => new Date((now - hours * hour) * 1000).toISOString();
const schedule = (createdHours: number, more: object = {}) => ({
  metadata: { name: 'letterlock-backup', creationTimestamp: ago(createdHours) },
  ...more,
});
const failed = schedule(5, { status: { lastScheduleTime: ago(1) } });
const running = schedule(5, { status: { lastScheduleTime: ago(1), active: [{}] } });

test.each([
  { name: 'nothing while the store is unavailable', last: undefined, finding: /^$/ },
  { name: 'a recent backup', last: now - hour, finding: /^ok the last good/ },
  { name: 'an old backup', last: now - 37 * hour, finding: /^fail .*more than 36 h ago/ },
  { name: 'nothing if backups are not monitored', last: 1, maxAge: 0, finding: /^$/ },
  { name: 'no backup and no schedule', last: 0, finding: /^warn no backup.*backup\.enabled/ },
  { name: 'a new schedule', last: 0, cronJob: schedule(1), finding: /^warn no backup/ },
  { name: 'a schedule that never ran', last: 0, cronJob: schedule(37), finding: /^fail no backup/ },
  { name: 'a first Job that failed', last: 0, cronJob: failed, finding: /^fail no backup.*logs/ },
  {
    name: 'a later Job that failed',
    last: now - 25 * hour,
    cronJob: failed,
    finding: /^warn .*scheduled backup failed/,
  },
  { name: 'a running Job', last: now - 25 * hour, cronJob: running, finding: /^ok / },
  {
    name: 'a suspended schedule',
    last: now,
    cronJob: schedule(5, { spec: { suspend: true } }),
    finding: /^warn .*resume/,
  },
])('reports $name', async ({ last, maxAge = 36 * hour, cronJob, finding }) => {
  const kubectl: Kubectl = async () => ({
    isOk: true,
    stdout: JSON.stringify({ items: cronJob ? [cronJob] : [] }),
    stderr: '',
  });
  const samples = [
    { name: 'letterlock_backup_max_age_seconds', value: maxAge },
    ...(last === undefined ? [] : [{ name: 'letterlock_backup_last_success_seconds', value: last }]),
  ];
  const examined = { kubectl, namespace: 'll', now: () => now, readServerMetrics: async () => [{ samples }] };
  const findings = await backupCheck.run(examined as unknown as Examined);
  expect(findings.map(({ level, found, fix }) => `${level} ${found}; ${fix}`).join()).toMatch(finding);
});
