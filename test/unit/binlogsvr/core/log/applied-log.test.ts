import { describe, expect, test, vi } from 'vitest';
import { instanceId } from '../../../../../base/brands.ts';
import { PhxError } from '../../../../../base/errors.ts';
import { Prng } from '../../../../../base/prng.ts';
import {
  AppliedLog,
  CACHE_BYTES_MAX,
  CACHE_ENTRIES_MAX,
  CACHE_MS,
  formatDescriptionIn,
} from '../../../../../binlogsvr/core/log/applied-log.ts';
import { initialState } from '../../../../../binlogsvr/core/state/state-machine.ts';
import { decodeValue, encodeValue } from '../../../../../binlogsvr/core/state/value-codec.ts';
import type { LogStore } from '../../../../../binlogsvr/core/store/store-port.ts';
import { GtidSet } from '../../../../../mysql/gtid/gtid-set.ts';
import { at, entry } from '../paxos/paxos-script.ts';
import { baseAt, CUTS, END, ENTRIES, stateAt, storedLog } from './stored-log.ts';

/** `asked` lists the instances that were read from the store. */
function emptyLog() {
  const asked: number[] = [];
  const store = {
    read: async (from: number) => {
      asked.push(from);
      return [];
    },
  } as unknown as LogStore;
  const log = new AppliedLog(store, instanceId(0), async () => {});
  const value = { kind: 'fence', epoch: 1, released: false } as never;
  const bytes = encodeValue(value);
  const push = (instance: number, now: number) => {
    const judged = { state: { ...initialState(), appliedIndex: instanceId(instance) }, accepted: true };
    log.push({ ...entry(instance, 1 as never, ''), value: bytes }, value, judged, now);
  };
  return { log, asked, push };
}

test('small values are kept in memory up to a number, not to the bytes they have', async () => {
  const { log, asked, push } = emptyLog();
  const last = instanceId(2 * CACHE_ENTRIES_MAX);
  for (let i = 1; i <= last; i += 1) push(i, 0);
  const oldest = instanceId(last - CACHE_ENTRIES_MAX + 1);
  expect(await log.read(oldest, last, 1e9)).toHaveLength(CACHE_ENTRIES_MAX);
  expect(asked).toEqual([]);
  await log.read(instanceId(oldest - 1), last, 1e9);
  expect(asked).toEqual([oldest - 1]);
});

test('a value leaves memory once it is old, and is then read from the store', async () => {
  const { log, asked, push } = emptyLog();
  push(1, 0);
  push(2, 1);
  push(3, CACHE_MS + 1);
  expect(await log.read(instanceId(2), instanceId(3), 1e9)).toHaveLength(2);
  expect(asked).toEqual([]);
  await log.read(instanceId(1), instanceId(3), 1e9);
  expect(asked).toEqual([1]);
});

test('the state after a value is remembered as long as the value is', () => {
  const { log, push } = emptyLog();
  push(1, 0);
  push(2, 1);
  push(3, CACHE_MS + 1);
  const remembered = [1, 2, 3, 4].map((instance) => log.judgedAt(instanceId(instance))?.state.appliedIndex);
  expect(remembered).toEqual([undefined, 2, 3, undefined]);
});

test('a reader never starts in the middle of a transaction', async () => {
  const store = { base: null, sampleAtOrBelow: async () => null } as unknown as LogStore;
  const log = new AppliedLog(store, instanceId(9), async () => {});
  const startWith = async (chunk: unknown) => {
    const current = { ...initialState(), appliedIndex: instanceId(9), chunk: chunk as never };
    return (await log.sampleFor(current.gtidSet, current)).state.appliedIndex;
  };
  expect([await startWith(null), await startWith({})]).toEqual([9, 0]);
});

const NOOP = { kind: 'noop' } as const;
const JUDGED = { state: initialState(), accepted: true };

