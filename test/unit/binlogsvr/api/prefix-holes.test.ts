import { crc32 } from 'node:zlib';
import { describe, expect, onTestFinished, test } from 'vitest';
import { epochOf } from '../../../../base/brands.ts';
import { PhxError } from '../../../../base/errors.ts';
import { Prng } from '../../../../base/prng.ts';
import { switchOff } from '../../../../base/rules.ts';
import { prefixHoles } from '../../../../binlogsvr/api/prefix-holes.ts';
import { initialState } from '../../../../binlogsvr/core/state/state-machine.ts';
import type { ReplicatedState } from '../../../../binlogsvr/core/state/state-types.ts';
import type { AppendItem } from '../../../../binlogsvr/core/state/values.ts';
import { emptyTransaction } from '../../../../binlogsvr/dump/skipped-transactions.ts';
import { EVENT_TYPE, encodeEvent } from '../../../../mysql/binlog/binlog-event.ts';
import type { XaStep } from '../../../../mysql/binlog/xa.ts';
import { GtidSet } from '../../../../mysql/gtid/gtid-set.ts';
import { MemoryLog } from '../../../support/fakes/memory-log.ts';

const UUID = 'aaaaaaaa-0000-0000-0000-000000000001';
const gtid = (n: number): string => `${UUID}:${n}`;
const head = encodeEvent({ type: EVENT_TYPE.GTID, serverId: 1, timestamp: 1, logPos: 0, body: Buffer.alloc(0) });
const EMPTY = Buffer.concat(emptyTransaction(head));

/** A log that counts its reads and can keep its samples far apart, as a real store does. */
class CountingLog extends MemoryLog {
  reads = 0;
  #every = 1;

  static with(steps: readonly (XaStep | null | 'empty')[], sampleEvery = 1): CountingLog {
    const log = new CountingLog();
    log.#every = sampleEvery;
    log.apply({ kind: 'baseline', node: MEMBER.node, gtidSet: '', members: [MEMBER] });
    log.apply({ kind: 'elect', node: MEMBER.node, basedOnEpoch: epochOf(0), executedUpTo: log.state.appliedIndex });
    const items: AppendItem[] = steps.map((xa, i) => {
      const events = xa === 'empty' ? EMPTY : Uint8Array.of(i % 256);
      const part = { kind: 'part', gtid: gtid(i + 1), first: true, last: true, crc: crc32(events), events } as const;
      return xa === null || xa === 'empty' ? part : { ...part, xa };
    });
    const file: AppendItem = { kind: 'file', name: 'binlog.1', formatDescription: new Uint8Array(1), tellsXa: true };
    [file, ...items].forEach((item, follows) => {
      log.apply({ kind: 'append', epoch: epochOf(1), follows, items: [item] });
    });
    return log;
  }

  override async readLog(...range: Parameters<MemoryLog['readLog']>) {
    this.reads += 1;
    return (await super.readLog(...range)).slice(0, 3);
  }

