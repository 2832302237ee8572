/**
 * Converts times for packages that may not create a Date themselves, because they must not read the system clock.
 * @module
 */

/** Converts Unix time in seconds to a Date. */
export function secondsToDate(seconds: number): Date {
  return new Date(seconds * 1000);
}
