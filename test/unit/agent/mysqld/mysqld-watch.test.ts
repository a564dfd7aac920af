import { expect, test } from 'vitest';
import { BUSY_MS_MAX, CHANNEL_EVERY_MS, MysqldWatch } from '../../../../agent/mysqld/mysqld-watch.ts';
import { watchMode } from '../../../../agent/watch-mode.ts';
import { monoMs } from '../../../../base/brands.ts';
import { silentLogger } from '../../../../base/ports.ts';
import { HEALTH_AGE_MS_MAX } from '../../../../base/timing.ts';
import type { MysqldAdmin } from '../../../../mysqld/mysqld-admin.ts';
import type { AgentRole } from '../../../../proto/binlogsvr-types.ts';
import { HandClock } from '../../../support/fakes/hand-clock.ts';
import { probe, view } from '../decide-cases.ts';

/** A watch of a mysqld that has answered everything for a while. */
async function watching(role: AgentRole) {
  const clock = new HandClock();
  const mysqld = { probes: true, pings: true, probed: 0, pinged: 0, channelReads: 0, answer: probe() };
  const listeners = new Set<() => void>();
  const answer = <T>(does: boolean, value: T): Promise<T> =>
    does ? Promise.resolve(value) : Promise.reject(new Error('no answer'));
  const admin: Pick<MysqldAdmin, 'probe' | 'regularProbe' | 'channel' | 'ping' | 'reset' | 'onStopsListening'> = {
    reset: () => {},
    onStopsListening: (listener) => {
      listeners.add(listener);
      return () => listeners.delete(listener);
    },
    probe: () => {
      mysqld.probed += 1;
      return answer(mysqld.probes, mysqld.answer);
    },
    regularProbe: (withChannel, known) => Promise.all([admin.probe(), withChannel ? admin.channel() : known]),
    channel: async () => {
      mysqld.channelReads += 1;
      return null;
    },
    ping: () => {
      mysqld.pinged += 1;
      return answer(mysqld.pings, undefined);
    },
  };
  const watch = new MysqldWatch({ admin: admin as MysqldAdmin, clock, log: silentLogger, changed: () => {} });
  watch.begin(1, 0);
  watch.tune(watchMode(role, view(), 5, true));
  await clock.pass(4000);
  /** The longest silence within the next `ms`. */
  const silence = async (ms: number): Promise<number> => {
    let longest = 0;
    for (let passed = 0; passed < ms; passed += 100) {
      await clock.pass(100);
      longest = Math.max(longest, watch.silentMs);
    }
    return longest;
  };
  return { mysqld, watch, silence, listeners };
}

test('the channel is read seldom while mysqld advances, and at once when it stops or somebody asks', async () => {
  const { mysqld, watch, silence } = await watching('replica');
  watch.tune(watchMode('replica', view(), 5, false));
  const [uuid] = mysqld.answer.gtidExecuted.split(':');
  let last = 1000;
  const advance = async (ms: number): Promise<void> => {
    for (let passed = 0; passed < ms; passed += 100) {
      mysqld.answer = probe({ gtidExecuted: `${uuid}:1-${last++}` });
      await silence(100);
    }
  };
  const readsDuring = async (work: () => Promise<unknown>): Promise<number> => {
    const before = mysqld.channelReads;
    await work();
    return mysqld.channelReads - before;
  };
  await advance(1000);
  expect(await readsDuring(() => advance(10 * CHANNEL_EVERY_MS))).toBeOneOf([9, 10]);
  expect(await readsDuring(() => watch.probeNow())).toBe(1);
  await advance(400);
  await silence(400);
  expect(await readsDuring(() => silence(1000))).toBe(5);
});

test('probes are hurried only for a moment after mysqld has stopped listening', async () => {
  const { mysqld, watch, silence, listeners } = await watching('master');
  mysqld.probed = 0;
  for (const listener of listeners) listener();
  await silence(500);
  expect(mysqld.probed).toBeGreaterThanOrEqual(20);
  mysqld.probed = 0;
  await silence(2000);
  expect(mysqld.probed).toBe(5);
  watch.end();
  expect(listeners.size).toBe(0);
});

test('a master that answers its probes is not pinged', async () => {
  const { mysqld } = await watching('master');
  expect(mysqld.pinged).toBe(0);
});

test('a master too busy for its probes is not silent while it answers pings, for a bounded time', async () => {
  const { mysqld, silence } = await watching('master');
  mysqld.probes = false;
  expect(await silence(BUSY_MS_MAX)).toBeLessThan(HEALTH_AGE_MS_MAX);
  expect(await silence(4000)).toBeGreaterThan(3000);
});

test.each([
  [1, 0],
  [2, 4000],
])('commits that %i probes saw waiting count as stuck for %i ms when no further probe returns', async (probes, ms) => {
  const { mysqld, watch, silence } = await watching('master');
  for (let i = 0; i < probes; i += 1) {
    const { answeredAt, semiSync } = mysqld.answer;
    mysqld.answer = probe({ answeredAt: monoMs(answeredAt + 1), semiSync: { ...semiSync, waiting: 1 } });
    await watch.probeNow();
  }
  mysqld.probes = false;
  watch.stuckMs(0);
  await silence(4000);
  expect(watch.stuckMs(0)).toBe(ms);
});

test('a master that answers nothing is silent from its last answer on', async () => {
  const { mysqld, silence } = await watching('master');
  Object.assign(mysqld, { probes: false, pings: false });
  expect(await silence(3000)).toBeGreaterThanOrEqual(3000);
});

test('pings do not make a probe younger, so no replica campaigns on an old probe', async () => {
  const { mysqld, watch, silence } = await watching('replica');
  mysqld.probes = false;
  expect(await silence(2000)).toBeLessThan(HEALTH_AGE_MS_MAX);
  expect(watch.facts(null, 0)).toMatchObject({ probeAgeMs: expect.toSatisfy((ms) => ms >= 2000) });
});

test('a writable mysqld is not judged by its prepared XA transactions', async () => {
  const { mysqld, watch, silence } = await watching('master');
  const { gtidExecuted } = mysqld.answer;
  const gtid = `${gtidExecuted.split(':')[0]}:1`;
  const log = { prepared: [{ xid: 'x', gtid }], last: gtid, complete: true };
  const judged = async (superReadOnly: boolean) => {
    mysqld.answer = probe({ superReadOnly });
    await silence(500);
    return watch.facts(gtidExecuted, Number.POSITIVE_INFINITY, log);
  };
  expect(await judged(false)).toMatchObject({ xa: { difference: null } });
  expect(await judged(true)).toMatchObject({ xa: { difference: { kind: 'gone' } } });
});

test('the time in which a replica had nothing to execute does not count as a stall', async () => {
  const { mysqld, watch, silence } = await watching('replica');
  const { gtidExecuted } = mysqld.answer;
  await silence(20_000);
  watch.facts(gtidExecuted, 0);
  await silence(500);
  expect(watch.facts(`${gtidExecuted.split(':')[0]}:1-1000`, 0)).toMatchObject({ relation: 'behind', stalledMs: 500 });
});