test('after any values and snapshots, memory holds exactly the newest values that fit into its limit', async () => {
  const random = new Prng(1);
  const memory = new Uint8Array(CACHE_BYTES_MAX + 1);
  const eighth = CACHE_BYTES_MAX / 8;
  const { log } = emptyLog();
  let kept: { instance: number; bytes: number }[] = [];
  for (let instance = 1; instance <= 400; instance += 1) {
    if (random.chance(1, 20)) {
      instance += random.below(3);
      log.restart(at(instance - 1));
      kept = [];
    }
    const bytes = random.pick([eighth, eighth, eighth, 2 * eighth, 2 * eighth, 1, memory.length]);
    log.push({ ...entry(instance, 1 as never, ''), value: memory.subarray(0, bytes) }, NOOP, JUDGED, 0);
    kept.push({ instance, bytes });
    while (kept.length > 1 && kept.reduce((sum, each) => sum + each.bytes, 0) > CACHE_BYTES_MAX) kept.shift();
    const first = instance - kept.length + 1;
    const found = await log.entries(at(first), at(instance), Infinity);
    expect(found.map((each) => ({ instance: each.instance, bytes: each.value.length }))).toEqual(kept);
    expect(log.judgedAt(at(first - 1))).toBeUndefined();
  }
});

test('a value that leaves a gap or comes twice is refused', () => {
  const { push } = emptyLog();
  push(1, 0);
  for (const instance of [1, 3]) expect(() => push(instance, 0)).toThrow('has a gap');
});

test('values keep their places while thousands pass through memory', async () => {
  const { log, push } = emptyLog();
  const misplaced: number[] = [];
  for (let instance = 1; instance <= 3000; instance += 1) {
    push(instance, instance);
    const oldest = at(Math.max(1, instance - CACHE_MS));
    const [found] = await log.entries(oldest, at(instance), 1);
    if (found?.instance !== oldest || log.judgedAt(oldest)?.state.appliedIndex !== oldest) misplaced.push(instance);
  }
  expect(misplaced).toEqual([]);
});

/** The store holds the whole log. The values after `stored` are also in memory, up to `applied`. */
async function opened(purged = 0, stored: number = END, applied = stored) {
  const { store, disk } = await storedLog(purged);
  const repair = vi.fn(async (instance: number) => {
    disk.repaired.set(at(instance), ENTRIES[instance - 1]!);
  });
  const log = new AppliedLog(store, at(stored), repair);
  for (const each of ENTRIES.slice(stored, applied)) log.push(each, decodeValue(each.value), JUDGED, 0);
  return { log, store, disk, repair };
}

const hex = (bytes: Uint8Array | null | undefined) => bytes && Buffer.from(bytes).toString('hex');

