/**
 * Tests `audit verify` with one valid trail and variants that each differ from it in one place.
 * @module
 */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { beforeAll, describe, expect, test } from '@jest/globals';
import { canonicalize, type CheckpointClaims, type JcsObject } from '@letterlock/protocol';
import { auditRecordDigest, AuditRun, checkpointHash, signCheckpoint, verifyCheckpoint } from './checkpoint.ts';
import { generateSigningKey, getVerifyingKey, type SigningKey } from '../keys/keys.ts';
import type { AuditFindingKind } from './audit-coverage.ts';
import { AuditVerifier, purgeAct, purgeObject, type AuditReport } from './verify-audit.ts';

const replica = 'AAAAAAAAAAA';
const other = 'BBBBBBBBBBA';
let instance: SigningKey;
let foreign: SigningKey;

beforeAll(() => {
  instance = generateSigningKey('P-256');
  foreign = generateSigningKey('P-256');
});

function record(seq: number, change: JcsObject = {}): string {
  return canonicalize({
    act: 'wrap.open',
    at: 1_790_000_000 + seq,
    cb: 'exporter',
    factor: 'proof',
    listener: 'direct',
    obj: 'wrap/id',
    outcome: 'ok',
    reason: 'ok',
    rep: replica,
    req: 'request-1',
    seq,
    v: 1,
    void: [],
    who: 'reader',
    ...change,
  });
}

function runOver(records: readonly string[]): string {
  const run = new AuditRun();
  for (const each of records) run.add(auditRecordDigest(each));
  return run.value();
}

function checkpoint(
  claims: Omit<CheckpointClaims, 't' | 'rev'> & { rev?: number },
  key: SigningKey = instance,
): string {
  return signCheckpoint(key, { rev: claims.n * 10, t: 1, ...claims });
}

function lineOf(ckpt: string, key: SigningKey = instance): string {
  return canonicalize({ ckpt, key: { ...getVerifyingKey(key).jwk } });
}

/**
 * Builds a trail with records 1, 2, 4 and 5 of one replica (3 is void), record 1 of another, three checkpoints, and an
 * uncovered record 6.
 */
function makeTrail(key: SigningKey = instance) {
  const records = [record(1), record(2), record(4, { void: [3] }), record(5), record(6)] as const;
  const [r1, r2, r4, r5, r6] = records;
  const b1 = record(1, { rep: other });
  const first = checkpoint({ n: 1, au: [[replica, 2, runOver([r1, r2])]] }, key);
  const second = checkpoint({ n: 2, prev: checkpointHash(first), au: [[other, 1, runOver([b1])]] }, key);
  const third = checkpoint({ n: 3, prev: checkpointHash(second), au: [[replica, 5, runOver([r4, r5])]] }, key);
  return {
    records,
    checkpoints: [first, second, third] as const,
    lines: [r1, r2, lineOf(first, key), b1, lineOf(second, key), r4, r5, lineOf(third, key), r6],
  };
}

function verify(...files: readonly (readonly string[])[]): AuditReport {
  const verifier = new AuditVerifier(instance.thumbprint);
  for (const [index, lines] of files.entries()) {
    for (const [at, line] of lines.entries()) verifier.add(line, { file: `file ${index}`, line: at + 1 });
  }
  return verifier.report();
}

