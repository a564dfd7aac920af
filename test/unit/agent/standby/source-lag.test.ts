import { expect, test } from 'vitest';
import { SourceLag } from '../../../../agent/standby/source-lag.ts';
import { monoMs } from '../../../../base/brands.ts';
import { systemClock } from '../../../../base/system/system-clock.ts';

test.each([
  ['an idle source', {}, 0],
  ['a silent source', { heardAt: 10_000 }, 20_000],
  ['a stopped applier', { applier: false }, 20_000],
  ['a slow link', { receiverLagMs: 7000 }, 7000],
])('the lag of a standby after 20 s with %s', (_, change, behindMs) => {
  let now = 0;
  const lag = new SourceLag({ ...systemClock, now: () => monoMs(now) });
  while (now < 30_000) {
    now += 500;
    const idle = { receiver: 'ON', applier: true, heardAt: now, lagMs: 0, receiverLagMs: 0 } as const;
    lag.polled(now > 10_000 ? { ...idle, ...change } : idle);
  }
  expect(lag.behindMs).toBe(behindMs);
});
