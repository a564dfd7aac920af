import { describe, expect, onTestFinished, test, vi } from 'vitest';
import { tasksOf } from '../../../../../base/background.ts';
import { type InstanceId, instanceId, nodeId } from '../../../../../base/brands.ts';
import { silentLogger } from '../../../../../base/ports.ts';
import { switchOff } from '../../../../../base/rules.ts';
import { TailComparison } from '../../../../../binlogsvr/api/tail-compare.ts';
import { CloneHold } from '../../../../../binlogsvr/core/log/clone-hold.ts';
import type { PurgePolicy } from '../../../../../binlogsvr/core/log/purge-policy.ts';
import { SnapshotSender } from '../../../../../binlogsvr/core/log/snapshot-sender.ts';
import type { PeerMessage } from '../../../../../binlogsvr/core/peers/peer-transport.ts';
import { stateToJson } from '../../../../../binlogsvr/core/state/state-machine.ts';
import type { AppendItem } from '../../../../../binlogsvr/core/state/values.ts';
import { DumpStream } from '../../../../../binlogsvr/dump/dump-stream.ts';
import type { XaStep } from '../../../../../mysql/binlog/xa.ts';
import { GtidSet } from '../../../../../mysql/gtid/gtid-set.ts';
import { HandClock } from '../../../../support/fakes/hand-clock.ts';
import { MemoryDisk, MemoryLogStore } from '../../../../support/fakes/memory-store.ts';
import { crcOf, UUID, World } from '../../log-world.ts';

/** These limits are small enough for a few hundred appends to fill the log. */
const SMALL: PurgePolicy = { keepMs: 3_600_000, keepBytes: 60_000, capBytes: 1_000_000 };

async function start(purge: PurgePolicy = SMALL): Promise<World> {
  const world = new World(3, 1);
  world.purge = purge;
  for (const node of world.nodes) await world.boot(node);
  await world.until('all vote', () => world.nodes.every((node) => world.at(node).mayVote));
  await world.elect(1);
  return world;
}

async function append(world: World, count: number, bytes = 300): Promise<void> {
  for (let done = 0; done < count; done += 500) {
    const { epoch, appendSeq } = world.at(1).state;
    const some = Array.from({ length: Math.min(500, count - done) }, (_, i) =>
      world.at(1).propose(world.appendOf(epoch, appendSeq + i, bytes), 'data', 20_000),
    );
    await world.done(Promise.all(some));
  }
}

/**
 * Makes every running node's MySQL execute its applied log, up to the limit in `behind`, and lets enough time pass for
 * that to count as durable.
 */
async function execute(world: World, behind: Readonly<Record<number, number>> = {}, ms = 25_000): Promise<void> {
  for (let passed = 0; passed < ms; passed += 1000) {
    for (const [node, replicatedLog] of world.replicas) {
      const { appliedIndex } = replicatedLog.state;
      replicatedLog.retention.purger.executed(instanceId(Math.min(appliedIndex, behind[node] ?? appliedIndex)));
    }
    await world.run(1000, 50);
  }
}

const begins = (world: World, node: number): number => world.at(node).retention.purger.status().firstRetained;

async function readAll(world: World, node: number): Promise<readonly { instance: InstanceId }[]> {
  const replicatedLog = world.at(node);
  const out: { instance: InstanceId }[] = [];
  for (let from = begins(world, node); from <= replicatedLog.state.appliedIndex;) {
    const entries = await replicatedLog.readLog(instanceId(from), 1e5);
    out.push(...entries);
    from += entries.length;
  }
  return out;
}

