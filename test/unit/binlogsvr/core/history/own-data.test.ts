import { describe, expect, test } from 'vitest';
import { instanceId, monoMs } from '../../../../../base/brands.ts';
import { noteFromText, noteToText } from '../../../../../base/history/data-note.ts';
import { type Lineage, NO_HISTORY } from '../../../../../base/history/lineage.ts';
import { OwnData } from '../../../../../binlogsvr/core/history/own-data.ts';
import { lineageTo, stateOf } from './scene.ts';

const EVERY_MS = 10_000;
const NOW = monoMs(50_000);

const textOf = (lineage: Lineage): string => noteToText({ ...lineage, transactions: 1, lastCommitAt: 0 });
const logTo = (index: number, digest = 7) => stateOf(lineageTo(index, digest));

/** The data has the transactions up to instance 15. */
const noted = (): OwnData => new OwnData(textOf(lineageTo(15, 7)), EVERY_MS);

function standing(data: OwnData, index: number, digest = 7) {
  const state = logTo(index, digest);
  return { awaits: data.awaited(state) !== null, differs: data.differs(state), stays: data.wanted(state, NOW) === '' };
}

const FITS = { awaits: false, differs: false, stays: false };
const AHEAD = { awaits: true, differs: false, stays: true };
const OTHER = { awaits: false, differs: true, stays: true };

test('a note is replaced only by a log that has the same history and reaches it', () => {
  expect([14, 15, 16].map((index) => standing(noted(), index))).toEqual([AHEAD, FITS, FITS]);
  expect([14, 15, 16].map((index) => standing(noted(), index, 8))).toEqual([OTHER, OTHER, OTHER]);
});

describe('a read barrier that leaves the log short of the note', () => {
  test('shows that the data differs, also when the same note is reported again, until the log reaches it', () => {
    const data = noted();
    data.caughtUp(logTo(14), data.note);
    expect(data.noted(textOf(lineageTo(15, 7)))).toBe(false);
    expect([14, 15].map((index) => data.differs(logTo(index)))).toEqual([true, false]);
  });

  test('says nothing about a note that was reported after it began', () => {
    for (const isDuring of [true, false]) {
      const data = noted();
      const before = data.note;
      if (!isDuring) data.caughtUp(logTo(14), before);
      expect(data.noted(textOf(lineageTo(16, 7)))).toBe(true);
      if (isDuring) data.caughtUp(logTo(14), before);
      expect(standing(data, 14)).toEqual(AHEAD);
    }
  });

  test('nor about the first note', () => {
    const data = new OwnData('', EVERY_MS);
    data.caughtUp(logTo(14), null);
    data.noted(textOf(lineageTo(15, 7)));
    data.caughtUp(logTo(14), null);
    expect(standing(data, 14)).toEqual(AHEAD);
  });
});

describe('the wanted note', () => {
  /** The log ends at 35, and has marks at 1, 10, 20 and 30. */
  const LOG = lineageTo(35, 7, 8, 9);

  function wanted(data: OwnData, lastTransaction: number, ms = 0, log = LOG) {
    const state = stateOf(log, { lastTransactionIndex: instanceId(lastTransaction), lastCommitAt: 99 });
    return noteFromText(data.wanted(state, monoMs(NOW + ms)));
  }

  test.each([
    [0, 1, 0],
    [9, 9, 0],
    [10, 10, 1],
    [29, 29, 2],
    [35, 35, 3],
  ])('after a transaction at %i ends at %i, with the last mark up to there', (lastTransaction, index, mark) => {
    const note = wanted(new OwnData('', EVERY_MS), lastTransaction);
    expect(note).toEqual({ ...LOG, index, marks: [LOG.marks[mark]], transactions: 0, lastCommitAt: 99 });
  });

  test('follows a new mark at once, and other transactions at intervals', () => {
    const data = new OwnData('', EVERY_MS);
    const steps = [
      [11, 0],
      [12, EVERY_MS - 1],
      [13, EVERY_MS],
      [14, EVERY_MS + 1],
      [20, EVERY_MS + 2],
    ] as const;
    expect(steps.map(([index, ms]) => wanted(data, index, ms)?.index)).toEqual([11, 11, 13, 13, 20]);
  });

  test('is not made without a history, or if the log has forgotten its mark, but then stays as it was', () => {
    const forgetful = { ...LOG, marks: LOG.marks.slice(2) };
    const data = new OwnData('', EVERY_MS);
    expect([wanted(data, 11, 0, { ...NO_HISTORY, index: 35 }), wanted(data, 11, 0, forgetful)]).toEqual([null, null]);
    const note = wanted(data, 11);
    expect(wanted(data, 11, EVERY_MS, forgetful)).toEqual(note);
  });
});
