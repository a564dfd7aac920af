// Tests mysql/binlog/applier/row-chains.ts.

import { expect, test } from 'vitest';
import { Prng } from '../../../../../base/prng.ts';
import { ApplierInput } from '../../../../../mysql/binlog/applier/applier-input.ts';
import { encode } from './rows-text.ts';

test.each([
  ['~s1223', '~s12 ~s23'],
  ['~s2312', '~s23 ~s12'],
  ['~s12452367 +a1', '~s1245 ~s2367 +a1'],
  ['~s123456', '~s123456'],
  ['~s1212', '~s1212'],
  ['-s1223', '-s1223'],
  // This table has only a number.
  ['~a1223', '~a1223'],
])('an update is split where a row follows from another: %s becomes %s', (from, to) => {
  expect(new ApplierInput([]).push(encode(from, 0))).toEqual(encode(to, 0));
});

test('the bytes that a split adds are counted', () => {
  const input = new ApplierInput([]);
  const events = encode('~s122334', 0);
  const added = Buffer.concat(input.push(events)).length - Buffer.concat(events).length;
  expect([added > 0, input.addedBytes]).toEqual([true, added]);
});

test('an update of random rows is split exactly if it has a chain', () => {
  const outcomes = new Set<boolean>();
  for (let seed = 1; seed <= 300; seed += 1) {
    const random = new Prng(seed);
    const rows = Array.from({ length: 2 + random.below(3) }, () => [random.below(10), random.below(10)]);
    const hasChain = rows.some(([, after], i) => rows.some(([before], k) => i !== k && before === after));
    const events = encode(`~s${rows.flat().join('')}`, 0);
    expect(new ApplierInput([]).push(events).length > events.length, `seed ${seed}`).toBe(hasChain);
    outcomes.add(hasChain);
  }
  expect(outcomes.size).toBe(2);
});
