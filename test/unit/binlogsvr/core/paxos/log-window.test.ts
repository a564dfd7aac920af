import { expect, test } from 'vitest';
import { InvariantError } from '../../../../../base/invariant.ts';
import { Prng } from '../../../../../base/prng.ts';
import { DEFAULT_BOUNDS } from '../../../../../binlogsvr/core/paxos/bounds.ts';
import { firstThatFit, noEffects } from '../../../../../binlogsvr/core/paxos/effects.ts';
import { LogWindow } from '../../../../../binlogsvr/core/paxos/log-window.ts';
import { CHOSEN_BALLOT, type Chosen, type Entry } from '../../../../../binlogsvr/core/paxos/types.ts';
import { at, ballot, bytes, entry } from './paxos-script.ts';

const [LOW, HIGH] = [ballot(1, 2), ballot(2, 3)];
const BOUNDS = { ...DEFAULT_BOUNDS, aheadBytes: 10, aheadInstances: 4 };

test.each([1, 2, 3, 4, 5])(
  'a window agrees with a plain list under writes, choices and snapshots (seed %i)',
  (seed) => {
    const random = new Prng(seed);
    const window = new LogWindow(at(0), [], BOUNDS);
    let held: { entry: Entry; record: number; chosen: boolean }[] = [];
    let [upTo, highest, records, durable] = [0, 0, 0, 0];
    const heldAt = (instance: number) => held.find((each) => each.entry.instance === instance);
    const bytesUpTo = (last: number) =>
      held.reduce((sum, { entry }) => sum + (entry.instance <= last ? entry.value.length : 0), 0);
    for (let step = 0; step < 200; step += 1) {
      const instance = at(upTo + 1 + random.below(5));
      const old = heldAt(instance);
      const action = random.pick([
        'write',
        'write',
        'write',
        'choose',
        'choose',
        'sync',
        'sync',
        'drain',
        'drain',
        'install',
      ]);
      if (action === 'write') {
        const fresh = entry(instance, random.pick([LOW, HIGH, CHOSEN_BALLOT]), 'x'.repeat(random.below(5)));
        records += 1;
        expect(window.record(instance, fresh.ballot, fresh.value, noEffects())).toBe(records);
        const chosen = fresh.ballot === CHOSEN_BALLOT || old?.chosen === true;
        held = [...held.filter((each) => each !== old), { entry: fresh, record: records, chosen }];
      } else if (action === 'choose' && old !== undefined) {
        window.markChosen(window.get(instance)!);
        old.chosen = true;
      } else if (action === 'sync') {
        const reported = Math.max(0, records - random.below(3));
        window.persisted(reported);
        durable = Math.max(durable, reported);
      } else if (action === 'drain') {
        const [emitted, expected]: [Chosen[], Chosen[]] = [[], []];
        window.drain(emitted);
        for (let next = heldAt(upTo + 1); next?.chosen && next.record <= durable; next = heldAt(upTo + 1)) {
          upTo += 1;
          expected.push({ instance: at(upTo), value: next.entry.value });
        }
        expect(emitted).toEqual(expected);
      } else if (action === 'install') {
        window.installed(instance);
        upTo = instance;
      }
      held = held.filter(({ entry }) => entry.instance > upTo).sort((a, b) => a.entry.instance - b.entry.instance);
      highest = Math.max(highest, upTo, held.at(-1)?.entry.instance ?? 0);
      let known = upTo;
      while (heldAt(known + 1)?.chosen) known += 1;
      expect(window.entries()).toEqual(held.map((each) => each.entry));
      expect([window.chosenUpTo, window.knownUpTo, window.highest]).toEqual([upTo, known, highest]);
      expect([window.bytes, window.unwrittenBytes()]).toEqual([bytesUpTo(highest), bytesUpTo(known)]);
      expect([window.isDurable(durable), window.isDurable(durable + 1)]).toEqual([true, false]);
    }
  },
);

test('of the records on disk, the highest ballot of each open instance counts, in any order', () => {
  const tail = [entry(5, HIGH, 'old'), entry(6, LOW, 'a'), entry(6, HIGH, 'bb'), entry(7, LOW, 'c')];
  for (const records of [tail, tail.toReversed()]) {
    const window = new LogWindow(at(5), records, BOUNDS);
    expect([window.entries(), window.bytes, window.highest]).toEqual([tail.slice(2), 3, 7]);
  }
});

test.each([
  ['the next instance, whatever its size', 6, 6, 99, true],
  ['a value that just fits', 6, 8, 4, true],
  ['one byte more', 6, 8, 5, false],
  ['the last instance within reach', 6, 9, 0, true],
  ['an instance beyond it', 6, 10, 0, false],
  ['a replacement that just fits', 6, 7, 10, true],
  ['a replacement with one byte more', 6, 7, 11, false],
  ['a replacement of the same size while it is overfull', 12, 7, 12, true],
  ['a longer replacement while it is overfull', 12, 7, 13, false],
])('the room for %s', (_, heldBytes, instance, size, hasRoom) => {
  const window = new LogWindow(at(5), [entry(7, LOW, 'x'.repeat(heldBytes))], BOUNDS);
  expect(window.hasRoom(at(instance), size)).toBe(hasRoom);
});

test('neither a write nor a snapshot may replace an instance that was emitted', () => {
  const window = new LogWindow(at(5), [], BOUNDS);
  expect(() => window.record(at(5), LOW, bytes('a'), noEffects())).toThrow(InvariantError);
  expect(() => window.installed(at(5))).toThrow(InvariantError);
});

test('a message takes the entries that fit, and always the first', () => {
  const entries = [entry(1, LOW, 'aa'), entry(2, LOW, 'bb'), entry(3, LOW, 'c')];
  expect([1, 3, 4, 5].map((bytesMax) => firstThatFit(entries, bytesMax).length)).toEqual([1, 1, 2, 3]);
});
