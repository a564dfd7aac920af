/** Named holds and consumers, on three replicated logs with a virtual clock. */
import { describe, expect, onTestFinished, test, vi } from 'vitest';
import { instanceId, nodeId } from '../../../../../base/brands.ts';
import { PhxError } from '../../../../../base/errors.ts';
import { silentLogger } from '../../../../../base/ports.ts';
import { switchOff } from '../../../../../base/rules.ts';
import { AppliedLog } from '../../../../../binlogsvr/core/log/applied-log.ts';
import { Consumers, RESUME_MS } from '../../../../../binlogsvr/core/log/consumers.ts';
import { HoldKeeper, NAMED_HOLDS_MAX } from '../../../../../binlogsvr/core/log/hold-keeper.ts';
import { LOG_VERSION } from '../../../../../binlogsvr/core/state/log-version.ts';
import { apply, initialState, stateFromJson, stateToJson } from '../../../../../binlogsvr/core/state/state-machine.ts';
import type { ReplicatedState } from '../../../../../binlogsvr/core/state/state-types.ts';
import { decodeValue, encodeValue } from '../../../../../binlogsvr/core/state/value-codec.ts';
import type { LogValue } from '../../../../../binlogsvr/core/state/values.ts';
import { DEFAULT_PACE } from '../../../../../binlogsvr/core/upkeep-pace.ts';
import type { MemberOutcome } from '../../../../../proto/binlogsvr-types.ts';
import { HandClock } from '../../../../support/fakes/hand-clock.ts';
import { World } from '../../log-world.ts';
import { END, stateAt, storedLog } from './stored-log.ts';

/** The log is purged in steps of 256 appends, and its cap is reached after about 1,000. */
const APPEND_BYTES = 1000;
const POLICY = { keepMs: 3_600_000, keepBytes: 50_000, capBytes: 1_100_000 };

async function start(): Promise<World> {
  const world = new World(3, 1);
  world.purge = POLICY;
  for (const node of world.nodes) await world.boot(node);
  await world.until('all vote', () => world.nodes.every((node) => world.at(node).mayVote));
  await world.elect(1);
  await world.until('the newest log version', () => world.at(1).state.logVersion === LOG_VERSION);
  return world;
}

async function append(world: World, count: number, master = 1): Promise<void> {
  const { epoch, appendSeq } = world.at(master).state;
  const appends = Array.from({ length: count }, (_, i) =>
    world.at(master).propose(world.appendOf(epoch, appendSeq + i, APPEND_BYTES), 'data', 20_000),
  );
  await world.done(Promise.all(appends));
}

/** Lets time pass while every MySQL keeps up with its log. By default that is long enough for a purge. */
async function pass(world: World, ms = 25_000): Promise<void> {
  for (let passed = 0; passed < ms; passed += 1000) {
    for (const log of world.replicas.values()) log.retention.purger.executed(log.state.appliedIndex);
    await world.run(1000, 500);
  }
}

const change = (world: World, node: number, name: string, gtidSet: string, release = false): Promise<MemberOutcome> =>
  world.done(world.at(node).retention.holds.change({ name, gtidSet, release }, 5000));

async function holdAtEnd(world: World, name: string): Promise<ReplicatedState> {
  const { state } = world.at(1);
  expect(await change(world, 1, name, state.gtidSet.toString())).toMatchObject({ accepted: true });
  return state;
}

/** Whether each running node can still serve a reader that has reached this state. */
const serve = (world: World, { gtidSet }: ReplicatedState): boolean[] =>
  [...world.replicas.values()].map((log) => log.purged.isSubsetOf(gtidSet));

/** Attaches a consumer that stays where it is until `position` is changed. */
function attach(world: World, node: number, position: ReplicatedState): Disposable & { position: ReplicatedState } {
  const consumer = { position };
  const attached = world.at(node).retention.consumers.attach({
    user: 'tool',
    address: '10.0.0.9',
    serverId: 7,
    position: () => consumer.position,
    close: () => attached[Symbol.dispose](),
  });
  return Object.assign(consumer, attached);
}

