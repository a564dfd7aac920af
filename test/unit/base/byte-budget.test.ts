import { expect, test } from 'vitest';
import { ByteBudget } from '../../../base/byte-budget.ts';
import { CHUNK_BYTES } from '../../../sync/dump-reader.ts';

test.each([
  [20, 10],
  [80, 50],
  [200, 20],
  [400, 10],
])('At %i ms and %i Mbit/s, the budget never takes much more than half a second to send.', (roundTripMs, mbit) => {
  const budget = new ByteBudget();
  for (let now = 0; now < 30_000;) {
    const bytes = budget.bytesAt(now);
    const ms = roundTripMs + bytes / (mbit * 125);
    expect(ms).toBeLessThan(650);
    if (now > 20_000) expect(ms).toBeGreaterThan(450);
    budget.measured(bytes, now, now + ms);
    now += ms;
  }
});

test('One chunk on a fast network lifts the budget, and a pause resets it.', () => {
  const budget = new ByteBudget();
  budget.measured(CHUNK_BYTES, 0, 10);
  expect(budget.bytesAt(10)).toBeGreaterThanOrEqual(2 * 1024 * 1024);
  expect(budget.bytesAt(5000)).toBe(CHUNK_BYTES);
});

test('At 400 ms and 10 Mbit/s, a second chunk may follow the first.', () => {
  const budget = new ByteBudget();
  budget.measured(CHUNK_BYTES, 0, 620, 400);
  expect(budget.bytesAt(620)).toBeGreaterThan(CHUNK_BYTES);
});
