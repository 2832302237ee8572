/** Reads objects of the API server without assuming that any member is present. @module */
import { isDeepStrictEqual } from 'node:util';

/** A JSON object whose members have not been validated. */
export type Loose = Readonly<Record<string, unknown>>;

/** Returns the value if it is an object, and an empty object otherwise. */
export function looseOf(value: unknown): Loose {
  return typeof value === 'object' && value !== null && !Array.isArray(value) ? (value as Loose) : {};
}

/** Returns the items of a list as objects. Any other value gives an empty list. */
export function listOf(value: unknown): readonly Loose[] {
  return Array.isArray(value) ? value.map(looseOf) : [];
}

/** Returns the object at a path of member names, or an empty object. */
export function objectAt(value: unknown, ...path: readonly string[]): Loose {
  return path.reduce((found, name) => looseOf(found[name]), looseOf(value));
}

/** Indexes containers, volumes or variables by their names. */
export function indexByName(items: unknown): ReadonlyMap<string, Loose> {
  return new Map(listOf(items).map((item) => [String(item['name']), item]));
}

/** Returns the names of the members whose values differ between two objects. */
export function listChangedMembers(actual: Loose, expected: Loose): readonly string[] {
  const names = new Set([...Object.keys(expected), ...Object.keys(actual)]);
  return [...names].filter((name) => !isDeepStrictEqual(actual[name], expected[name]));
}

/** Parses a response of the API server. Some releases store null for absent members in revisions, so null is dropped. */
export function parseObject(text: string): Loose {
  return looseOf(JSON.parse(text, (_, value: unknown) => value ?? undefined));
}
