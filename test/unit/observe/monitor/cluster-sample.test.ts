// Tests when the monitor can draw its graphs from the supervisor's views, and when it polls the nodes.

import { expect, it } from 'vitest';
import { silentLogger } from '../../../../base/ports.ts';
import { SAMPLE_MS, sampleOfViews } from '../../../../observe/monitor/cluster-sample.ts';
import { Monitor, type MonitorOptions } from '../../../../observe/monitor/monitor.ts';
import { initialKnown, learn } from '../../../../proxy/routing/master-view.ts';
import { HandClock } from '../../../support/fakes/hand-clock.ts';
import { nodes, view } from '../../proxy/fakes.ts';

const ALL = [1, 2, 3];

/** Starts the monitor of node 1, which is master and commits once a millisecond. */
function start(onNodeDown: string | null) {
  const clock = new HandClock();
  const gtid = (): string => `d2fe2c88-ed1c-11f1-a67e-02fc00000001:1-${clock.now()}`;
  let polls = 0;
  const poll = async (): Promise<object> => {
    polls += 1;
    const answers = ALL.map((id) => ({ id, reachable: true, lagMs: 0 }));
    const status = { epoch: 3, master: 1, gtid: gtid(), voters: { total: 3, reachable: 3 }, nodes: answers };
    return { status, replies: new Map() };
  };
  const config = { node: 1, hooks: { commands: { on_node_down: onNodeDown } } };
  const monitor = new Monitor({ config, collector: { poll }, clock, log: silentLogger } as unknown as MonitorOptions);
  monitor.start();
  let known = initialKnown(nodes(3), 1);
  /** Returns the number of polls during ten samples. */
  const run = async (heard: readonly number[]): Promise<number> => {
    polls = 0;
    for (let i = 0; i < 10; i += 1) {
      await clock.pass(SAMPLE_MS - 1000);
      for (const node of heard) {
        const agent = { servingWrites: node === 1, epoch: 3 };
        const facts = { node, epoch: 3, master: 1, agent, gtidSet: gtid(), leaseRemainingMs: node === 1 ? 2500 : 0 };
        known = learn(known, { kind: 'view', at: clock.now(), view: view({ ...facts, lagMs: node }) });
      }
      await clock.pass(i * 50);
      const sample = sampleOfViews(known, clock);
      if (sample !== null) monitor.heard({ kind: 'sample', sample });
      await clock.pass(1000 - i * 50);
    }
    return polls;
  };
  return { monitor, run };
}

it('polls only while the supervisor misses a node, and draws the same rate either way', async () => {
  const { monitor, run } = start(null);
  expect(await run(ALL)).toBe(0);
  expect(monitor.history.at(-1)).toMatchObject({ epoch: 3, master: 1, lag: { 1: 1, 2: 2, 3: 3 } });
  expect(await run([1, 2])).toBe(9);
  expect(await run(ALL)).toBe(0);
  expect(monitor.history.slice(1).map(({ tps }) => tps)).toEqual(Array(29).fill(1000));
});

it('polls for every sample on a master that has on_node_down', async () => {
  expect(await start('/bin/true').run(ALL)).toBe(10);
});
