/** The state of the background check in the log, on three replicated logs with a virtual clock. */

import { readFileSync } from 'node:fs';
import { describe, expect, test, vi } from 'vitest';
import { instanceId } from '../../../base/brands.ts';
import { differingFrom } from '../../../base/check/check-state.ts';
import { silentLogger } from '../../../base/ports.ts';
import { CheckKeeper } from '../../../binlogsvr/check-keeper.ts';
import { CHECK_CHARS_MAX, loggedCheck } from '../../../binlogsvr/core/state/check-rule.ts';
import { apply, initialState, stateFromJson, stateToJson } from '../../../binlogsvr/core/state/state-machine.ts';
import { decodeValue, encodeValue } from '../../../binlogsvr/core/state/value-codec.ts';
import { replicaReport } from '../../support/fakes/agent-report.ts';
import { checkJson, findingOf } from '../../support/fakes/check-states.ts';
import { World } from './log-world.ts';

const PROGRESS = checkJson({ epoch: 1, masters: [1] });
const DIFFERENCE = checkJson({
  epoch: 1,
  masters: [1],
  wereEqual: [1, 2, 3],
  findings: [findingOf([[1, 3], [2]], { writers: [1], tracedIn: 1 })],
});

const keeperOf = (world: World, node: number, repairsItself = false, switchover = vi.fn()): CheckKeeper =>
  new CheckKeeper({
    replicatedLog: world.at(node),
    clock: world.clock,
    repairsItself: () => repairsItself,
    changed: () => {},
    log: silentLogger,
    switchover,
  });

describe('the state of the check', () => {
  test('has a stored form that does not change, and a duplicate of its value changes nothing', () => {
    const fixture = (name: string): Buffer =>
      readFileSync(new URL(`../../fixtures/log-version-3/${name}`, import.meta.url));
    const value = decodeValue(fixture('set-check.bin'));
    expect(Buffer.from(encodeValue(value))).toEqual(fixture('set-check.bin'));
    const { state } = apply(initialState(), instanceId(1), value);
    expect(stateToJson(state)).toBe(fixture('state.txt').toString());
    const read = stateFromJson(fixture('state.txt').toString());
    expect(read).toMatchObject({ logVersion: 3, check: { version: 1 } });
    expect(loggedCheck(read)).toMatchObject({
      pass: { total: 9 },
      last: { rows: 1500 },
      findings: [{ name: 'orders' }],
    });
    expect(differingFrom(loggedCheck(read).findings, read.master)).toEqual([2]);
    expect(apply(state, instanceId(2), value)).toMatchObject({
      applied: { code: 'NOT_SUCCESSOR' },
      state: { check: state.check },
    });
  });

  test.each(['{', 'null', '{"findings": 1}', `${PROGRESS}${' '.repeat(CHECK_CHARS_MAX)}`])(
    'refuses a bad text (%#)',
    (json) => {
      expect(apply(initialState(), instanceId(1), { kind: 'setCheck', version: 0, json }).applied.accepted).toBe(false);
    },
  );

  test('reaches every node, and only from the master of the open epoch', async () => {
    const world = await World.start();
    const epoch = await world.elect(1);
    await world.done(keeperOf(world, 1).write(epoch, PROGRESS, 2000));
    await world.until('all have it', () => keeperOf(world, 3).report.json === PROGRESS);
    await expect(keeperOf(world, 2).write(epoch, DIFFERENCE, 2000)).rejects.toMatchObject({ code: 'WRONG_EPOCH' });
    await expect(keeperOf(world, 1).write(epoch + 1, DIFFERENCE, 2000)).rejects.toMatchObject({ code: 'WRONG_EPOCH' });
  });
});

describe('an order for a repair', () => {
  const took = (orderId: number, cloneId = 0) =>
    replicaReport({ reclone: { orderId, refusal: '', cloneId, donor: 1 } });

  test('ends when the agent has taken it up, or after ten seconds', async () => {
    const world = await World.start();
    const keeper = keeperOf(world, 2);
    keeper.reported(took(keeper.orderRepair(1, false)));
    expect(keeper.order).toBeNull();
    keeper.orderRepair(1, false);
    keeper.reported(took(0));
    expect(keeper.order).toMatchObject({ from: 1, automatic: false });
    await world.run(10_100);
    expect(keeper.order).toBeNull();
  });

  test('is given automatically only with the setting, and not again for data that was just cloned', async () => {
    const world = await World.start();
    await world.done(keeperOf(world, 1).write(await world.elect(1), DIFFERENCE, 2000));
    await world.until('all have it', () => world.allApplied(world.at(1).state.appliedIndex));
    const orderOf = (node: number, repairsItself: boolean, cloneId = 0) => {
      const keeper = keeperOf(world, node, repairsItself);
      keeper.reported(took(0, cloneId));
      return keeper.order;
    };
    expect(orderOf(2, true)).toMatchObject({ automatic: true });
    expect([orderOf(2, false), orderOf(3, true), orderOf(2, true, 77)]).toEqual([null, null, null]);
  });

  test('is withdrawn if the verdict changes before the agent has taken it up', async () => {
    const world = await World.start();
    const epoch = await world.elect(1);
    const keeper = keeperOf(world, 2, true);
    const orders = [];
    for (const json of [DIFFERENCE, PROGRESS]) {
      await world.done(keeperOf(world, 1).write(epoch, json, 2000));
      await world.until('all have it', () => world.allApplied(world.at(1).state.appliedIndex));
      keeper.reported(took(0));
      orders.push(keeper.order?.automatic);
    }
    expect(orders).toEqual([true, undefined]);
  });

  test('waits until a former master has been compared in the risky tables, unless it cannot be', async () => {
    const world = await World.start();
    const proof = { nodes: {}, subjects: [], count: 0, authors: [], unreviewed: [2] };
    const json = JSON.stringify({ ...JSON.parse(DIFFERENCE), proof });
    await world.done(keeperOf(world, 1).write(await world.elect(1), json, 2000));
    await world.until('all have it', () => world.allApplied(world.at(1).state.appliedIndex));
    const keeper = keeperOf(world, 2, true);
    keeper.reported(took(0));
    expect(keeper.order).toBeNull();
    const reclone = { orderId: 0, refusal: '', cloneId: 0, donor: 0, waitsFor: 'operator' };
    keeper.reported(replicaReport({ servingReads: false, reclone }));
    expect(keeper.order).toMatchObject({ automatic: true });
  });

  test('is given to no node while the master is wrong itself, which switches over first', async () => {
    const world = await World.start();
    const findings = [findingOf([[1, 2], [3]], { writers: [3], tracedIn: 1 })];
    await world.done(keeperOf(world, 1).write(await world.elect(1), checkJson({ epoch: 1, findings }), 2000));
    await world.until('all have it', () => world.allApplied(world.at(1).state.appliedIndex));
    const switchover = vi.fn(async () => ({ accepted: true, reason: '' }));
    const keepers = [1, 2].map((node) => keeperOf(world, node, true, switchover));
    for (const _ of [1, 2]) {
      keepers[0]!.reported(replicaReport({ role: 'master', servingReads: false, servingWrites: true }));
      keepers[1]!.reported(took(0));
      await world.run(3_100);
    }
    expect(switchover).toHaveBeenCalledOnce();
    expect(keepers.map(({ order }) => order)).toEqual([null, null]);
  });
});
