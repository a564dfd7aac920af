import { expect, test } from 'vitest';
import type { MonoMs } from '../../../../base/brands.ts';
import type { Clock } from '../../../../base/ports.ts';
import { systemClock } from '../../../../base/system/system-clock.ts';
import { CatchUp } from '../../../../cli/commands/standby/catch-up.ts';
import { GtidSet } from '../../../../mysql/gtid/gtid-set.ts';
import type { Following } from '../../../../proto/binlogsvr-types.ts';

/** One transaction is committed every 100 ms. */
const upTo = (ms: number): GtidSet =>
  GtidSet.parse(`3e11fa47-71ca-11e1-9e33-c80aa9429562:1-${1 + Math.floor(ms / 100)}`);

/** The source writes until `endMs`, and the standby is `lagMs` behind. Every wait moves the time on at once. */
function site(endMs: number, lagMs: number, isFinal: boolean, change: Partial<Following> = {}) {
  let now = 0;
  const clock: Clock = {
    ...systemClock,
    now: () => now as MonoMs,
    after: (ms, wake) => {
      now += ms;
      queueMicrotask(wake);
      return () => {};
    },
  };
  const following: Following = {
    source: '',
    state: 'following',
    error: '',
    received: '',
    heardAt: 0,
    lagMs: 0,
    ...change,
  };
  const look = async () => ({ following, logged: upTo(Math.max(0, Math.min(endMs, now - lagMs))) });
  const source = { position: async () => ({ executed: upTo(Math.min(endMs, now)), isFinal: isFinal && now >= endMs }) };
  return { waits: new CatchUp({ look, clock, timeoutMs: 10_000, say: () => {} }), source, now: () => now };
}

test('promote waits for a read-only source only until the log has its transactions', async () => {
  const { waits, source, now } = site(2_000, 200, true);
  await waits.untilComplete(source);
  expect(now()).toBeGreaterThanOrEqual(2_200);
  expect(now()).toBeLessThan(2_300);
});

test('a source that can still write must be quiet for a second', async () => {
  const { waits, source, now } = site(2_000, 0, false);
  await waits.untilComplete(source);
  expect(now()).toBeGreaterThanOrEqual(3_000);
});

test('nothing is promoted while the source writes, or while the standby lags', async () => {
  const busy = site(Infinity, 0, false);
  await expect(busy.waits.untilComplete(busy.source)).rejects.toThrow(/the source still takes writes/);
  const slow = site(Infinity, 1_000, false);
  await slow.waits.asFarAsPossible(upTo(500));
  await expect(slow.waits.untilClose(slow.source)).rejects.toThrow(/Nothing was promoted: the standby/);
});

test('a forced promotion waits for transactions that are being applied, but not for those that it cannot receive', async () => {
  const applying = site(3_000, 0, false, { state: 'connecting' });
  await applying.waits.asFarAsPossible(null);
  expect(applying.now()).toBeGreaterThan(3_000);
  const stopped = site(0, 0, false, { state: 'stopped', error: 'applier error 1062' });
  await stopped.waits.asFarAsPossible(upTo(9_000));
  expect(stopped.now()).toBeLessThan(2_000);
});
