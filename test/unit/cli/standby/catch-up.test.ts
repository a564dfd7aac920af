import { expect, test } from 'vitest';
import type { MonoMs } from '../../../../base/brands.ts';
import type { Clock } from '../../../../base/ports.ts';
import { systemClock } from '../../../../base/system/system-clock.ts';
import { CatchUp } from '../../../../cli/commands/standby/catch-up.ts';
import { mergeUpstreams } from '../../../../migrate/source/source-upstream.ts';
import { GtidSet } from '../../../../mysql/gtid/gtid-set.ts';
import type { Following } from '../../../../proto/binlogsvr-types.ts';

/** One transaction is committed every 100 ms. */
const upTo = (ms: number): GtidSet =>
  GtidSet.parse(`3e11fa47-71ca-11e1-9e33-c80aa9429562:1-${1 + Math.floor(ms / 100)}`);

const NO_REPLICA = { pending: GtidSet.EMPTY, upstream: mergeUpstreams([]) };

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
  const poll = async () => ({ following, logged: upTo(Math.max(0, Math.min(endMs, now - lagMs))) });
  const position = async () => {
    const hasEnded = isFinal && now >= endMs;
    return { executed: upTo(Math.min(endMs, now)), isReadOnly: hasEnded, isFinal: hasEnded, ...NO_REPLICA };
  };
  const source = { position };
  return { waits: new CatchUp({ poll, clock, timeoutMs: 10_000, say: () => {} }), source, now: () => now };
}

test('promote waits for a read-only source only until the log has its transactions', async () => {
  const { waits, source, now } = site(2_000, 200, true);
  await waits.untilComplete(source);
  expect(now()).toBeGreaterThanOrEqual(2_200);
  expect(now()).toBeLessThan(2_300);
});

test('a source that can still write must be quiet for 10 s, which may end after the timeout', async () => {
  const { waits, source, now } = site(2_000, 0, false);
  await waits.untilComplete(source);
  expect(now()).toBe(12_000);
});

/** The source commits at the given times, and has read_only without super_read_only from `readOnlyAt` on. */
function hostedSite(commits: readonly number[], readOnlyAt: number) {
  const { waits, now } = site(Infinity, 0, false);
  const position = async () => ({
    executed: upTo(100 * commits.filter((at) => at <= now()).length),
    isReadOnly: now() >= readOnlyAt,
    isFinal: false,
    ...NO_REPLICA,
  });
  return { waits, source: { position }, now };
}

test('one commit every 3 s is not taken for the end of the writes', async () => {
  const { waits, source } = hostedSite([3_000, 6_000, 9_000, 12_000], Infinity);
  await expect(waits.untilComplete(source)).rejects.toThrow(/the source still takes writes/);
});

test.each([false, true])('read_only ends the wait at once (--when-read-only: %s)', async (needsReadOnly) => {
  const { waits, source, now } = hostedSite([3_000, 6_000], 6_000);
  await waits.untilComplete(source, needsReadOnly);
  expect(now()).toBe(6_020);
});

test('--when-read-only does not accept a source that is only quiet', async () => {
  const { waits, source } = hostedSite([], Infinity);
  await expect(waits.untilComplete(source, true)).rejects.toThrow(/the source is not read-only yet/);
});

test('a source that is seen to commit in spite of read_only must be quiet as well', async () => {
  const { waits, source, now } = hostedSite([1_010, 4_000], 1_000);
  await waits.untilComplete(source, true);
  expect(now()).toBe(14_000);
});

test('a replica must receive nothing for as long as it needs to notice a lost primary', async () => {
  const { waits, source, now } = site(0, 0, false);
  const position = async () => ({
    ...(await source.position()),
    upstream: { ...NO_REPLICA.upstream, isReplica: true, noticeMs: 62_000, readPositions: `${Math.min(now(), 5_000)}` },
  });
  await waits.untilComplete({ position });
  expect(now()).toBe(67_000);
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
