// Tests what the master's agent reports after a time in which it did not run itself.

import { expect, test } from 'vitest';
import type { DiskProbe } from '../../../../agent/health/disk-probe.ts';
import { Slowdown, stretched } from '../../../../agent/health/slowdown.ts';
import type { TaskContext } from '../../../../agent/shared/context.ts';
import { StallWatch } from '../../../../agent/stalls/stall-watch.ts';
import { monoMs } from '../../../../base/brands.ts';
import type { StallNews } from '../../../../mysqld/stalls/stall-news.ts';
import { HandClock } from '../../../support/fakes/hand-clock.ts';

test('a pause of the agent is reported once, and only the silence of mysqld after it counts as a stall', async () => {
  const hand = new HandClock();
  let pausedMs = 0;
  const clock = {
    ...stretched(hand, () => 1),
    now: () => monoMs(hand.now() + pausedMs),
    wall: () => hand.wall() + pausedMs,
  };
  const watch = { silentMs: 0, probe: { askedAt: 0, answeredAt: 0, semiSync: { acked: 0, waiting: 0 } } };
  const context = { clock, watch, views: { silentMs: 0 } } as unknown as TaskContext;
  const disk = { okAgeMs: 0, error: '', writesAgeMs: 0 } as DiskProbe;
  const news: StallNews[] = [];
  const options = { busyWriters: () => null, tell: (each: StallNews) => void news.push(each) };
  new StallWatch(context, disk, new Slowdown(clock, () => 0), options).start(7);
  await hand.pass(2_000);
  news.length = 0;

  const since = clock.wall();
  pausedMs = 5_000;
  watch.silentMs = 5_000;
  await hand.pass(900);
  expect(news).toEqual([{ kind: 'pause', epoch: 7, since, at: since + 5_100 }]);
  await hand.pass(500);
  expect(news.slice(1)).toMatchObject([{ kind: 'stall', stall: { kind: 'mysqld' } }]);
});