describe('purge', () => {
  test('waits while most nodes are being cloned, whatever they have reported before', async () => {
    const world = await start({ ...SMALL, capBytes: 100_000 });
    const cloning = (isSo: boolean) => {
      for (const node of [2, 3]) world.at(node).retention.purger.lacksData = isSo;
    };
    cloning(true);
    await append(world, 1500);
    await execute(world);
    expect(world.nodes.map((node) => begins(world, node))).toEqual([1, 1, 1]);
    cloning(false);
    await execute(world);
    expect(begins(world, 1)).toBeGreaterThan(1);
  });

  test("goes by a node's newest report, in whichever order they arrive", async () => {
    const { purger } = (await start()).at(1).retention;
    const heard = (incarnation: number, serial: number, executed: number) => {
      purger.heard(nodeId(2), { kind: 'needs', incarnation, serial, executed: instanceId(executed) });
      return purger.status().needs.find(({ node }) => node === 2)?.executed;
    };
    expect([heard(7, 5, 50), heard(7, 4, 60), heard(7, 6, 40), heard(8, 1, 30)]).toEqual([50, 50, 40, 30]);
  });

  test('removes the log beyond its size limit on every node, once all have executed it', async () => {
    const world = await start();
    await append(world, 2000);
    await execute(world);
    for (const node of [1, 2, 3]) {
      expect(begins(world, node)).toBeGreaterThan(1000);
      const { bytes, heldBy, leftBehind, needs } = world.at(node).retention.purger.status();
      expect({ heldBy, leftBehind }).toEqual({ heldBy: '', leftBehind: [] });
      expect(bytes).toBeLessThan(400_000);
      expect(needs.map((need) => need.node)).toEqual([1, 2, 3]);
    }
    await world.shutDown(2);
    await world.boot(2); // The restart empties the cache.
    await expect(world.done(world.at(2).readLog(instanceId(5), 100))).rejects.toMatchObject({ code: 'PURGED' });
    await append(world, 10);
    await world.until('all', () => world.allApplied(world.at(1).state.appliedIndex));
    expect(await readAll(world, 3)).toHaveLength(world.at(3).state.appliedIndex - begins(world, 3) + 1);
  });

  test('a binlog that goes back further than the log is held, and compared by content from where the log begins', async () => {
    const world = await start();
    await append(world, 2000);
    await execute(world);
    const { appendSeq } = world.at(1).state;
    const compare = (...local: readonly [number, number][]): Promise<boolean[]> => {
      const comparison = new TailComparison(world.at(1));
      return world.done(
        (async () => {
          const held: boolean[] = [];
          for (const [n, crc] of local) held.push(await comparison.next({ gtid: `${UUID}:${n}`, crc }));
          return held;
        })(),
      );
    };
    const right = crcOf(Buffer.alloc(300, appendSeq % 251));
    expect(await compare([1, 0], [appendSeq, right])).toEqual([true, true]);
    expect(await compare([1, 0], [appendSeq, 0])).toEqual([true, false]);
  });

  test('on demand keeps what the limits of size and age promise to a standby', async () => {
    const world = await start({ keepMs: 3_600_000, keepBytes: 1e9, capBytes: 2e9 });
    await append(world, 1000);
    await execute(world);
    await world.done(world.at(1).retention.purger.purgeNow());
    expect(begins(world, 1)).toBe(1);
  });

  test('removes the log beyond its age limit', async () => {
    const world = await start({ keepMs: 60_000, keepBytes: 1e9, capBytes: 2e9 });
    await append(world, 1000);
    await execute(world);
    expect(begins(world, 1)).toBe(1);
    await execute(world);
    await append(world, 600);
    await execute(world, {}, 45_000);
    expect(begins(world, 1)).toBeGreaterThan(500);
    expect(begins(world, 1)).toBeLessThan(1010);
  });

  test('keeps what a running replica still needs', async () => {
    const world = await start();
    await append(world, 2000);
    await execute(world, { 3: 700 });
    for (const node of [1, 2, 3]) {
      expect(begins(world, node)).toBeLessThanOrEqual(701);
      expect(begins(world, node)).toBeGreaterThan(400);
      expect(world.at(node).retention.purger.status().heldBy).toBe('node 3 at 700');
    }
    await execute(world);
    expect(begins(world, 1)).toBeGreaterThan(1000);
  });

  test("a node's reported position counts until it reports a newer one or restarts", async () => {
    const world = await start();
    const { purger } = world.at(1).retention;
    const hears = (executed: number, incarnation: number, serial: number): number | undefined => {
      purger.heard(nodeId(2), { kind: 'needs', executed: instanceId(executed), incarnation, serial });
      return purger.status().needs.find(({ node }) => node === 2)?.executed;
    };
    expect(hears(14, 7, 9)).toBe(14);
    expect(hears(7, 7, 8), 'overtaken').toBe(14);
    expect(hears(7, 7, 10), 'its MySQL went back').toBe(7);
    expect(hears(5, 8, 1), 'restarted').toBe(5);
    expect([hears(6, 0, 0), hears(9, 0, 0)], 'an older build').toEqual([6, 9]);
  });

  test('what was executed counts only once it has stayed for a while', async () => {
    const world = await start();
    await append(world, 2000);
    await execute(world, { 3: 700 });
    world.at(3).retention.purger.executed(instanceId(1900));
    await world.run(5000);
    expect(world.at(1).retention.purger.status().needs[2]).toEqual({ node: 3, executed: 700 });
    // A machine crash can move its MySQL's position back.
    world.at(3).retention.purger.executed(instanceId(500));
    await world.run(2000);
    expect(world.at(1).retention.purger.status().needs[2]).toEqual({ node: 3, executed: 500 });
  });

  test('a node that is being re-cloned keeps its log from the start of the clone, even beyond the cap', async () => {
    const world = await start({ ...SMALL, capBytes: 400_000 });
    await append(world, 500);
    await execute(world);
    const { appliedIndex: base } = world.at(3).state;
    const hold = new CloneHold(world.at(3).retention.purger, { clock: new HandClock(), log: silentLogger });
    const end = (): InstanceId => world.at(3).state.appliedIndex;
    hold.report('the GTIDs of its donor', base, end());
    await append(world, 2000);
    await execute(world, { 3: base });
    expect(begins(world, 3)).toBeLessThanOrEqual(base + 1);
    expect(world.at(3).retention.purger.status().heldBy).toContain('the clone of this node');
    expect(begins(world, 1)).toBeGreaterThan(base);
    // Another donor had less than the start of this log, so the log is kept from where it starts.
    hold.report('fewer GTIDs', instanceId(1), end());
    await execute(world, { 3: base });
    expect(begins(world, 3)).toBeLessThanOrEqual(base + 1);
    // The clone is complete, but has yet to execute what arrived in the meantime.
    hold.report('', base, end());
    await execute(world, { 3: base });
    expect(begins(world, 3)).toBeLessThanOrEqual(base + 1);
    hold.report('', end(), end());
    await execute(world);
    expect(begins(world, 3)).toBeGreaterThan(base);
  });

  test('a dead member holds no more than the disk has room for', async () => {
    const world = await start({ ...SMALL, capBytes: 1e9 });
    await append(world, 100);
    await execute(world);
    const held = world.at(3).state.appliedIndex;
    world.kill(3);
    await append(world, 2500);
    await execute(world);
    expect(begins(world, 1)).toBeLessThanOrEqual(held + 1);
    const { bytes } = world.at(1).retention.purger.status();
    world.freeBytes = 0;
    await execute(world);
    expect(begins(world, 1)).toBeGreaterThan(held);
    expect(world.at(1).retention.purger.status()).toMatchObject({ leftBehind: [3] });
    expect(world.at(1).retention.purger.status().capBytes).toBeLessThan(bytes);
  });

  test('a dead member holds the log up to the cap, then it is left behind', async () => {
    const world = await start({ ...SMALL, capBytes: 400_000 });
    await append(world, 500);
    await execute(world);
    const held = world.at(3).state.appliedIndex;
    world.kill(3);
    await append(world, 500);
    await execute(world);
    expect(begins(world, 1)).toBeLessThanOrEqual(held + 1);
    expect(world.at(1).retention.purger.status()).toMatchObject({ heldBy: `node 3 at ${held}`, leftBehind: [] });
    await append(world, 1500);
    await execute(world);
    expect(begins(world, 1)).toBeGreaterThan(held);
    expect(world.at(1).retention.purger.status().leftBehind).toEqual([3]);
    // The node will be re-cloned, so it no longer holds back the purge.
    expect(world.at(1).retention.purger.status().bytes).toBeLessThan(100_000);
  });

  test('leaves no replica behind that keeps up, although its durable position is purged', async () => {
    const world = await start({ ...SMALL, capBytes: 100_000 });
    let purgedPast = 0;
    for (let second = 0; second < 40; second += 1) {
      await append(world, 300);
      // Node 3 executes the same a little later, as a replica does.
      await execute(world, { 3: Math.max(0, world.at(3).state.appliedIndex - 600) }, 1000);
      for (const node of [1, 2, 3]) {
        const { needs, leftBehind } = world.at(node).retention.purger.status();
        purgedPast += needs.filter(({ executed }) => executed < begins(world, node) - 1).length;
        expect(leftBehind).toEqual([]);
      }
    }
    expect(purgedPast).toBeGreaterThan(0);
  });

  test.each(['before', 'after'])('names a member that was left behind %s the others restarted', async (when) => {
    const world = await start({ ...SMALL, capBytes: 400_000 });
    const leftBehind = () => [1, 2].map((node) => world.at(node).retention.purger.status().leftBehind);
    await append(world, 500);
    await execute(world);
    world.kill(3);
    await append(world, when === 'before' ? 2000 : 10);
    await execute(world);
    for (const node of [1, 2]) {
      await world.shutDown(node);
      await world.boot(node);
    }
    await execute(world);
    await world.done(world.at(1).lead(5000));
    expect(leftBehind()).toEqual(when === 'before' ? [[3], [3]] : [[], []]);
    await append(world, 2000);
    await execute(world);
    expect(leftBehind()).toEqual([[3], [3]]);
    await world.boot(3);
    await execute(world);
    expect(leftBehind()).toEqual([[], []]);
  });

  test('names a member that never returns after all have crashed, once the log is purged beyond it', async () => {
    const world = await start({ ...SMALL, capBytes: 400_000 });
    const leftBehind = () => [1, 2].map((node) => world.at(node).retention.purger.status().leftBehind);
    await append(world, 500);
    await execute(world);
    const last = world.at(3).state.appliedIndex;
    for (const node of world.nodes) world.kill(node);
    for (const node of [1, 2]) await world.boot(node);
    await execute(world);
    await world.done(world.at(1).lead(5000));
    await append(world, 500);
    await execute(world);
    expect(begins(world, 1)).toBeLessThanOrEqual(last + 1);
    expect(leftBehind()).toEqual([[], []]);
    await append(world, 2000);
    await execute(world);
    expect(leftBehind()).toEqual([[3], [3]]);
  });

  test('that keeps failing is named, until it succeeds', async () => {
    const world = await start();
    const failing = () => tasksOf(world.clocks.get(nodeId(1))!).failing;
    const purge = vi.spyOn(MemoryLogStore.prototype, 'purge').mockRejectedValue(new Error('a sample is damaged'));
    onTestFinished(() => purge.mockRestore());
    await append(world, 2000);
    await execute(world, {}, 100_000);
    expect(failing()).toEqual([{ task: 'log_purge', reason: 'a sample is damaged' }]);
    purge.mockRestore();
    await execute(world);
    expect(failing()).toEqual([]);
  });

  test('a hold keeps the log until it is released or expires', async () => {
    const world = await start();
    await append(world, 800);
    const hold = world.at(1).retention.purger.hold('clone of node 3', instanceId(300));
    await append(world, 1200);
    await execute(world);
    expect(begins(world, 1)).toBeLessThanOrEqual(300);
    expect(world.at(1).retention.purger.status().heldBy).toBe('clone of node 3');
    expect(begins(world, 2)).toBeGreaterThan(1000);
    hold.release();
    await execute(world);
    expect(begins(world, 1)).toBeGreaterThan(1000);
    expect(() => world.at(1).retention.purger.hold('late', instanceId(300))).toThrow('begins at');
  });

  /** Prepares an XA transaction at the start, appends far more than the cap, and lets every node execute it all. */
  async function prepared(): Promise<
    Readonly<{ world: World; from: number; step: (step: XaStep) => Promise<number> }>
  > {
    const world = await start({ ...SMALL, capBytes: 400_000 });
    const step = async (xa: XaStep): Promise<number> => {
      const { epoch, appendSeq, file } = world.at(1).state;
      const value = world.appendOf(epoch, appendSeq);
      const [item] = value.items;
      if (item?.kind !== 'part') throw new Error('no transaction');
      const begin: AppendItem = {
        kind: 'file',
        name: 'binlog.000001',
        formatDescription: new Uint8Array(1),
        tellsXa: true,
      };
      const items = [...(file === null ? [begin] : []), { ...item, xa }];
      const { instance } = await world.done(world.at(1).propose({ ...value, items }, 'data', 5000));
      return instance;
    };
    await step({ kind: 'commit', xid: 'an older one' });
    await append(world, 300);
    const from = await step({ kind: 'prepare', xid: "X'61',X'',1" });
    await append(world, 2500);
    await execute(world);
    return { world, from, step };
  }

  test('keeps unresolved XA transactions, even beyond the cap', async () => {
    const { world, from, step } = await prepared();
    for (const node of [1, 2, 3]) {
      expect(begins(world, node)).toBeLessThanOrEqual(from);
      expect(begins(world, node)).toBeGreaterThan(100);
      expect(world.at(node).retention.purger.status().heldBy).toBe(
        "XA transaction X'61',X'',1, prepared and unresolved",
      );
    }
    await step({ kind: 'rollback', xid: "X'61',X'',1" });
    await append(world, 10);
    await execute(world);
    for (const node of [1, 2, 3]) expect(begins(world, node)).toBeGreaterThan(1000);
    const state = stateToJson(world.at(2).state);
    await world.shutDown(2);
    await world.boot(2);
    await world.until('applied again', () => stateToJson(world.at(2).state) === state);
  });

  test('without purge-keeps-unresolved-xa a MySQL that forgot it cannot have it again', async () => {
    onTestFinished(switchOff('purge-keeps-unresolved-xa'));
    const { world, from } = await prepared();
    expect(begins(world, 1)).toBeGreaterThan(from);
  });

  test('a restart at any time keeps what was purged purged, and the state', async () => {
    const world = await start();
    await append(world, 2000);
    await execute(world);
    const first = begins(world, 2);
    const state = stateToJson(world.at(2).state);
    world.kill(2);
    world.disks.get(nodeId(2))?.powerCut();
    await world.boot(2);
    expect(begins(world, 2)).toBe(first);
    await world.until('applied again', () => world.at(2).state.appliedIndex >= world.at(1).state.appliedIndex);
    expect(stateToJson(world.at(2).state)).toBe(state);
  });
});

