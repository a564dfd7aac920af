import { expect, test } from 'vitest';
import { RepairOrders } from '../../../agent/repair-orders.ts';
import { DEFAULT_RECLONE_POLICY } from '../../../mysqld/clone/reclone-plan.ts';
import { agentOf } from '../../script/scripted-agent.ts';
import { ScriptedCloneHost } from '../../script/scripted-clone.ts';
import { T } from '../../script/scripted-mysqld.ts';
import { mastered } from '../../script/steps.ts';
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
  return { world, context, host, repairs, order };
}

test('an ordinary re-clone prefers the master to a replica that differs, but takes that rather than nothing', async () => {
  for (const [hasMaster, donor] of [
    [true, 1],
    [false, 2],
  ] as const) {
    const { world, context, host, repairs } = await scene([[1, 3], [2]]);
    if (!hasMaster) host.polled.shift();
    await world.done(repairs.recloner.run(context, 'diverged', 'a reason'));
    expect(repairs.report.donor).toBe(donor);
  }
});

test('a repair clones the chosen node, even one that differs from the master, and no other', async () => {
  const { repairs, order } = await scene([[1, 3], [2]]);
  await order(2, false);
  expect(repairs.report).toMatchObject({ orderId: 5, refusal: '', donor: 2 });
  const without = await scene([[1, 3], [2]]);
  without.host.polled.pop();
  await without.order(2, false);
  expect(without.repairs.report.refusal).toContain('it has no donor');
  expect(without.host.done).toEqual([]);
});

test('an automatic repair erases neither the data nor what was set aside before', async () => {
  const { host, order, repairs } = await scene([[1, 2], [3]]);
  expect(repairs.kindOf('behind')).toBe('diverged');
  host.facts = { ...host.facts, asideBytes: 1 };
  await order(0, true);
  expect(host.done).toEqual([]);
  host.facts = { ...host.facts, asideBytes: null };
  await order(0, true);
  expect(host.done).toContain('set aside');
});