describe('AuditVerifier', () => {
  test('reports no findings and the right counts for a complete trail', () => {
    expect(verify(makeTrail().lines)).toEqual({
      findings: [],
      formerKeys: [],
      records: 6,
      replicas: 2,
      voids: 1,
      repeated: 0,
      checkpoints: 3,
      uncovered: 1,
      last: { n: 3, t: 1 },
      begins: undefined,
    });
  });

  test('accepts overlapping files and repeated lines', () => {
    const { lines } = makeTrail();
    const ofOther = lines.filter((line) => line.includes(other) || line.startsWith('{"ckpt"'));
    const ofReplica = lines.filter((line) => !line.includes(other));
    expect(verify(ofOther, ofReplica)).toMatchObject({ findings: [], records: 6, checkpoints: 3, repeated: 3 });
    expect(verify([...lines.slice(0, 2), ...lines])).toMatchObject({ findings: [], records: 6, repeated: 2 });
  });

  test('counts all records as uncovered when there is no checkpoint', () => {
    expect(verify([record(1), record(2)])).toMatchObject({ findings: [], records: 2, uncovered: 2, last: undefined });
  });

  const rows: readonly [
    string,
    readonly AuditFindingKind[],
    (trail: ReturnType<typeof makeTrail>) => readonly string[],
  ][] = [
    ['a record with one changed byte', ['changed'], ({ lines }) => lines.with(1, record(2, { who: 'Reader' }))],
    ['a record with a trailing space', ['unreadable', 'gap'], ({ lines }) => lines.with(1, `${lines[1]!} `)],
    ['a missing covered record', ['gap'], ({ lines }) => lines.toSpliced(1, 1)],
    ['a replica whose records are all missing', ['gap'], ({ lines }) => lines.toSpliced(3, 1)],
    ['a gap before an uncovered record', ['gap'], ({ lines }) => [...lines, record(8)]],
    ['two swapped records', ['order'], ({ lines }) => lines.with(0, lines[1]!).with(1, lines[0]!)],
    [
      'two records with swapped contents',
      ['changed'],
      ({ lines }) => lines.with(0, record(1, { at: 1_790_000_002 })).with(1, record(2, { at: 1_790_000_001 })),
    ],
    ['two records with the same number', ['duplicate'], ({ lines }) => [...lines, record(2, { who: 'somebody' })]],
    ['a missing first checkpoint', ['checkpoint_missing'], ({ lines }) => lines.toSpliced(2, 1)],
    ['a missing checkpoint', ['checkpoint_missing'], ({ lines }) => lines.toSpliced(4, 1)],
    [
      'a checkpoint signed by a different key, which its line includes',
      ['signature', 'checkpoint_missing'],
      ({ lines }) => lines.with(4, makeTrail(foreign).lines[4]!),
    ],
    [
      'a checkpoint signed by a different key, whose line claims the right key',
      ['signature', 'checkpoint_missing'],
      ({ lines }) => lines.with(4, lineOf(makeTrail(foreign).checkpoints[1])),
    ],
    [
      'two checkpoints with the same number',
      ['link'],
      ({ lines, checkpoints }) => [
        ...lines,
        lineOf(checkpoint({ n: 2, prev: checkpointHash(checkpoints[0]), au: [[other, 2, runOver([])]] })),
      ],
    ],
    [
      'a checkpoint with the wrong previous hash',
      ['link'],
      ({ lines, records }) =>
        lines.with(
          7,
          lineOf(checkpoint({ n: 3, prev: checkpointHash('x'), au: [[replica, 5, runOver(records.slice(2, 4))]] })),
        ),
    ],
    [
      'a checkpoint of an older revision',
      ['link'],
      ({ lines, checkpoints, records }) =>
        lines.with(
          7,
          lineOf(
            checkpoint({
              n: 3,
              rev: 5,
              prev: checkpointHash(checkpoints[1]),
              au: [[replica, 5, runOver(records.slice(2, 4))]],
            }),
          ),
        ),
    ],
    [
      'a checkpoint that goes back to an earlier record',
      ['link'],
      ({ lines, checkpoints }) => [
        ...lines,
        lineOf(checkpoint({ n: 4, prev: checkpointHash(checkpoints[2]), au: [[replica, 4, runOver([])]] })),
      ],
    ],
    ['a record for a void number', ['order', 'void', 'changed'], ({ lines }) => lines.toSpliced(8, 0, record(3))],
    ['a void number whose declaration was removed', ['gap'], ({ lines }) => lines.with(5, record(4))],
    ['an unrelated line', ['unreadable'], ({ lines }) => [...lines, '{"level":"info"}']],
    ['a checkpoint without its key', ['unreadable'], ({ lines }) => [...lines, '{"ckpt":"AA.AA.AA"}']],
  ];

  test.each(rows)('detects %s', (_, kinds, change) => {
    const found = verify(change(makeTrail())).findings.map(({ kind }) => kind);
    expect(found.toSorted()).toEqual(kinds.toSorted());
  });

  /** Builds a trail whose checkpoint 4 covers a purge record and the first records of a third replica. */
  function makePurgedTrail(through = 2) {
    const { records, checkpoints, lines } = makeTrail();
    const purge = record(7, { act: purgeAct, obj: purgeObject(through) });
    const c = [1, 2].map((seq) => record(seq, { rep: 'CCCCCCCCCCA' })) as [string, string];
    const claims = { n: 4, prev: checkpointHash(checkpoints[2]) };
    const fourth = checkpoint({
      ...claims,
      au: [
        [replica, 7, runOver([records[4], purge])],
        ['CCCCCCCCCCA', 2, runOver(c)],
      ],
    });
    return { purge, all: [...lines, purge, ...c, lineOf(fourth)] };
  }

  test.each([
    ['everything purged is missing', 2, 4, 2],
    ["the last purged checkpoint's records remain", 2, 3, 2],
    ["half of the last purged checkpoint's records remain", 3, 6, 3],
    ['the last purged checkpoint is missing too', 2, 5, 3],
    ['only the first record is missing', 2, 1, 1],
  ])('accepts a trail whose start is covered by a verified purge when %s', (_, ...row) => {
    const [through, deleted, n] = row;
    const { all } = makePurgedTrail(through);
    expect(verify(all)).toMatchObject({ findings: [], begins: undefined });
    expect(verify(all.slice(deleted))).toMatchObject({ findings: [], begins: { n, t: 1 }, last: { n: 4 } });
  });

  test.each([
    [1, 1, ['gap']],
    [1, 4, ['checkpoint_missing', 'gap', 'gap']],
    [2, 4, ['changed']],
    [3, 4, []],
  ])('requires a complete trail from checkpoint %d on request, with %d lines removed', (from, cut, kinds) => {
    const verifier = new AuditVerifier(instance.thumbprint);
    for (const [at, line] of makePurgedTrail().all.slice(cut).entries())
      verifier.add(line, { file: 'file', line: at + 1 });
    const { findings } = verifier.report({ from });
    expect(findings.map(({ kind }) => kind).toSorted()).toEqual(kinds);
  });

  test.each<[string, readonly AuditFindingKind[], (left: readonly string[]) => readonly string[]]>([
    ['one more checkpoint is missing', ['checkpoint_missing', 'gap'], (left) => left.slice(4)],
    ['its first checkpoint is missing, and a record after it', ['changed'], (left) => left.slice(2)],
    ['a record that was not deleted is missing', ['changed'], (left) => left.toSpliced(1, 1)],
    ['the first record of a later replica is missing', ['changed'], (left) => left.toSpliced(6, 1)],
    ['all records of a later replica are missing', ['changed'], (left) => left.toSpliced(6, 2)],
    ['a record in between is missing', ['gap'], (left) => left.toSpliced(2, 1)],
    [
      'the purge record was modified',
      ['checkpoint_missing', 'gap'],
      (left) => left.slice(4).with(1, makePurgedTrail().purge.replace('checkpoint/2', 'checkpoint/3')),
    ],
    [
      'no checkpoint covers the purge record',
      ['checkpoint_missing', 'gap'],
      (left) => [...left.slice(4), record(8, { act: purgeAct, obj: purgeObject(3) })],
    ],
  ])('still reports findings in a purged trail when %s', (_, kinds, change) => {
    const found = verify(change(makePurgedTrail().all.slice(4))).findings.map(({ kind }) => kind);
    expect(found.toSorted()).toEqual(kinds.toSorted());
  });

  test('detects a trail that ends before a checkpoint that is known to exist', () => {
    const { lines } = makeTrail();
    const verifier = new AuditVerifier(instance.thumbprint);
    for (const [at, line] of lines.slice(0, 5).entries()) verifier.add(line, { file: 'file', line: at + 1 });
    expect(verifier.report({ through: 2 }).findings).toEqual([]);
    expect(verifier.report({ through: 3 }).findings).toEqual([
      { kind: 'checkpoint_missing', what: 'Missing: checkpoints 3' },
    ]);
  });

  test('names the replica, the numbers and the line in a finding', () => {
    const { lines } = makeTrail();
    expect(verify(lines.with(6, record(5, { who: 'Reader' }))).findings).toEqual([
      {
        kind: 'changed',
        what: `Records 3 to 5 of replica ${replica} differ from those that checkpoint 3 signed`,
        file: 'file 0',
        line: 8,
      },
    ]);
    expect(verify(lines.toSpliced(0, 2)).findings).toEqual([
      { kind: 'gap', what: `Missing: records 1 to 2 of replica ${replica}` },
    ]);
  });
});

describe('verifyCheckpoint()', () => {
  const claims: CheckpointClaims = { au: [[replica, 1, runOver([])]], n: 1, rev: 1, t: 1 };

  test('returns the signed claims', () => {
    expect(verifyCheckpoint(signCheckpoint(instance, claims), getVerifyingKey(instance))).toEqual(claims);
  });

  test('rejects another key', () => {
    expect(() => verifyCheckpoint(signCheckpoint(foreign, claims), getVerifyingKey(instance))).toThrow(
      expect.objectContaining({ code: 'bad_proof' }),
    );
  });
});

describe('audit files that released versions wrote', () => {
  const file = join(import.meta.dirname, '../../../../vectors/ours/audit-trails.json');
  const { trails } = JSON.parse(readFileSync(file, 'utf8')) as {
    readonly trails: readonly { readonly name: string; readonly fingerprint: string; readonly lines: string[] }[];
  };

  test.each(trails)('verify without findings: $name', ({ fingerprint, lines }) => {
    const verifier = new AuditVerifier(fingerprint);
    for (const [index, text] of lines.entries()) verifier.add(text, { file, line: index + 1 });
    expect(verifier.report({ from: 1, through: 1 })).toMatchObject({ findings: [], records: 14, uncovered: 0 });
  });
});