describe('a read', () => {
  test.each([0, 15, 30])('with %i values only on disk returns applied values, up to its limit', async (stored) => {
    const applied = at(30);
    const { log } = await opened(0, stored, applied);
    for (let from = 1; from <= END; from += 1) {
      const rest = ENTRIES.slice(from - 1, applied);
      const two = rest.slice(0, 2).reduce((sum, { value }) => sum + value.length, 0);
      for (const [bytes, count] of [
        [0, 1],
        [two - 1, 1],
        [two, 2],
        [Infinity, END],
      ] as const) {
        const wanted = rest.slice(0, count).map(({ instance, value }) => [instance, hex(value)]);
        const encoded = await log.entries(at(from), applied, bytes);
        const decoded = await log.read(at(from), applied, bytes);
        expect(encoded.map(({ instance, value }) => [instance, hex(value)])).toEqual(wanted);
        expect(decoded.map(({ instance, value }) => [instance, hex(encodeValue(value))])).toEqual(wanted);
      }
      expect(hex(await log.intact(at(from)))).toBe(from > applied ? null : hex(rest[0]?.value));
    }
  });

  test('returns nothing beyond the index that its caller has applied', async () => {
    const { log } = await opened(0, 10, 20);
    expect([await log.read(at(16), at(15), 1e9), await log.entries(at(16), at(15), 1e9)]).toEqual([[], []]);
  });

  test('repairs a damaged value only if it is the first one asked for, and never for a peer that lacks it', async () => {
    const { log, store, disk, repair } = await opened(10);
    disk.damaged.add(at(12));
    expect([await log.intact(at(12)), await log.intact(at(10))]).toEqual([null, null]);
    vi.spyOn(store, 'read').mockRejectedValueOnce(new PhxError('STORE_CORRUPT', 'a later value is damaged'));
    expect(await log.entries(at(11), END, 1e9)).toMatchObject([{ instance: 11 }]);
    expect(repair).not.toHaveBeenCalled();
    expect(await log.entries(at(12), END, 1e9)).toEqual([ENTRIES[11]]);
    expect(repair.mock.calls).toEqual([[12]]);
  });

  test.each([new PhxError('STORE_IO', 'the disk is gone'), new Error('a mistake')])('passes on %s', async (error) => {
    const { log, store, repair } = await opened();
    const read = vi.spyOn(store, 'read').mockRejectedValueOnce(error);
    await expect(log.entries(at(5), END, 1e9)).rejects.toBe(error);
    read.mockRejectedValueOnce(new PhxError('STORE_CORRUPT', 'damaged')).mockRejectedValueOnce(error);
    await expect(log.entries(at(5), END, 1e9)).rejects.toBe(error);
    read.mockRejectedValueOnce(error);
    await expect(log.intact(at(5))).rejects.toBe(error);
    expect(repair).not.toHaveBeenCalled();
  });
});

describe.each([0, 5, 20, 25, 35])('in a log that is purged up to %i', (purged) => {
  test('a reader starts at the newest sample that it has executed, or is told what is gone', async () => {
    const { log } = await opened(purged);
    expect((await log.sampleFor(null, stateAt(END))).state.appliedIndex).toBe(purged);
    for (let executed = 2; executed <= END; executed += 1) {
      const start = await log.sampleFor(stateAt(executed).gtidSet, stateAt(END)).then(
        ({ state }) => state.appliedIndex,
        ({ code }) => code,
      );
      const newest = CUTS.findLast((cut) => cut <= executed) ?? 0;
      expect(start, `after ${executed}`).toBe(executed < purged ? 'PURGED' : newest);
      const found = await log.sampleWhile(({ appliedIndex }) => appliedIndex <= executed, stateAt(END));
      expect(found?.appliedIndex ?? 0, `after ${executed}`).toBe(newest < purged ? 0 : newest);
    }
  });

  test("a file's format description is its own, or is reported as purged", async () => {
    const { log } = await opened(purged);
    for (const file of [7, 20, 27].map((index) => stateAt(index).file!)) {
      const found = await log.formatDescriptionOf(file, END).then(
        (bytes) => Buffer.from(bytes).toString(),
        ({ code }) => code,
      );
      const isKept = file.instance > purged || stateAt(purged).file?.name === file.name;
      expect(found).toBe(isKept ? file.name : 'PURGED');
    }
  });
});

test('a format description is taken only from the entry that starts that file', () => {
  const file = stateAt(27).file!;
  const start = { instance: at(27), value: decodeValue(ENTRIES[26]!.value) };
  expect(Buffer.from(formatDescriptionIn(start, { ...file, name: 'c' })).toString()).toBe('c');
  expect(() => formatDescriptionIn(start, { ...file, name: 'e' })).toThrow('no start of e');
  for (const other of [undefined, { ...start, instance: at(26) }, { ...start, value: NOOP }])
    expect(() => formatDescriptionIn(other, file)).toThrow('is gone');
});

test('the purged transactions are those of the baseline, and then those of each new snapshot', async () => {
  const { log, store } = await opened();
  expect(log.purged(initialState())).toEqual(GtidSet.EMPTY);
  for (const purged of [1, 10, 20]) {
    if (purged > 1) await store.purge(baseAt(purged));
    expect(log.purged(stateAt(END)).toString()).toBe(stateAt(purged).gtidSet.toString());
  }
});
