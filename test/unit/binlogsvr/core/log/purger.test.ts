// Tests one purger on a short log. purge.test.ts has the purgers of a whole cluster.

import { describe, expect, test, vi } from 'vitest';
import { instanceId, nodeId } from '../../../../../base/brands.ts';
import { PhxError } from '../../../../../base/errors.ts';
import { silentLogger } from '../../../../../base/ports.ts';
import { Prng } from '../../../../../base/prng.ts';
import { AppliedLog } from '../../../../../binlogsvr/core/log/applied-log.ts';
import { HOLD_EXPIRY_MS, Purger, type PurgerPort } from '../../../../../binlogsvr/core/log/purger.ts';
import type { Needs } from '../../../../../binlogsvr/core/peers/peer-transport.ts';
import type { Member } from '../../../../../binlogsvr/core/state/values.ts';
import { DEFAULT_PACE } from '../../../../../binlogsvr/core/upkeep-pace.ts';
import { HandClock } from '../../../../support/fakes/hand-clock.ts';
import { baseAt, CUTS, END, ENTRIES, stateAt, storedLog } from './stored-log.ts';

const KEEP_ALL = { keepMs: 1e9, keepBytes: 1e9, capBytes: 1e9 };
const PACE = { ...DEFAULT_PACE, purgeMargin: 0 };
const bytesAfter = (index: number): number => ENTRIES.slice(index).reduce((sum, { value }) => sum + value.length, 0);
const member = (node: number, kind?: Member['kind']): Member => ({
  node: nodeId(node),
  storeId: `s${node}`,
  ...(kind && { kind }),
});

/** Unless the test says otherwise, the cluster has no members, and the whole log is old enough to go. */
async function node(more: Partial<PurgerPort> = {}, members: readonly Member[] = []) {
  const { store, disk } = await storedLog();
  const clock = new HandClock();
  const applied = new AppliedLog(store, END, async () => {});
  const failed = vi.fn();
  const sent: Needs[] = [];
  const purger = new Purger({
    self: nodeId(1),
    incarnation: 7,
    clock,
    log: silentLogger,
    store,
    policy: { ...KEEP_ALL, keepMs: 0 },
    pace: PACE,
    state: () => ({ ...stateAt(END), members }),
    savedIndex: () => END,
    peersUp: () => [nodeId(2)],
    send: (_, needs) => sent.push(needs),
    formatDescriptionOf: (file) => applied.formatDescriptionOf(file, END),
    failed,
    ...more,
  });
  const purge = async (): Promise<number> => {
    await purger.purgeNow();
    return purger.firstRetained - 1;
  };
  const tick = async (ms: number): Promise<void> => {
    await clock.pass(ms);
    purger.tick(clock.now());
    await clock.pass(0);
  };
  return { store, disk, clock, purger, failed, sent, purge, tick };
}

describe.each(CUTS)('the log is cut after instance %i, and a snapshot of that place remains,', (cut) => {
  test('once that is old enough', async () => {
    const { store, clock, purge } = await node({ policy: { ...KEEP_ALL, keepMs: 60_000 } });
    clock.wallMs = cut * 1000 + 59_999;
    expect(await purge()).toBe(cut - 5);
    clock.wallMs += 1;
    await purge();
    expect(store.base).toEqual(baseAt(cut));
  });

  test.each(['keepBytes', 'capBytes'])('once that leaves %s', async (limit) => {
    const purged = async (bytes: number) => (await node({ policy: { ...KEEP_ALL, [limit]: bytes } })).purge();
    expect([await purged(bytesAfter(cut) + 1), await purged(bytesAfter(cut))]).toEqual([cut - 5, cut]);
  });

  test('once the saved state is a margin beyond it', async () => {
    let saved = cut + 2;
    const { purge } = await node({ pace: { ...PACE, purgeMargin: 3 }, savedIndex: () => instanceId(saved) });
    expect(await purge()).toBe(cut - 5);
    saved += 1;
    expect(await purge()).toBe(cut);
  });

  test('once no hold needs it', async () => {
    const { purger, purge } = await node();
    const hold = purger.hold('a clone', instanceId(cut));
    purger.hold('another clone', instanceId(cut + 1));
    expect(await purge()).toBe(cut - 5);
    hold.release();
    expect(await purge()).toBe(cut);
    expect(() => purger.hold('too late', instanceId(cut))).toThrow(expect.objectContaining({ code: 'PURGED' }));
    expect(purger.hold('in time', instanceId(cut + 1))).toHaveProperty('renew');
  });
});

