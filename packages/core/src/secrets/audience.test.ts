import { describe, expect, test } from '@jest/globals';
import { chooseAccounts } from './audience.ts';

const toIds = (names: readonly string[], ns = 'shop') => names.map((sa) => `spiffe://prod.example/ns/${ns}/sa/${sa}`);
const binding = { namespace: 'shop', serviceAccountNames: ['worker', 'app', 'cron'] };

describe('chooseAccounts', () => {
  test.each([
    { name: 'all ServiceAccounts, sorted, for a new value', origins: [], expected: ['app', 'cron', 'worker'] },
    { name: 'only those that had the earlier value', origins: [['app', 'removed']], expected: ['app'] },
    {
      name: 'only those that had every earlier value',
      origins: [
        ['app', 'cron'],
        ['app', 'worker'],
      ],
      expected: ['app'],
    },
    { name: 'also those that it is shared with', origins: [['app']], sharedWith: ['cron'], expected: ['app', 'cron'] },
    { name: 'no shared name that the binding does not list', origins: [[]], sharedWith: ['other'], expected: [] },
  ])('chooses $name', ({ origins, sharedWith, expected }) => {
    const recipients = origins.map((names) => toIds(names));
    const shared = sharedWith === undefined ? binding : { ...binding, sharedWith };
    expect(chooseAccounts(shared, 'prod.example', recipients)).toEqual(toIds(expected));
  });

  test('does not count a ServiceAccount of the same name in another namespace', () => {
    expect(chooseAccounts(binding, 'prod.example', [toIds(['app'], 'bank')])).toEqual([]);
  });

  test('names only an impossible ServiceAccount for a binding that selects no pods', () => {
    const published = { namespace: 'shop', serviceAccountNames: [] };
    expect(chooseAccounts(published, 'prod.example', [toIds(['app'])])).toEqual(toIds(['publisher..only']));
  });
});
