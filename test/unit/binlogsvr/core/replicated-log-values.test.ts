// Checks that applied values, snapshots and the end of the replicated log reach every part that must know of them.

import { describe, expect, test, vi } from 'vitest';
import { epochOf, instanceId, nodeId } from '../../../../base/brands.ts';
import { InvariantError } from '../../../../base/invariant.ts';
import { SnapshotSender } from '../../../../binlogsvr/core/log/snapshot-sender.ts';
import { DEFAULT_BOUNDS } from '../../../../binlogsvr/core/paxos/bounds.ts';
import { stateToJson } from '../../../../binlogsvr/core/state/state-machine.ts';
import type { ReplicatedState } from '../../../../binlogsvr/core/state/state-types.ts';
import { fate, mastered, propose } from '../../../script/steps.ts';
import { World } from '../log-world.ts';
import { deliver, NOOP, teach, watched } from './log-probes.ts';

describe('applied values', () => {
  test('reach each listener in order, even if one of them proposes', async () => {
    const world = await mastered(1);
    const log = world.at(1);
    const { appliedIndex } = log.state;
    const heard: unknown[] = [];
    log.onApplied(({ instance }) => {
      if (instance < appliedIndex + 5) void log.propose(NOOP, 'data', 1000);
    });
    log.onApplied(({ instance }, state) => heard.push([instance, state.appliedIndex, log.state.appliedIndex]));
    for (let i = 0; i < 2; i += 1) void log.propose(NOOP, 'data', 1000);
    await world.until('all are applied', () => heard.length === 6);
    expect(heard).toEqual([1, 2, 3, 4, 5, 6].map((n) => Array(3).fill(appliedIndex + n)));
  });

  test('wake a reader only beyond its position, and show it what the log has refused', async () => {
    const world = await mastered();
    const log = world.at(1);
    const woken = vi.fn();
    void log.waitApplied(log.state.appliedIndex, new AbortController().signal).then(woken);
    await world.run(10);
    expect(woken).not.toHaveBeenCalled();
    const { instance } = await world.done(propose(world, 1, world.appendOf(epochOf(7), 0)));
    expect(woken).toHaveBeenCalled();
    expect(log.judgedAt(instance)).toEqual({ state: log.state, accepted: false });
  });

  test('tell the transport who the members are, as does the start', async () => {
    const world = await mastered();
    const { roster } = await watched(world);
    const { configVersion } = world.at(1).state;
    await world.done(propose(world, 1, { kind: 'removeMember', node: nodeId(2), configVersion }));
    await world.run(10);
    expect(roster.mock.calls.map(([{ members }]) => members.length)).toEqual([3, 2]);
  });

  test('are never further ahead in flight than the log says, which a restarted master has to fill', async () => {
    const world = new World(3, 1);
    world.options = { bounds: { ...DEFAULT_BOUNDS, inFlightInstances: 5, inFlightLease: 2 } };
    for (const node of world.nodes) await world.boot(node);
    await world.until('all vote', () => world.nodes.every((node) => world.at(node).mayVote));
    await world.elect(1);
    await world.run(10);
    let highest = 0;
    world.tamper = (_from, _to, message) => {
      if (message.kind === 'accept') highest = Math.max(highest, ...message.entries.map(({ instance }) => instance));
      return null;
    };
    for (const lane of ['data', 'lease'] as const)
      for (let i = 0; i < 20; i += 1)
        world
          .at(1)
          .propose(NOOP, lane, 1000)
          .catch(() => {});
    await world.run(10);
    expect([highest - world.at(1).chosenIndex, world.at(1).inFlightMax]).toEqual([7, 7]);
  });
});

describe('a snapshot', () => {
  /** Gives a node its own state, changed and moved on to instance 100. Nothing else is delivered any more. */
  async function install(world: World, node: number, change: Partial<ReplicatedState>): Promise<void> {
    world.tamper = () => null;
    const state = { ...world.at(node).state, appliedIndex: instanceId(100), ...change };
    const base = { appliedIndex: state.appliedIndex, json: stateToJson(state), formatDescription: '' };
    new SnapshotSender(
      () => base,
      (_, piece) => deliver(world, 2, node, piece),
    ).begin(nodeId(node));
    await world.run(0);
  }

  test('brings its members, its history and its lease into force, and the log continues after it', async () => {
    const world = await mastered();
    const { roster, announce } = await watched(world);
    const log = world.at(3);
    const members = log.state.members.slice(0, 2);
    await world.run(1000, 200);
    announce.mockClear();
    await install(world, 3, { members, membersSince: instanceId(90), renewal: 9 });
    expect(roster).toHaveBeenLastCalledWith(expect.objectContaining({ members }));
    expect(announce).toHaveBeenCalled();
    expect([log.mayVote, log.chosenIndex, log.hello().leaseAge]).toMatchObject([false, 100, { renewal: 9, ageMs: 0 }]);
    teach(world, 3, NOOP);
    await world.run(5);
    expect(await log.readLog(instanceId(101), 100)).toEqual([{ instance: 101, value: NOOP }]);
  });

  test('leaves the outcome of the proposals that it covers unknown', async () => {
    const world = await mastered();
    const outcome = propose(world, 1, NOOP).catch(({ code }) => code);
    await install(world, 1, {});
    expect(await world.done(outcome)).toBe('UNAVAILABLE');
  });

  test('is not followed by a save of the state before it', async () => {
    const world = await mastered();
    await world.append(1);
    await world.run(10);
    await install(world, 3, {});
    const saveState = vi.spyOn(world.disks.get(nodeId(3))!.holder!, 'saveState');
    await world.shutDown(3);
    expect(saveState).not.toHaveBeenCalled();
  });

  test('that goes back to an earlier epoch stops the node', async () => {
    const world = await mastered();
    await install(world, 3, { epoch: epochOf(0) });
    expect(world.fatal).toEqual([expect.any(InvariantError)]);
    expect(world.at(3).state.epoch).toBe(1);
  });
});

test.each(['has closed', 'has lost its store'])('a log that %s takes no further step', async (end) => {
  const world = await mastered();
  const [log, store] = [world.at(1), world.disks.get(nodeId(1))!.holder!];
  const error = new Error('the disk is gone');
  world.tamper = () => null;
  const write = vi.spyOn(store, 'write');
  if (end === 'has lost its store') write.mockRejectedValue(error);
  const pending = [log.propose(NOOP, 'data', 5000), log.barrier(5000)].map((each) => each.catch(({ code }) => code));
  if (end === 'has closed') await world.done(log.close());
  expect(await world.done(Promise.all(pending))).toEqual(['UNAVAILABLE', 'UNAVAILABLE']);
  await world.run(10);
  const sent: string[] = [];
  world.tamper = (from, _to, message) => {
    if (from === 1) sent.push(message.kind);
    return null;
  };
  write.mockClear();
  const saveState = vi.spyOn(store, 'saveState');
  log.onPeerUp(world.at(2).hello());
  deliver(world, 2, 1, { kind: 'query', id: 1 });
  teach(world, 1, NOOP);
  expect(await fate(world, log.propose(NOOP, 'lease', 1000))).toBe('NOT_LEADER');
  await world.done(log.close());
  await world.run(2000, 200);
  expect([sent, write.mock.calls, saveState.mock.calls]).toEqual([[], [], []]);
  expect(world.fatal).toEqual(end === 'has closed' ? [] : [error]);
});