test('a sample of unknown age does not count as old', async () => {
  const { disk, purge } = await node();
  for (const [instance, { json }] of disk.samples) if (instance > 11) disk.samples.set(instance, { instance, json });
  expect(await purge()).toBe(10);
});

test('a hold lasts for an hour after its last renewal', async () => {
  const { clock, purger, purge } = await node();
  purger.hold('a clone', instanceId(11));
  const renewed = purger.hold('another clone', instanceId(21));
  await clock.pass(HOLD_EXPIRY_MS - 1);
  renewed.renew();
  expect(await purge()).toBe(10);
  await clock.pass(HOLD_EXPIRY_MS - 1);
  expect(await purge()).toBe(20);
  await clock.pass(1);
  expect(await purge()).toBe(END);
});

test('a small disk lowers the cap and hastens the decisions, and a large one does not raise the cap', async () => {
  let free = 1e12;
  const { purger, tick } = await node({ policy: KEEP_ALL, freeBytes: async () => free });
  await tick(PACE.needsMs);
  expect([purger.capBytes, purger.firstRetained]).toEqual([KEEP_ALL.capBytes, 1]);
  free = bytesAfter(0) * 2;
  await tick(PACE.purgeMs);
  expect([purger.capBytes, purger.firstRetained]).toEqual([Math.floor(bytesAfter(0) * 1.5), 1]);
  free = 0;
  await tick(PACE.needsMs);
  expect(purger.firstRetained).toBeGreaterThan(15);
});

test('a member whose position is where the log begins is not left behind, and goes on holding it', async () => {
  const { purger, purge } = await node(
    {},
    [2, 3, 4].map((id) => member(id)),
  );
  for (const [id, executed] of [
    [2, 30],
    [3, 10],
    [4, 30],
  ] as const)
    purger.heard(nodeId(id), { kind: 'needs', executed: instanceId(executed), incarnation: 1, serial: 1 });
  expect([await purge(), await purge(), purger.status().leftBehind]).toEqual([10, 10, []]);
});

describe('with these members', () => {
  /** Node 1 decides, and only node 2 is connected. A member that is left out has not reported. */
  type Executed = Readonly<Record<number, number | null | 'is cloned'>>;
  const voters = [member(1), member(2), member(3)];
  const learners = [member(1), member(2, 'learner'), member(3, 'learner')];

  test.each<[string, readonly Member[], Executed, belowCap: number, atCap: number]>([
    ['the slowest voter', voters, { 1: 30, 2: 20, 3: 10 }, 10, 20],
    ['this node', voters, { 1: 10, 2: 20, 3: 30 }, 10, 20],
    ['a voter that has not reported', voters, { 1: 30, 2: 20 }, 0, 20],
    ['this node before it knows its position', voters, { 2: 30, 3: 20 }, 0, 20],
    ['voters that have not reported', voters, { 1: 30 }, 0, 0],
    ['no voter without a MySQL', voters, { 1: 30, 2: 20, 3: null }, 20, 20],
    ['no witness', [member(1), member(2), member(3, 'witness')], { 1: 30, 2: 20 }, 20, 20],
    ['a learner only while it is connected', learners, { 1: 30, 2: 20, 3: 10 }, 20, 30],
    ['this node as a learner', [member(1, 'learner'), member(2)], { 1: 10, 2: 30 }, 10, 30],
    ['the clone of this node', voters, { 1: 'is cloned', 2: 30, 3: 10 }, 10, 10],
    ['the clone of a peer', voters, { 1: 30, 2: 'is cloned', 3: 10 }, 10, 10],
  ])('the purge waits for %s', async (_, members, executed, belowCap, atCap) => {
    const purged = async (capBytes: number): Promise<number> => {
      const { purger, clock, purge } = await node({ policy: { ...KEEP_ALL, keepMs: 0, capBytes } }, members);
      for (const [id, said] of Object.entries(executed)) {
        const lacksData = said === 'is cloned';
        const index = said === null ? null : instanceId(lacksData ? END : said);
        const needs = { kind: 'needs', executed: index, incarnation: 1, serial: 1 } as const;
        if (id === '1') Object.assign(purger, { lacksData }).executed(index);
        else purger.heard(nodeId(Number(id)), lacksData ? { ...needs, lacksData } : needs);
      }
      await clock.pass(PACE.durableMs);
      return purge();
    };
    expect([await purged(1e9), await purged(1)]).toEqual([belowCap, atCap]);
  });
});