  override async sampleWhile(holds: (state: ReplicatedState) => boolean): Promise<ReplicatedState | null> {
    return super.sampleWhile(
      (state) => (state.appliedIndex % this.#every === 0 || state === this.state) && holds(state),
    );
  }
}
const MEMBER = { ...MemoryLog.elected().state.members[0], storeId: 's1' } as ReplicatedState['members'][number];

const prepare = (xid: string): XaStep => ({ kind: 'prepare', xid });
const commit = (xid: string): XaStep => ({ kind: 'commit', xid });
const rollback = (xid: string): XaStep => ({ kind: 'rollback', xid });
const found = async (log: MemoryLog, executed: string): Promise<string> =>
  (await prefixHoles(log, GtidSet.parse(executed))).toString();

describe('what a MySQL has forgotten of the XA transactions of the log', () => {
  test('is the XA PREPARE of each whose commit or rollback it executed', async () => {
    const log = CountingLog.with([prepare('a'), null, commit('a'), prepare('b'), prepare('c'), rollback('b'), null]);
    expect(await found(log, `${UUID}:2-3:6-7`)).toBe(`${UUID}:1:4`);
    expect(await found(log, `${UUID}:1-4:6-7`)).toBe('');
  });

  test('is not one that is unresolved, nor one whose end it lacks: those were rolled back and come again', async () => {
    const log = CountingLog.with([prepare('a'), prepare('b'), commit('a'), null, rollback('b')]);
    expect(await found(log, '')).toBe('');
    expect(await found(log, `${UUID}:3`)).toBe(`${UUID}:1`);
    expect(await found(log, `${UUID}:3-4`)).toBe(`${UUID}:1`);
    expect(await found(log, `${UUID}:1:3-5`)).toBe(`${UUID}:2`);
  });

  test('counts a reused XID as a different transaction each time', async () => {
    const log = CountingLog.with([prepare('a'), commit('a'), prepare('a'), rollback('a'), prepare('a'), commit('a')]);
    expect(await found(log, `${UUID}:2:4`)).toBe(`${UUID}:1:3`);
    expect(await found(log, `${UUID}:1-2:4:6`)).toBe(`${UUID}:3:5`);
  });

  test('is found without reading the log if XA is unused, and otherwise by reading only around it', async () => {
    const none = CountingLog.with(Array.from({ length: 300 }, () => null));
    expect(await found(none, `${UUID}:1-10`)).toBe('');
    const quiet = Array.from<XaStep | null>({ length: 400 }).fill(null);
    const log = CountingLog.with(
      [prepare('a'), ...quiet, commit('a'), ...quiet, prepare('b'), commit('b'), ...quiet],
      10,
    );
    expect(await found(log, `${UUID}:2-802:804-1204`)).toBe(`${UUID}:1:803`);
    expect(none.reads).toBe(0);
    expect(log.reads).toBeLessThan(20);
    log.reads = 0;
    expect(await found(log, `${UUID}:1-1000`)).toBe('');
    // The last executed transaction has to be found, as a hole might lie before it.
    expect(log.reads).toBe(1);
  });

  test('cannot be found if that part of the log is purged', async () => {
    const log = CountingLog.with([prepare('a'), commit('a')]);
    log.sampleFor = () => Promise.reject(new PhxError('PURGED', 'gone'));
    await expect(found(log, `${UUID}:2`)).rejects.toMatchObject({ code: 'PURGED' });
  });

  test('a hole in the log is an error, not an answer', async () => {
    const log = CountingLog.with([prepare('a'), commit('a')]);
    log.readLog = async () => [];
    await expect(found(log, `${UUID}:2`)).rejects.toMatchObject({ code: 'UNAVAILABLE' });
  });

  test('is what a model of MySQL forgets, for any log and any crash point', async () => {
    for (let seed = 1; seed <= 300; seed += 1) {
      const random = new Prng(seed);
      const open: string[] = [];
      const steps = Array.from({ length: 5 + random.below(60) }, (): XaStep | null => {
        const draw = random.below(10);
        if (draw < 3 && open.length < 5) {
          const xid = ['a', 'b', 'c', 'd', 'e', 'f'].find((each) => !open.includes(each)) as string;
          open.push(xid);
          return prepare(xid);
        }
        if (draw < 6 && open.length > 0) {
          const [xid] = open.splice(random.below(open.length), 1) as [string];
          return random.below(2) === 0 ? commit(xid) : rollback(xid);
        }
        return null;
      });
      const mysqld = new ForgetfulMysql();
      const end = random.below(steps.length + 1);
      for (let n = 0; n < end; n += 1) {
        mysqld.execute(steps[n] ?? null, n + 1);
        if (random.below(20) === 0) mysqld.restart();
      }
      mysqld.die();
      const log = CountingLog.with(steps, 1 + random.below(8));
      expect(await found(log, mysqld.executed()), `seed ${seed}`).toBe(mysqld.resolvedAndForgotten());
    }
  });
});

describe('the holes before the last transaction that a mysqld has executed', () => {
  const plain = (count: number) => Array.from<XaStep | null>({ length: count }).fill(null);

  test('are all closed, and nothing behind that transaction is', async () => {
    const log = CountingLog.with(plain(300), 16);
    expect(await found(log, `${UUID}:1-17:34:36-200:250`)).toBe(`${UUID}:18-33:35:201-249`);
    expect(log.reads).toBeLessThan(8);
  });

  test('do not include an unresolved XA PREPARE among them, even if later transactions resolve it', async () => {
    const log = CountingLog.with([null, prepare('a'), null, null, commit('a')]);
    expect(await found(log, `${UUID}:4`)).toBe(`${UUID}:1:3`);
  });

  test('do not include a transaction that may be an XA PREPARE', async () => {
    const unclear = { kind: 'unclear', xid: '' } as const;
    expect(await found(CountingLog.with([unclear, null, unclear, null]), `${UUID}:4`)).toBe(`${UUID}:2`);
  });

  test('are closed in the purged part of the log only if mysqld has executed something behind it', async () => {
    const log = CountingLog.with([null, prepare('a'), null, null, null, null]);
    const base = (await log.sampleWhile((state) => state.gtidSet.count() <= 4)) as ReplicatedState;
    log.sampleFor = async (set) => {
      if (set !== null) throw new PhxError('PURGED', 'gone');
      return { state: base };
    };
    expect(await found(log, `${UUID}:1:5`)).toBe(`${UUID}:3-4`);
    expect(await found(log, `${UUID}:1:4`)).toBe('');
  });

  test('are not looked for in a mysqld that lacks some of the baseline', async () => {
    const log = CountingLog.with(plain(5));
    log.state = { ...log.state, baseline: { node: MEMBER.node, gtidSet: `${UUID}:1` } };
    expect(await found(log, `${UUID}:5`)).toBe('');
  });
});

describe('a hole behind which a mysqld lists only empty transactions', () => {
  const log = CountingLog.with([null, null, null, null, 'empty', null]);

  test('stays open, because those may have been listed before it was committed', async () => {
    expect(await found(log, `${UUID}:1:3:5`)).toBe(`${UUID}:2`);
  });

  test('without empty-transaction-closes-no-hole it is closed, and its rows are lost', async () => {
    onTestFinished(switchOff('empty-transaction-closes-no-hole'));
    expect(await found(log, `${UUID}:1:3:5`)).toBe(`${UUID}:2:4`);
  });

  test('is told from the others in any log, wherever its samples are', async () => {
    for (let seed = 1; seed <= 500; seed += 1) {
      const random = new Prng(seed);
      const emptyShare = 1 + random.below(9);
      const steps = Array.from({ length: 1 + random.below(60) }, () =>
        random.below(10) < emptyShare ? ('empty' as const) : null,
      );
      const numbers = steps.map((_, i) => i + 1).slice(0, 1 + random.below(steps.length));
      const listed = new Set(numbers.filter(() => random.below(4) > 0));
      const last = numbers.findLast((n) => listed.has(n) && steps[n - 1] === null) ?? 0;
      const held = new Set(numbers.filter((n) => n < last && !listed.has(n)));
      expect(await found(CountingLog.with(steps, 1 + random.below(8)), setOf(listed)), `seed ${seed}`).toBe(
        setOf(held),
      );
    }
  });
});

/** A simple model of how MySQL 9.7.4 was measured to keep and forget GTIDs. */
class ForgetfulMysql {
  readonly #kept = new Set<number>();
  readonly #inMemory = new Set<number>();
  readonly #prepared = new Map<string, number>();
  readonly #resolved = new Set<number>();