describe('a named hold', () => {
  test('keeps the log on every node, through a restart and a failover, until it is released', async () => {
    const world = await start();
    await append(world, 10);
    const reached = await holdAtEnd(world, 'archive');
    await append(world, 400);
    await world.shutDown(2);
    await world.boot(2);
    world.kill(1);
    await world.run(4000, 100);
    await world.done(world.lease(2).fence(world.at(2).state.epoch, false, 5000));
    await world.elect(2);
    await world.boot(1);
    await append(world, 300, 2);
    await pass(world);
    expect(serve(world, reached)).toEqual([true, true, true]);
    expect(world.at(3).retention.holds.status()).toEqual([
      { name: 'archive', behindBytes: expect.toSatisfy((bytes) => bytes >= 700 * APPEND_BYTES), cutOff: false },
    ]);
    expect(await change(world, 3, 'archive', '', true)).toMatchObject({ accepted: false, code: 'NOT_LEADER', ask: 2 });
    expect(await change(world, 2, 'archive', '', true)).toMatchObject({ accepted: true });
    await pass(world);
    expect(serve(world, reached)).toEqual([false, false, false]);
  });

  test('keeps nothing without purge-keeps-named-holds', async () => {
    onTestFinished(switchOff('purge-keeps-named-holds'));
    const world = await start();
    const reached = await holdAtEnd(world, 'archive');
    await append(world, 500);
    await pass(world);
    expect(serve(world, reached)).toEqual([false, false, false]);
  });

  test('is cut off at the cap, then keeps nothing, and counts again once it is moved', async () => {
    const world = await start();
    await holdAtEnd(world, 'archive');
    await append(world, 700);
    await append(world, 800);
    await pass(world, 35_000);
    const { holds, purger } = world.at(2).retention;
    expect(holds.status()).toMatchObject([{ cutOff: true }]);
    expect(purger.status().bytes).toBeLessThan(POLICY.capBytes / 2);
    const reached = await holdAtEnd(world, 'archive');
    await append(world, 500);
    await pass(world);
    expect(holds.status()).toMatchObject([{ cutOff: false }]);
    expect(serve(world, reached)).toEqual([true, true, true]);
  });

  test('does not apply to a witness', async () => {
    const world = await start();
    await world.join(4);
    await world.until('a learner', () => world.at(1).state.members.length === 4);
    await world.done(world.at(1).membership.add(nodeId(4), 'witness', 'neutral', 5000));
    const reached = await holdAtEnd(world, 'archive');
    await append(world, 400);
    await pass(world);
    expect(serve(world, reached)).toEqual([true, true, true, false]);
    expect(world.at(4).retention.holds.status()).toEqual([]);
  });

  test('is refused with a bad name, with a bad GTID set, and beyond the limit', async () => {
    const world = await start();
    expect(await change(world, 1, 'a b', '')).toMatchObject({ code: 'MEMBER_REFUSED' });
    await expect(change(world, 1, 'a', 'nonsense')).rejects.toMatchObject({ code: 'GTID_INVALID' });
    const names = Array.from({ length: NAMED_HOLDS_MAX + 1 }, (_, i) => `reader-${i}`);
    const { holds } = world.at(1).retention;
    const outcomes = await world.done(
      Promise.all(names.map((name) => holds.change({ name, gtidSet: '', release: false }, 5000))),
    );
    expect(outcomes.map(({ code }) => code)).toEqual([...Array(NAMED_HOLDS_MAX).fill(''), 'MEMBER_REFUSED']);
  });

  test('has a stored form that does not change, and a duplicate of its value changes nothing', () => {
    const bytes = Buffer.from('c2012409000000000000000012190a056364633a61110000000000001440190000000000002240', 'hex');
    const list = [{ name: 'cdc:a', from: instanceId(5), next: instanceId(9) }];
    const value = { kind: 'setHolds', version: 0, list } as const;
    expect(decodeValue(bytes)).toEqual(value);
    expect(decodeValue(encodeValue(value))).toEqual(value);
    const { state } = apply(initialState(), instanceId(1), value);
    expect(stateToJson(state)).toContain('"holds":{"version":1,"list":[{"name":"cdc:a","from":5,"next":9}]}');
    expect(stateFromJson(stateToJson(state)).holds).toEqual(state.holds);
    expect(apply(state, instanceId(2), { ...value, list: [] }).state.holds).toEqual(state.holds);
  });
});