describe("a node's report", () => {
  test('has a rising number, and says whether its MySQL lacks the data', async () => {
    const { purger, sent, tick } = await node({ policy: KEEP_ALL });
    purger.executed(instanceId(20));
    await tick(PACE.durableMs);
    purger.lacksData = true;
    await tick(PACE.needsMs);
    const report = { kind: 'needs', executed: 20, incarnation: 7 };
    expect(sent).toEqual([
      { ...report, serial: 1 },
      { ...report, serial: 2, lacksData: true },
    ]);
  });

  test('names only what MySQL has had for long enough to be durable, however its position moves', async () => {
    const { purger, clock, sent } = await node({ pace: { ...PACE, purgeMs: Infinity } });
    const random = new Prng(1);
    const noted: { at: number; index: number | null }[] = [];
    const wrong: number[] = [];
    let [position, steady] = [0, 0];
    for (let step = 0; step < 5000; step += 1) {
      position = Math.max(0, position + (random.chance(1, 25) ? -random.below(30) : random.below(3)));
      const index = random.chance(1, 60) ? null : instanceId(position);
      purger.executed(index);
      noted.push({ at: clock.mono, index });
      clock.mono += random.pick([1000, 1000, 2000]);
      purger.tick(clock.now());
      const told = sent.pop()?.executed;
      const since = noted.findLastIndex(({ at }) => at <= clock.mono - PACE.durableMs);
      const recent = since < 0 ? [] : noted.slice(since).map((note) => note.index ?? -1);
      const least = since < 0 ? -1 : Math.min(...recent);
      const hasOnlyRisen = least >= 0 && recent.every((each, i) => each >= (recent[i - 1] ?? 0));
      if (hasOnlyRisen) steady += 1;
      const isRight = told === undefined ? !hasOnlyRisen : told === null || told <= least;
      if (!isRight || (told === null) !== (index === null) || (hasOnlyRisen && told !== least)) wrong.push(step);
    }
    expect(wrong).toEqual([]);
    expect(steady).toBeGreaterThan(1000);
  });
});

describe('the store', () => {
  test.each([
    [new PhxError('STORE_IO', 'the disk is gone'), true],
    [new PhxError('STORE_CORRUPT', 'a sample is damaged'), false],
  ])('that fails a purge with %s stops the node: %s', async (error, stops) => {
    const { store, failed, purge } = await node();
    vi.spyOn(store, 'purge').mockRejectedValueOnce(error);
    expect(await purge()).toBe(0);
    expect(failed.mock.calls).toEqual(stops ? [[error]] : []);
    expect(await purge()).toBe(END);
  });

  test('frees its space after the start and after each purge, until none is left', async () => {
    const { store, disk, tick } = await node();
    const reclaim = vi.spyOn(store, 'reclaim').mockResolvedValueOnce(true);
    for (let i = 0; i < 4; i += 1) await tick(200);
    expect(reclaim).toHaveBeenCalledTimes(2);
    await tick(PACE.purgeMs);
    await tick(200);
    expect(disk.reclaimed).toBe(END);
  });

  test('gets one job at a time, and the purger closes only after it', async () => {
    const { store, purger, tick } = await node();
    const slice = Promise.withResolvers<boolean>();
    vi.spyOn(store, 'reclaim').mockReturnValueOnce(slice.promise);
    await tick(200);
    const ended = vi.fn();
    const waiting = [purger.purgeNow(), purger.close()].map((each) => each.then(ended));
    await tick(PACE.purgeMs);
    expect([store.base, ended.mock.calls]).toEqual([null, []]);
    slice.resolve(false);
    await Promise.all(waiting);
    expect(store.base).toEqual(baseAt(END));
  });
});