describe('a node that asks for what is purged', () => {
  /** Node 3 is down while everything that it lacks is purged. */
  async function leftBehind(): Promise<World> {
    const world = await start({ ...SMALL, capBytes: 150_000 });
    await append(world, 50);
    await world.until('all', () => world.allApplied(world.at(1).state.appliedIndex));
    await world.shutDown(3);
    await append(world, 1500);
    await execute(world, {}, 25_000);
    expect(begins(world, 1)).toBeGreaterThan(600);
    for (const node of [1, 2]) {
      await world.shutDown(node);
      await world.boot(node); // The restart empties the cache.
    }
    await world.until('leads again', () => world.at(1).leading);
    return world;
  }

  async function expectCaughtUp(world: World): Promise<void> {
    await world.until('node 3 is there', () => world.at(3).state.appliedIndex === world.at(1).state.appliedIndex);
    expect(stateToJson(world.at(3).state)).toBe(stateToJson(world.at(1).state));
    expect(world.at(3).state.gtidSet.toString()).toBe(world.at(1).state.gtidSet.toString());
    const [log, other] = [await readAll(world, 3), await readAll(world, begins(world, 3) === begins(world, 1) ? 1 : 2)];
    expect(log).toEqual(other);
    expect(world.fatal).toEqual([]);
  }

  test('gets a snapshot and the log behind it, and votes again', async () => {
    const world = await leftBehind();
    await world.boot(3);
    await expectCaughtUp(world);
    expect(begins(world, 3)).toBeGreaterThan(600);
    // Node 3's vote counts: nodes 1 and 3 are a majority.
    world.kill(2);
    await append(world, 5);
    expect(world.at(3).mayVote).toBe(true);
    world.kill(3);
    world.disks.get(nodeId(3))?.powerCut();
    await world.boot(3);
    await world.boot(2);
    await append(world, 5);
    await world.until('all', () => world.allApplied(world.at(1).state.appliedIndex));
    await expectCaughtUp(world);
    expect(world.at(3).purged.toString()).toMatch(new RegExp(`^${UUID}:1-\\d+$`));
  });

  test('hears of the snapshot before it hears of what was known to be chosen behind it', async () => {
    const world = await start({ ...SMALL, capBytes: 90_000 });
    await append(world, 400);
    await world.until('all', () => world.allApplied(world.at(1).state.appliedIndex));
    await world.shutDown(3);
    await append(world, 400);
    await execute(world);
    const { base, records } = world.disks.get(nodeId(1)) as MemoryDisk;
    const index = base?.appliedIndex ?? 0;
    expect(index).toBeGreaterThan(410);
    for (const node of [1, 2]) world.network.cut(node, 3);
    const replicatedLog = await world.boot(3);
    const heard: number[] = [];
    replicatedLog.events.onInstalled((state) => heard.push(-state.appliedIndex));
    replicatedLog.onApplied(({ instance }) => heard.push(instance));
    const entries = records.flatMap((each) =>
      each.kind === 'accepted' && each.entry.instance > index ? each.entry : [],
    );
    const behind = entries.slice(0, 2);
    expect(behind.map(({ instance }) => instance)).toEqual([index + 1, index + 2]);
    const { storeId } = world.at(1).hello();
    const chosenUpTo = instanceId(index + 2);
    const said = { leaseAge: null, firstRetained: index + 1 };
    replicatedLog.onMessage(nodeId(1), storeId, { kind: 'learned', entries: behind, chosenUpTo, ...said });
    await world.run(50); // The write reaches the disk.
    const sender = new SnapshotSender(
      () => base,
      (_, piece) => replicatedLog.onMessage(nodeId(1), storeId, piece),
    );
    sender.begin(nodeId(3));
    await world.until('all of it', () => replicatedLog.state.appliedIndex === index + 2);
    expect(heard).toEqual([-index, index + 1, index + 2]);
  });

  test('keeps its promise over the snapshot', async () => {
    const world = await leftBehind();
    const promised = Math.max(
      ...(world.disks.get(nodeId(3))?.records ?? []).map((r) => (r.kind === 'promised' ? r.ballot : 0)),
    );
    expect(promised).toBeGreaterThan(0);
    await world.boot(3);
    await expectCaughtUp(world);
    await world.shutDown(3);
    await world.boot(3);
    await expectCaughtUp(world);
    await world.shutDown(1);
    await world.until('takeover', () => world.at(2).takeoverInMs === 0);
    await world.done(world.lease(2).fence(1, false, 5000));
    await world.elect(2);
    expect(world.at(2).state.epoch).toBe(2);
  });

  test('with an empty store learns from a snapshot and is bound again', async () => {
    const world = await leftBehind();
    world.disks.set(nodeId(3), new MemoryDisk());
    await world.boot(3);
    await expectCaughtUp(world);
    await world.until('bound', () => world.at(3).mayVote);
  });

  test.each(['piece', 'whole'] as const)(
    'a flipped byte in a snapshot (%s) is noticed and sent again',
    async (which) => {
      const world = await leftBehind();
      let flips = 0;
      world.tamper = (_from, to, message): PeerMessage => {
        if (message.kind !== 'snapshot' || to !== 3 || flips >= 2) return message;
        flips += 1;
        const data = Buffer.from(message.data);
        data[10] = (data[10] as number) ^ 4;
        // A sender that read damaged memory would compute a valid checksum for the damaged piece.
        return which === 'piece' ? { ...message, data } : { ...message, data, pieceCrc: crcOf(data) };
      };
      await world.boot(3);
      await expectCaughtUp(world);
      expect(flips).toBe(2);
    },
  );
});

describe('a replica that needs what is purged', () => {
  test('gets the same error as from MySQL', async () => {
    const world = await start();
    await append(world, 1500);
    await execute(world);
    const first = begins(world, 1);
    const options = { serverId: 9, crc: true };
    const open = (has: string) => DumpStream.open(world.at(1), { kind: 'gtid', has: GtidSet.parse(has) }, options);
    const gone = world.at(1).purged.toString();
    await expect(world.done(open(`${UUID}:1-9`))).rejects.toMatchObject({
      code: 'PURGED',
      message:
        'Cannot replicate because the source purged required binary logs. Replicate the missing transactions from elsewhere, ' +
        "or provision a new replica from backup. Consider increasing the source's binary log expiration period. " +
        `The GTID set sent by the replica is '${UUID}:1-9', and the missing transactions are '${gone.replace(':1-', ':10-')}'`,
    });
    expect((await world.done(open(gone))).caughtUp).toBe(false);
    expect((await world.done(open(`${gone},${UUID}:1-1500`))).at).toEqual({ file: '', position: 4 });
    expect(first).toBeGreaterThan(600);
  });
});
