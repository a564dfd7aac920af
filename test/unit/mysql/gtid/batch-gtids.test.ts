// Tests mysql/gtid/batch-gtids.ts.

import { expect, test } from 'vitest';
import { batchHoles, markedHoles, markerUuid } from '../../../../mysql/gtid/batch-gtids.ts';
import { GtidSet } from '../../../../mysql/gtid/gtid-set.ts';

const A = '3e11fa47-71ca-11e1-9e33-c80aa9429562';
const holesOf = (set: string, except = ''): string => batchHoles(GtidSet.parse(set), GtidSet.parse(except)).toString();

/** Backups hold such sets, so these values may never change. */
test.each([
  [`${A}:1-34:68:85`, `${A}:35-67:69-84`],
  [`${A}:1-17:153-200`, `${A}:18-152`],
  [`${A}:1-17:170`, ''],
  [`${A}:1-18:34`, ''],
  [`${A}:1-17:35`, ''],
  [`${A}:17`, ''],
  [`${A}:blue:1-17:34`, ''],
  [`${A}:1-100:200-1000:1024`, ''],
])('the holes of batches in %s are "%s"', (set, holes) => {
  expect(holesOf(set)).toBe(holes);
});

test('a batch that committed under one of the excepted GTIDs is left out', () => {
  expect(holesOf(`${A}:1-34:68:85`, `${A}:68`)).toBe(`${A}:69-84`);
});

test('a marker stands for what is still missing of the batch that it names', () => {
  expect(markerUuid(A)).toBe('788eb4c3-71ca-11e1-9e33-c80aa9429562');
  expect(markedHoles(GtidSet.parse(`${A}:1-60:68:70,${markerUuid(A)}:68`)).toString()).toBe(`${A}:61-67`);
  expect(markedHoles(GtidSet.parse(`${A}:1-60:68:70`)).toString()).toBe('');
});
