import { expect, test } from '@jest/globals';
import { FixedClock } from '@letterlock/core/testing';
import { RequestRates } from './request-rates.ts';

test('refuses an IPv6 network at its limit until the minute is over, and serves other sources', () => {
  const clock = new FixedClock();
  const rates = new RequestRates(clock, 2);
  for (const address of ['2001:db8::1', '2001:db8::2']) rates.admit(address);
  clock.advance(59);
  for (let count = 0; count < 30; count += 1) expect(() => rates.admit('2001:db8::3')).toThrow(/This address/);
  expect(() => rates.admit('192.0.2.1')).not.toThrow();
  clock.advance(1);
  expect(() => rates.admit('2001:db8::3')).not.toThrow();
});

test('refuses a new source once all sources together have reached ten times the limit', () => {
  const rates = new RequestRates(new FixedClock(), 1);
  for (let host = 0; host < 10; host += 1) rates.admit(`192.0.2.${host}`);
  expect(() => rates.admit('192.0.2.99')).toThrow(/too many requests/);
});

test('counts each 16 KiB of a body as one request, and a smaller body as none', () => {
  const rates = new RequestRates(new FixedClock(), 4);
  rates.admitBody('192.0.2.1', 3 * 16_384);
  rates.admitBody('192.0.2.1', 16_383);
  rates.admit('192.0.2.1');
  expect(() => rates.admitBody('192.0.2.1', 16_383)).not.toThrow();
  expect(() => rates.admitBody('192.0.2.1', 16_384)).toThrow(/This address/);
});

test('accepts a body that is larger than the limit, and still serves other sources', () => {
  const rates = new RequestRates(new FixedClock(), 2);
  rates.admitBody('192.0.2.1', 1_048_576);
  expect(() => rates.admit('192.0.2.1')).toThrow(/This address/);
  expect(() => rates.admit('192.0.2.2')).not.toThrow();
});
