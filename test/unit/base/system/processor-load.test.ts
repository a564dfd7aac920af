import { readFileSync } from 'node:fs';
import { expect, test } from 'vitest';
import { BUSY_WAIT_FACTOR, processorWaitFactor, SAMPLE_EVERY_MS } from '../../../../base/system/processor-load.ts';
import { VirtualClock } from '../../binlogsvr/log-world.ts';

const FIELDS = ['user', 'nice', 'system', 'idle', 'iowait', 'irq', 'softirq', 'steal', 'guest', 'guestNice'] as const;
type Spent = Partial<Record<(typeof FIELDS)[number], number>>;

/** Returns the factor after each period. The first line of the real /proc/stat is replaced by the running totals. */
function factorsAfter(...periods: readonly Spent[]): number[] {
  const clock = new VirtualClock();
  const real = readFileSync('/proc/stat', 'latin1');
  let totals = FIELDS.map(() => 1_000_000);
  const factor = processorWaitFactor(clock, () => real.replace(/\d.*/, totals.join(' ')));
  return periods.map((spent) => {
    totals = FIELDS.map((field, i) => (totals[i] as number) + (spent[field] ?? 0));
    clock.advance(SAMPLE_EVERY_MS);
    return factor();
  });
}

test('waits are stretched from a load of 60 percent, until it falls below 40 percent', () => {
  const periods = [10, 55, 65, 45, 35, 55].map((user) => ({ user, idle: 100 - user }));
  expect(factorsAfter(...periods)).toEqual([1, 1, BUSY_WAIT_FACTOR, BUSY_WAIT_FACTOR, 1, 1]);
});

test('time that the hypervisor steals is busy, waiting for a disk is not, and a guest counts once', () => {
  expect(factorsAfter({ system: 30, steal: 40, idle: 30 })).toEqual([BUSY_WAIT_FACTOR]);
  expect(factorsAfter({ user: 10, iowait: 90 })).toEqual([1]);
  expect(factorsAfter({ user: 50, guest: 50, idle: 50 })).toEqual([1]);
});

test.each(['', 'cpu', 'cpu  0 0 0 0 0 0 0 0 0 0\n', 'no such numbers'])(
  'a /proc/stat of %j stretches nothing',
  (stat) => {
    const clock = new VirtualClock();
    const factor = processorWaitFactor(clock, () => stat);
    clock.advance(SAMPLE_EVERY_MS);
    expect(factor()).toBe(1);
  },
);

test('the file is read once in each period, however often the factor is asked for', () => {
  const clock = new VirtualClock();
  let reads = 0;
  const factor = processorWaitFactor(clock, () => `cpu  ${reads++} 0 0 0`);
  for (let ms = 0; ms < 4 * SAMPLE_EVERY_MS; ms += 1) {
    clock.advance(1);
    factor();
  }
  expect(reads).toBe(5);
});