describe('a consumer', () => {
  test("moves its hold from a replica's node, but not past where it may resume", async () => {
    const world = await start();
    const started = await holdAtEnd(world, 'cdc:tool');
    const consumer = attach(world, 3, started);
    await append(world, 600);
    const recent = world.at(1).state;
    await append(world, 20);
    consumer.position = world.at(1).state;
    await pass(world, 35_000);
    expect(world.at(2).retention.holds.status()[0]?.behindBytes).toBeLessThan(APPEND_BYTES);
    expect(serve(world, started), 'it may not have saved its position yet').toEqual([true, true, true]);
    await append(world, 300);
    await pass(world, RESUME_MS);
    expect(serve(world, started)).toEqual([false, false, false]);
    const [hold] = world.at(2).state.holds.list;
    expect(hold?.next).toBe(consumer.position.appliedIndex + 1);
    expect(hold?.from, 'the last transactions may still be in its buffers').toBeLessThan(recent.appliedIndex);
  });

  test('that connects only briefly moves its hold, and the earliest of several counts', async () => {
    const world = await start();
    await holdAtEnd(world, 'cdc:tool');
    await pass(world, 12_000);
    await append(world, 10);
    const earlier = world.at(1).state;
    await append(world, 10);
    attach(world, 2, earlier)[Symbol.dispose]();
    attach(world, 1, world.at(1).state)[Symbol.dispose]();
    await pass(world, 45_000);
    expect(world.at(3).state.holds.list).toMatchObject([{ next: earlier.appliedIndex + 1 }]);
  });

  test('is shown with its position and its lag until it is disconnected', async () => {
    const world = await start();
    await append(world, 5);
    const { consumers } = world.at(2).retention;
    const consumer = attach(world, 2, world.at(1).state);
    await pass(world, 3000);
    const gtidSet = consumer.position.gtidSet.toString();
    expect(consumers.status()).toMatchObject([{ user: 'tool', gtidSet, lagTransactions: 0, lagBytes: 0, lagMs: 0 }]);
    await append(world, 7);
    await pass(world, 8000);
    const [lagging] = consumers.status();
    expect(lagging).toMatchObject({ gtidSet, lagTransactions: 7 });
    expect(lagging?.lagBytes).toBeGreaterThanOrEqual(7 * APPEND_BYTES);
    expect(lagging?.lagMs).toSatisfy((ms) => ms >= 6000 && ms <= 8000);
    expect([consumers.disconnect('other'), consumers.disconnect('tool')]).toEqual([0, 1]);
    expect(consumers.status()).toEqual([]);
    expect(consumers.needsOf('tool')).toEqual([]);
  });
});

