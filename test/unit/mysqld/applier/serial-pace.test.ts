import { expect, test } from 'vitest';
import { SerialPace } from '../../../../mysqld/applier/serial-pace.ts';

test('the time with one worker doubles while conflicts recur, and begins anew after a quiet time', () => {
  const pace = new SerialPace();
  expect(pace.conflict({ at: 0, executed: 0 })).toBe(false);
  const seconds = Array.from({ length: 7 }, (_, i) => {
    expect(pace.conflict({ at: 100_000 * i + 1000, executed: 100_000 * i + 10 })).toBe(true);
    pace.returned({ at: 100_000 * (i + 1), executed: 100_000 * (i + 1) }, false);
    return pace.serialMs / 1000;
  });
  expect(seconds).toEqual([2, 4, 8, 16, 32, 64, 64]);
  expect([pace.conflict({ at: 800_000, executed: 700_010 }), pace.serialMs]).toEqual([false, 1000]);
});

test.each([false, true])('one worker that executed less is used again only if it had caught up (%s)', (hasCaughtUp) => {
  const pace = new SerialPace();
  pace.conflict({ at: 0, executed: 0 });
  pace.returned({ at: 1000, executed: 10 }, hasCaughtUp);
  expect(pace.conflict({ at: 3000, executed: 200 })).toBe(hasCaughtUp);
});