  execute(step: XaStep | null, n: number): void {
    if (this.#kept.has(n)) return;
    if (step?.kind === 'prepare') {
      this.#prepared.set(step.xid, n);
      this.#inMemory.add(n);
      return;
    }
    this.#kept.add(n);
    if (step === null) return;
    this.#resolved.add(this.#prepared.get(step.xid) as number);
    this.#prepared.delete(step.xid);
  }

  die(): void {
    this.#inMemory.clear();
    this.#prepared.clear();
  }

  /** The holes are closed and what was rolled back is sent again, so the server continues with more GTIDs on disk. */
  restart(): void {
    for (const each of this.#resolved) if (this.#inMemory.delete(each)) this.#kept.add(each);
  }

  executed(): string {
    return setOf(this.#kept);
  }

  resolvedAndForgotten(): string {
    return setOf(new Set([...this.#resolved].filter((n) => !this.#kept.has(n))));
  }
}

function setOf(numbers: ReadonlySet<number>): string {
  return GtidSet.of(...[...numbers].map(gtid)).toString();
}

test('do not exist in an empty log', async () => {
  const log = new MemoryLog();
  expect(log.state).toEqual(initialState());
  expect((await prefixHoles(log, GtidSet.EMPTY)).isEmpty).toBe(true);
});
