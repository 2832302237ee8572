import { describe, expect, test } from '@jest/globals';
import {
  auditRecordDigest,
  AuditRun,
  checkpointHash,
  generateSigningKey,
  getVerifyingKey,
  signCheckpoint,
  type SigningKey,
} from '@letterlock/crypto';
import { canonicalize, formatArgumentsObject } from '@letterlock/protocol';
import { NewerTrail } from './newer-trail.ts';
import { planRepeats, type RestoredService } from './plan-repeats.ts';
import { isChangeRecord, listUndoneChanges } from './undone-changes.ts';

const [instanceKey, otherKey] = [generateSigningKey('P-256'), generateSigningKey('P-256')];
const id = 'A'.repeat(43);
const wrap = `wrap/${'A'.repeat(22)}`;
const rep = 'A'.repeat(11);

/** Writes the log of one replica, with 100 seconds between records. */
class Log {
  readonly lines: string[] = [];
  /** Moves the time of the following records. */
  clockOffset = 0;
  #run = new AuditRun();
  #seq = 0;
  #head: { readonly n: number; readonly prev?: string } = { n: 1 };

  record(act: string, obj: string, args?: object, outcome = 'ok'): this {
    const req = String(this.#seq);
    const records = [[act, obj], ...(args ? [['audit.arguments', formatArgumentsObject({ op: act, args })]] : [])];
    for (const [name, object] of records) {
      const seq = (this.#seq += 1);
      const caller = { cb: 'none', factor: 'admin', listener: 'direct', reason: 'ok', who: id };
      const line = canonicalize({
        ...caller,
        act: name,
        at: seq * 100 + this.clockOffset,
        obj: object,
        outcome,
        rep,
        req,
        seq,
        v: 1,
        void: [],
      });
      this.lines.push(line);
      this.#run.add(auditRecordDigest(line));
    }
    return this;
  }

  sign(key: SigningKey = instanceKey, claims: { readonly next?: string } = {}): this {
    const au = [[rep, this.#seq, this.#run.value()]] as const;
    const ckpt = signCheckpoint(key, { ...this.#head, ...claims, au, rev: 1, t: this.#seq * 100 });
    this.lines.push(canonicalize({ ckpt, key: { ...getVerifyingKey(key).jwk } }));
    this.#head = { n: this.#head.n + 1, prev: checkpointHash(ckpt) };
    this.#run = new AuditRun();
    return this;
  }
}

function read(lines: readonly string[], afterCheckpoint = 0, fingerprint = instanceKey.thumbprint) {
  const trail = new NewerTrail(fingerprint, isChangeRecord);
  for (const line of lines) trail.add(line);
  const report = trail.report({ afterCheckpoint });
  return { findings: report.findings, changes: listUndoneChanges(report) };
}

/** Matches a list of one string that contains the text, or an empty list if there is no text. */
const containing = (text: string | undefined) => [text ?? []].flat().map((each) => expect.stringContaining(each));

describe('NewerTrail', () => {
  test.each([
    { key: 'a key that the old key named as its successor', next: { next: otherKey.thumbprint }, isVerified: true },
    { key: 'any other key', next: {}, isVerified: false },
  ])('reports isVerified: $isVerified for a record that is signed by $key', ({ next, isVerified }) => {
    const { lines } = new Log()
      .record('init', 'sys/seal')
      .sign(instanceKey, next)
      .record('identity.revoke', `id/${id}`)
      .sign(otherKey);
    const { changes, findings } = read(lines, 1);
    expect(changes).toMatchObject([{ act: 'identity.revoke', isVerified }]);
    expect(findings).toHaveLength(isVerified ? 0 : 1);
  });

  test('lists a change after the backup although a record in the backup has a later time', () => {
    const log = new Log().record('grant.put', `grant/${id}`, { path: 'team', verbs: ['read'], who: id }).sign();
    log.clockOffset = -250;
    log.record('grant.delete', `grant/${id}`, { path: 'team', who: id }).sign();
    expect(read(log.lines, 1).changes).toMatchObject([{ act: 'grant.delete' }]);
  });

  test('accepts the checkpoints of an instance key that was replaced before the backup', () => {
    const log = new Log().record('identity.revoke', `id/${id}`).sign(otherKey, { next: instanceKey.thumbprint });
    expect(read(log.record('unseal', 'sys/seal').sign().lines, 2)).toEqual({ findings: [], changes: [] });
  });

  test.each([
    { log: 'begins within the backup', from: 2, to: 8, after: 2, finding: undefined },
    { log: 'begins directly after the backup', from: 4, to: 8, after: 2, finding: undefined },
    { log: 'begins later', from: 6, to: 8, after: 2, finding: 'before checkpoint 4 is missing' },
    { log: 'ends before the backup', from: 0, to: 2, after: 2, finding: 'does not reach checkpoint 2' },
  ])('reports $finding for a log that $log', ({ from, to, after, finding }) => {
    const log = new Log();
    for (let count = 0; count < 4; count += 1) log.record('secret.read', 'secret/db').sign();
    expect(read(log.lines.slice(from, to), after).findings).toEqual(containing(finding));
  });
});

describe('listUndoneChanges()', () => {
  const digest = `sha256:${'a'.repeat(64)}`;
  test.each([
    { act: 'binding.purge', obj: 'bk/shop/db', command: 'kubectl -n shop delete secretbinding db' },
    { act: 'binding.purge', obj: 'secret/k8s/shop/db/main#2', command: 'kubectl -n shop delete secretbinding db' },
    { act: 'binding.purge', obj: 'bk/shop/db#3', command: undefined },
    { act: 'secret.write', obj: 'secret/k8s/shop/db/main#2', command: 'write main --binding shop/db' },
    { act: 'secret.destroy', obj: 'secret/a;reboot#1', command: undefined },
    { act: 'grant.delete', obj: `grant/${id}`, command: `grant list --who ${id}` },
    { act: 'images.set', obj: 'sys/seal', args: { images: [digest] }, command: `quorum images ${digest} --file` },
    { act: 'min_release.raise', obj: 'sys/seal', args: { n: 7 }, command: 'quorum min-release 7 --file' },
    { act: 'release_key.withdraw', obj: `sys/releases/${id}`, command: `quorum release-key withdraw ${id} --file` },
    { act: 'identity.revoke', obj: `id/${id}`, outcome: 'refused', command: undefined },
  ])('suggests "$command" for $act of $obj', ({ act, obj, args, outcome, command }) => {
    const { changes } = read(new Log().record(act, obj, args, outcome).sign().lines);
    expect(changes.map((each) => each.command)).toEqual(containing(command));
  });

  test('does not let an unsigned record hide the deletion of a grant', () => {
    const place = { who: id, path: 'team' };
    const log = new Log().record('grant.delete', `grant/${id}`, place).sign();
    log.record('grant.put', `grant/${id}`, { ...place, verbs: ['read'] });
    expect(read(log.lines).changes).toMatchObject([{ act: 'grant.delete' }]);
    expect(read(log.sign().lines).changes).toMatchObject([{ act: 'grant.put' }]);
  });

  test('leaves out a one-time secret only if it was certainly sent after the backup', () => {
    const { lines } = new Log()
      .record('unseal', 'sys/seal')
      .sign()
      .record('wrap.store', wrap)
      .record('wrap.open', wrap)
      .sign();
    expect(read(lines, 0).changes).toEqual([]);
    expect(read(lines, 1).changes).toMatchObject([{ act: 'wrap.open' }]);
  });
});

test('suggests the change of the admins that leads from the restored sets to the logged ones', async () => {
  const [ben, dora, unsealer] = ['B', 'D', 'U'].map((letter) => `${letter.repeat(42)}A`) as [string, string, string];
  const args = { admins: [id, dora], certificates: ['AA'], gen: 1, k: 2, unsealers: [] };
  const { changes } = read(new Log().record('quorum.change', 'sys/seal', args).sign().lines);
  const plan = (quorum: Parameters<typeof planRepeats>[2]) =>
    planRepeats(changes, {} as RestoredService, quorum, { signal: new AbortController().signal });
  await expect(plan({ admins: [id, ben], gen: 1, unsealers: [{ id: unsealer }] })).resolves.toMatchObject([
    { command: `letterlock quorum change --add ./${dora}.crt --remove ${ben} --remove ${unsealer} --threshold 2` },
  ]);
  await expect(plan({ admins: [id, dora], gen: 2 })).resolves.toEqual([]);
});
