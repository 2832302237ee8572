/** Reports when a certificate expires. @module */
import type { X509Certificate } from 'node:crypto';
import { fail, ok, warn, type Finding } from '../../terminal/findings.ts';
import { formatTime } from '../../terminal/time-text.ts';

/** A certificate's period of validity, in seconds since 1970. */
export interface Validity {
  readonly notBefore: number;
  readonly notAfter: number;
}

const maxWarningSeconds = 14 * 86_400;

export function readValidity({ validFromDate, validToDate }: X509Certificate): Validity {
  return { notBefore: validFromDate.getTime() / 1000, notAfter: validToDate.getTime() / 1000 };
}

/** Returns the period that ends last, or undefined for an empty list. */
export function findLastToExpire(all: readonly Validity[]): Validity | undefined {
  return all.toSorted((a, b) => a.notAfter - b.notAfter).at(-1);
}

/** Fails for an expired certificate. Warns in the last quarter of its lifetime, but for at most two weeks. */
export function checkExpiry(
  { notBefore, notAfter }: Validity,
  { check, subject, fix, nowSeconds }: { check: string; subject: string; fix: string; nowSeconds: number },
): Finding {
  const leftSeconds = notAfter - nowSeconds;
  if (leftSeconds <= 0) return fail(check, `${subject} expired at ${formatTime(notAfter)}`, fix);
  const found = `${subject} expires at ${formatTime(notAfter)}`;
  const isSoon = leftSeconds < Math.min((notAfter - notBefore) / 4, maxWarningSeconds);
  return isSoon ? warn(check, found, fix) : ok(check, found);
}
