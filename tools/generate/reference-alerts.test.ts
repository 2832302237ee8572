import { describe, expect, test } from '@jest/globals';
import { buildAlertRow, generateAlerts } from './reference-alerts.ts';

const page = '# Running it\n\n## Seal and unseal: a drill\n\nAfter `Sealed`:\n\n## Other alerts\n\n`Other`\n';
const annotations = {
  summary: '{{ $labels.instance }} is sealed',
  description: 'Unseal it',
  guide: 'docs/how-to/runbook.md#seal-and-unseal-a-drill',
};
const rule = { alert: 'Sealed', labels: { severity: 'critical' }, annotations };

describe('buildAlertRow()', () => {
  test("links to the guide section that the rule's annotation names", () => {
    expect(buildAlertRow(rule, () => page)).toEqual([
      '`Sealed`',
      'critical',
      '‹instance› is sealed',
      '[Seal and unseal: a drill](../how-to/runbook.md#seal-and-unseal-a-drill)',
    ]);
  });

  test.each([
    { name: 'without a description', change: { description: undefined }, message: 'no description' },
    { name: 'without a guide', change: { guide: undefined }, message: 'no guide' },
    { name: 'whose guide is another page', change: { guide: 'README.md#drill' }, message: 'not a section of' },
    {
      name: 'whose guide section does not exist',
      change: { guide: 'docs/how-to/runbook.md#drill' },
      message: 'section drill',
    },
  ])('refuses a rule $name', ({ change, message }) => {
    expect(() => buildAlertRow({ ...rule, annotations: { ...annotations, ...change } }, () => page)).toThrow(message);
  });

  test('refuses a rule whose guide section does not mention the alert', () => {
    const other = { ...rule, alert: 'Other' };
    expect(() => buildAlertRow(other, () => page)).toThrow('seal-and-unseal-a-drill does not name it');
  });
});

test('every alert links to a section of the runbook that names it', () => {
  expect(generateAlerts()).toContain('`EtcdMemberUnavailable`');
});
