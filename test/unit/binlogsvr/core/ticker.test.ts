import { expect, test } from 'vitest';
import { type Pace, Ticker } from '../../../../binlogsvr/core/ticker.ts';
import { HandClock } from '../../../support/fakes/hand-clock.ts';

test('A log at rest ticks with the heartbeat, and a reason to hurry does not wait for the next beat.', async () => {
  const clock = new HandClock();
  const start = clock.now();
  const ticks: number[] = [];
  let pace: Pace = 'resting';
  const ticker = new Ticker(
    clock,
    () => pace,
    () => ticks.push(clock.now() - start),
  );
  const pass = async (ms: number) => {
    for (let left = ms; left > 0; left -= 10) {
      await clock.pass(10);
      ticker.reconsider();
    }
    return ticks.splice(0);
  };
  ticker.start();
  expect(await pass(500)).toEqual([250, 500]);
  pace = 'urgent';
  expect(await pass(150)).toEqual([560, 610]);
  pace = 'resting';
  expect(await pass(350)).toEqual([660, 750, 1000]);
  ticker.stop();
  pace = 'urgent';
  expect(await pass(500)).toEqual([]);
});
