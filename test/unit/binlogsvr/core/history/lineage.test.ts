import { readFileSync } from 'node:fs';
import { describe, expect, test } from 'vitest';
import { instanceId } from '../../../../../base/brands.ts';
import { noteFromText } from '../../../../../base/history/data-note.ts';
import { conflict, diverge } from '../../../../../base/history/lineage.ts';
import { Prng } from '../../../../../base/prng.ts';
import { lineageOf, OwnData } from '../../../../../binlogsvr/core/history/own-data.ts';
import { MARKS_MAX } from '../../../../../binlogsvr/core/state/history-rule.ts';
import { apply, initialState, stateFromJson, stateToJson } from '../../../../../binlogsvr/core/state/state-machine.ts';
import type { ReplicatedState } from '../../../../../binlogsvr/core/state/state-types.ts';
import { decodeValue, encodeValue } from '../../../../../binlogsvr/core/state/value-codec.ts';

const fixture = (name: string): string =>
  readFileSync(new URL(`../../../../fixtures/log-version-4/${name}`, import.meta.url), 'utf8');
const VALUES = fixture('values.txt')
  .trim()
  .split('\n')
  .map((hex) => Buffer.from(hex, 'hex'));
const next = (state: ReplicatedState, value: object): ReplicatedState =>
  apply(state, instanceId(state.appliedIndex + 1), value as never).state;
const stateAt = (count: number): ReplicatedState =>
  VALUES.slice(0, count).map(decodeValue).reduce(next, initialState());

/** Returns the states of a log that goes on from `state`. It begins with a restart of the master, as every fork does. */
function goOn(state: ReplicatedState, length: number, random: Prng): ReplicatedState[] {
  const states = [];
  for (let incarnation = 0; states.length < length; states.push(state)) {
    if (incarnation === 0 || random.chance(1, 5)) incarnation = 1 + random.below(2 ** 31);
    state = next(state, { kind: 'renew', epoch: state.epoch, renewal: state.renewal + 1, incarnation });
  }
  return states;
}

describe('log version 4', () => {
  test('has values, a digest and a note that do not change, because all releases must compute the same', () => {
    for (const bytes of VALUES) expect(Buffer.from(encodeValue(decodeValue(bytes)))).toEqual(bytes);
    expect(stateToJson(stateAt(VALUES.length))).toBe(fixture('state.txt'));
    const state = stateFromJson(fixture('state.txt'));
    expect(state.history.marks.map(({ instance }) => instance)).toEqual([2, 3, 6, 7]);
    expect(new Date(1000 * state.lastCommitAt).toISOString()).toMatch(/^2027-01-0/);
    expect(new OwnData('', 0).wanted(state, 0 as never)).toBe(fixture('data-note.txt'));
    expect(noteFromText(fixture('data-note.txt'))).toMatchObject({ id: state.history.id, index: 5, transactions: 1 });
  });

  test('keeps a limited number of marks, and takes a log that is behind all of them for no fork', () => {
    const last = goOn(stateAt(5), 8 * MARKS_MAX, new Prng(1)).at(-1)!;
    expect(last.history.marks).toHaveLength(MARKS_MAX);
    expect(diverge(lineageOf(stateAt(5)), lineageOf(last))).toBe(false);
  });
});

test.each([1, 2, 3, 4, 5])('two logs diverge exactly if both have gone past their fork (seed %i)', (seed) => {
  const random = new Prng(seed);
  const common = [stateAt(1), stateAt(2), stateAt(5), ...goOn(stateAt(5), random.below(20), random)];
  const [left, right] = [0, 1].map(() => goOn(common.at(-1)!, 20, random));
  for (const a of [...common, ...left!]) {
    for (const b of [...common, ...right!])
      expect(diverge(lineageOf(a), lineageOf(b))).toBe(left!.includes(a) && right!.includes(b));
  }
});

test('a log of an older release is told from another founding by its length, or by its stores', () => {
  const old = { ...lineageOf(stateAt(1)), index: 600 };
  expect(diverge(old, lineageOf(stateAt(5)))).toBe(true);
  const standing = (...stores: string[]) => ({ lineages: [old], stores });
  expect(conflict(standing('a', 'b'), standing('c', 'd'))).toBe(true);
  expect(conflict(standing('a', 'b'), standing('b', 'c'))).toBe(false);
  expect(conflict(standing('a', 'b'), standing())).toBe(false);
});

describe('the note of a data directory', () => {
  test('is awaited by a log that is behind, and differs once a majority is known to lack it', () => {
    const data = new OwnData(fixture('data-note.txt'), 0);
    expect([data.awaited(stateAt(4))?.index, data.differs(stateAt(4)), data.wanted(stateAt(4), 0 as never)]).toEqual([
      5,
      false,
      '',
    ]);
    data.caughtUp(stateAt(4), data.note);
    expect(data.differs(stateAt(4))).toBe(true);
    expect(data.differs(stateAt(7))).toBe(false);
  });

  test.each([1, 2, 3])('names the newest mark before the last transaction at once (seed %i)', (seed) => {
    const random = new Prng(seed);
    const data = new OwnData('', 1e9);
    for (const state of goOn(stateAt(5), 40, random).filter(() => random.chance(1, 2))) {
      const note = noteFromText(data.wanted({ ...state, lastTransactionIndex: state.appliedIndex }, 0 as never));
      expect(note?.marks).toEqual(state.history.marks.slice(-1));
    }
  });

  test('fits a log that has lost only what came after the last transaction', () => {
    const forked = goOn(stateAt(5), 5, new Prng(1)).at(-1)!;
    expect(new OwnData(fixture('data-note.txt'), 0).differs(forked)).toBe(false);
    expect(new OwnData(fixture('data-note.txt'), 0).differs(goOn(stateAt(4), 5, new Prng(1)).at(-1)!)).toBe(true);
  });

  test.each(['{', 'null', '{"format":2}', fixture('data-note.txt').slice(0, 40)])(
    'fits no log if it is damaged (%#)',
    (text) => {
      expect(new OwnData(text, 0).differs(stateAt(7))).toBe(true);
    },
  );
});