describe('the keeper of the master', () => {
  const hold = (name: string, from: number, next = from) => ({ name, from: instanceId(from), next: instanceId(next) });

  /** The log is purged up to 10. Each instance counts as 16 MiB, so a consumer's buffers hold up to four of them. */
  async function keeper(capBytes = 2 ** 40) {
    const { store } = await storedLog(10);
    vi.spyOn(store, 'bytesFrom').mockImplementation(async (from) => (END + 1 - from) * 2 ** 24);
    const clock = new HandClock();
    const log = { state: { ...stateAt(END), logVersion: LOG_VERSION }, leads: true };
    const propose = vi.fn(async (value: LogValue) => {
      const { state, applied } = apply(log.state, instanceId(log.state.appliedIndex + 1), value);
      log.state = state;
      return applied;
    });
    const port = { clock, store, state: () => log.state };
    const consumers = new Consumers(port);
    const holds = new HoldKeeper({
      ...port,
      self: nodeId(1),
      log: silentLogger,
      pace: DEFAULT_PACE,
      consumers,
      applied: () => new AppliedLog(store, END, async () => {}),
      purger: { capBytes, namedHolds: [] },
      leading: () => log.leads,
      propose,
    });
    const set = (name: string, executed: number, release = false) =>
      holds.change({ name, gtidSet: stateAt(executed).gtidSet.toString(), release }, 1000);
    const move = async (...reports: readonly ReturnType<typeof hold>[]) => {
      await clock.pass(DEFAULT_PACE.purgeMs);
      for (const [i, report] of reports.entries()) holds.heard(nodeId(i + 2), [report]);
      holds.tick(clock.now());
      await holds.close();
      return log.state.holds.list;
    };
    return { store, log, propose, consumers, holds, set, move };
  }

  test('starts a hold at the last sample that its reader has, and changes no other hold', async () => {
    const { log, set } = await keeper();
    await Promise.all([set('c', 24), set('a', 5), set('b', 30), set('d', 30), set('b', 15), set('d', 30, true)]);
    expect(log.state.holds.list).toEqual([hold('a', 11), hold('b', 16), hold('c', 21)]);
  });

  test.each([
    [2 ** 40, 30, 27],
    [2 ** 29, 30, 29],
    [2 ** 40, 10, 11],
  ])("with a cap of %i extends a consumer's hold after %i back to %i", async (capBytes, executed, from) => {
    const { log, set } = await keeper(capBytes);
    await set('cdc:tool', executed);
    expect(log.state.holds.list).toEqual([hold('cdc:tool', from, executed + 1)]);
  });

  test('moves a hold to the earliest of the recent reports about it, and leaves the others', async () => {
    const { set, move } = await keeper();
    for (const name of ['archive', 'cdc:a', 'cdc:b']) await set(name, 15);
    const [archive, b] = [hold('archive', 16), hold('cdc:b', 12, 16)];
    expect(await move(hold('cdc:a', 20, 35), hold('cdc:a', 25, 30))).toEqual([archive, hold('cdc:a', 20, 30), b]);
    expect(await move(hold('cdc:a', 33, 35))).toEqual([archive, hold('cdc:a', 31, 35), b]);
    expect(await move(hold('cdc:a', 3, 5))).toEqual([archive, hold('cdc:a', 3, 5), b]);
  });

  test('reports for each hold what the consumers of its own account need', async () => {
    const { consumers, holds, set } = await keeper();
    for (const name of ['a', 'cdc:a', 'cdc:b']) await set(name, 15);
    for (const [user, index] of [
      ['a', 30],
      ['a', 20],
      ['c', 12],
    ] as const)
      consumers.attach({ user, address: '', serverId: 7, position: () => stateAt(index), close: () => {} });
    expect(holds.report()).toEqual([hold('cdc:a', 21)]);
  });

  test('refuses a name that is too long, and still moves a hold when there is no room for another', async () => {
    const { set } = await keeper();
    for (const name of ['', 'a'.repeat(65), 'a\n']) expect(await set(name, 15)).toMatchObject({ accepted: false });
    for (let i = 0; i < NAMED_HOLDS_MAX; i += 1) await set(`reader-${i}`, 15);
    expect([await set('reader-0', 20), await set('new', 20)]).toMatchObject([{ accepted: true }, { accepted: false }]);
  });

  test('never says that a hold is kept unless the log has it, nor that it is not if that is unknown', async () => {
    const { store, log, propose, set } = await keeper();
    const outcome = () =>
      set('a', 15).then(
        ({ accepted, code }) => `${accepted} ${code}`,
        ({ code }) => `throws ${code}`,
      );
    for (const code of ['BUSY', 'NOT_LEADER', 'TIMEOUT', 'UNAVAILABLE'] as const) {
      propose.mockRejectedValueOnce(new PhxError(code, 'not applied'));
      expect(await outcome()).toBe(`${code === 'BUSY' || code === 'NOT_LEADER' ? false : 'throws'} ${code}`);
    }
    propose.mockResolvedValueOnce({ accepted: false, code: 'WRONG_EPOCH', reason: '' } as never);
    expect(await outcome()).toBe('false WRONG_EPOCH');
    vi.spyOn(store, 'sampleAtOrBelow').mockRejectedValueOnce(new PhxError('STORE_IO', 'the disk is gone'));
    expect(await outcome()).toBe('throws STORE_IO');
    expect(log.state.holds.list).toEqual([]);
    expect([await outcome(), await outcome(), log.state.holds.version]).toEqual(['true ', 'true ', 1]);
    // A node that does not lead may not have seen the hold's release.
    log.leads = false;
    expect(await outcome()).toBe('false NOT_LEADER');
  });
});
