import { describe, expect, test } from '@jest/globals';
import { RecentWraps } from './recent-wraps.ts';
import type { WrapRecord } from './wrap-record.ts';

const stored = (id: number) => ({ id: `${id}`, state: 'STORED' }) as WrapRecord;

describe('RecentWraps', () => {
  test('evicts only the oldest wrap when it holds more than 2,048', () => {
    const recent = new RecentWraps();
    for (let id = 1; id <= 2049; id += 1) recent.remember(stored(id), id);
    expect(recent.take('1')).toBeUndefined();
    expect(recent.take('2')).toEqual({ record: stored(2), revision: 2 });
  });
});
