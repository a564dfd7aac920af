import { expect, it } from 'vitest';
import { Throttle } from '../../../../backup/target/throttle.ts';
import type { Clock } from '../../../../base/ports.ts';

const MIB = 1024 * 1024;

it('shares the rate between streams, and saves up little while they are idle', async () => {
  let now = 0;
  const waits: number[] = [];
  const after: Clock['after'] = (ms, done) => {
    waits.push(Math.round(ms));
    done();
    return () => {};
  };
  const throttle = new Throttle({ now: () => now, after } as Clock, 2);
  await Promise.all([throttle.take(MIB), throttle.take(MIB), throttle.take(2 * MIB)]);
  now = 60_000;
  await throttle.take(2 * MIB);
  expect(waits).toEqual([500, 1000, 2000, 900]);
});
