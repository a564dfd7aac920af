import { expect, test } from 'vitest';
import { RepairOrders } from '../../../agent/repair-orders.ts';
import { DEFAULT_RECLONE_POLICY } from '../../../mysqld/clone/reclone-plan.ts';
import { agentOf } from '../../script/scripted-agent.ts';
import { ScriptedCloneHost } from '../../script/scripted-clone.ts';
import { T } from '../../script/scripted-mysqld.ts';
import { mastered, without } from '../../script/steps.ts';
import { differIn } from '../../support/fakes/check-states.ts';

/** Node 3 can clone the master, node 1, or node 2. Its configuration says to erase diverged data. */
async function scene(groups: number[][]) {
  const world = await mastered();
  await world.done(world.at(1).propose({ ...differIn(groups).check, kind: 'setCheck', version: 0 }, 'lease', 2000));
  await world.until('all know it', () => world.allApplied(world.at(1).state.appliedIndex));
  const { context, mysqld } = agentOf(world, 3);
  await world.done(context.views.refresh());
  const host = new ScriptedCloneHost(mysqld, context.clock);
  host.offer(1, [T(1)], { role: 'master', servingWrites: true });
  host.offer(2, [T(1)]);
  const repairs = new RepairOrders(context, { host, policy: { ...DEFAULT_RECLONE_POLICY, divergedData: 'erase' } });
  const order = (from: number, automatic: boolean) => world.done(repairs.carryOut({ id: 5, from, automatic }));
  const reclone = (kind: 'lostGtids' | 'operator' | 'begun' = 'lostGtids', { recloner } = repairs) =>
    world.done(
      recloner
        .run(context, { cause: { kind }, reason: 'a reason' })
        .then(() => `cloned node ${recloner.report.donor}`, String),
    );
  return { world, context, host, repairs, order, reclone };
}

test('an ordinary re-clone copies the master, and waits for it rather than copy a replica that differs', async () => {
  expect(await (await scene([[1, 3], [2]])).reclone()).toBe('cloned node 1');
  const { host, reclone } = await scene([[1, 3], [2]]);
  host.lose(1);
  expect(await reclone()).toContain('node 2 is known to differ from this node');
  expect(host.done).toEqual([]);
});

test.each([[[[1, 2], [3]]], [[[1], [3]]]])(
  'a node that differs keeps its data until an operator decides: %j',
  async (groups) => {
    const { host, repairs, reclone, order } = await scene(groups);
    expect(await reclone()).toContain('it keeps its data');
    expect([host.done, repairs.report.waitsFor]).toEqual([[], 'operator']);
    await order(1, false);
    expect(repairs.report).toMatchObject({ donor: 1, waitsFor: '' });
  },
);

test('new data comes from a trusted node, and without donor-is-trusted from the suspect', async () => {
  expect(await (await scene([[1], [2, 3]])).reclone('operator')).toBe('cloned node 1');
  without('donor-is-trusted');
  expect(await (await scene([[1], [2, 3]])).reclone('operator')).toBe('cloned node 2');
});

test('a repair whose donor goes away waits for it, even after a restart, until an order names another', async () => {
  const { world, context, host, repairs, order, reclone } = await scene([[1, 2], [3]]);
  host.copies.set(102, async () => {
    host.lose(2);
    throw new Error('connection lost');
  });
  await expect(order(2, false)).rejects.toThrow('connection lost');
  expect(repairs.report.waitsFor).toBe('donor');
  const restarted = new RepairOrders(context, { host, policy: DEFAULT_RECLONE_POLICY });
  await restarted.recloner.load();
  expect(await reclone('begun', restarted)).toContain('no node to clone from: node 2 cannot be asked');
  expect(restarted.report.waitsFor).toBe('donor');
  await world.done(restarted.carryOut({ id: 6, from: 1, automatic: false }));
  expect([restarted.report.donor, host.aside.size]).toEqual([1, 0]);
});

test('a repair clones the chosen node, even one that differs from the master, and no other', async () => {
  const { repairs, order } = await scene([[1, 3], [2]]);
  await order(2, false);
  expect(repairs.report).toMatchObject({ orderId: 5, refusal: '', donor: 2 });
  const alone = await scene([[1, 3], [2]]);
  alone.host.polled.pop();
  await alone.order(2, false);
  expect(alone.repairs.report.refusal).toContain('it has no donor');
  expect(alone.host.done).toEqual([]);
});

test('an automatic repair erases nothing, and needs more room beside what was set aside before', async () => {
  const { host, repairs, order } = await scene([[1, 2], [3]]);
  host.facts = { bytes: 10 * 2 ** 30, freeBytes: 15 * 2 ** 30, asides: [{ bytes: 1, isDisposable: false }] };
  await order(0, true);
  expect(host.done).toEqual([]);
  expect(repairs.report.refusal).toMatch(/^it needs 20.5 GiB .* delete mysql.set-aside-/);
  host.facts = { ...host.facts, asides: [] };
  await order(0, true);
  expect(host.done).toContain('set aside');
});

async function markedScene() {
  const marked = await scene([[1, 3], [2]]);
  await marked.world.done(marked.context.server.unlogged.write('a load with sql_log_bin off'));
  return marked;
}

test('only an operator replaces data with unlogged writes, and it is set aside whatever the setting says', async () => {
  const { host, repairs, reclone, order } = await markedScene();
  expect(await reclone()).toContain('it keeps its data');
  await order(0, true);
  expect([host.done, repairs.report.waitsFor]).toEqual([[], 'operator']);
  await order(1, false);
  expect([repairs.report.donor, host.aside.size]).toEqual([1, 1]);
});

test('without unlogged-data-is-kept those writes are erased', async () => {
  without('unlogged-data-is-kept');
  const { host, reclone } = await markedScene();
  expect([await reclone(), host.aside.size]).toEqual(['cloned node 1', 0]);
});
