// Crowds a replica with queries under a CPU limit. It needs root, and control groups of version 1.

import { spawnSync } from 'node:child_process';
import { getPriority } from 'node:os';
import { expect, test } from 'vitest';
import { coresOf } from '../../../node/process/cpu/cpu-limit.ts';
import { TestCluster } from '../../support/cluster.ts';
import { canUseCgroups, dedicateCpu } from '../../support/faults/cgroups.ts';
import { mayRaisePriority } from '../../support/scheduling.ts';
import { eventually } from '../../support/wait.ts';

test.runIf(canUseCgroups() && mayRaisePriority())(
  'under overload the lease goes before queries, but the check does not',
  async () => {
    await using cluster = await TestCluster.start();
    const { id, mysql, pids } = (await cluster.replicas())[0]!;
    const { supervisor, binlogsvr, agent, proxy, mysqld, monitor } = pids;
    expect(getPriority(binlogsvr!)).toBe(getPriority());
    {
      await using load = new AsyncDisposableStack();
      const readers = await Promise.all(Array.from({ length: 32 }, () => cluster.connect(mysql)));
      const processes = await cluster.processes(cluster.nodeDir(id));
      // With a second core, the node would keep that free of mysqld, and might never be starved.
      const core = String(coresOf(process.pid)[0]);
      for (const pid of processes) spawnSync('taskset', ['--all-tasks', '--pid', '--cpu-list', core, String(pid)]);
      load.defer(dedicateCpu(processes, 0.4));
      for (const reader of readers) {
        load.defer(() => reader.destroy());
        reader.query("SELECT /*+ MAX_EXECUTION_TIME(15000) */ BENCHMARK(1e9, SHA2('x', 256))").catch(() => {});
      }
      await eventually('raised priorities', () => proxy.every((pid) => getPriority(pid) < getPriority()));
    }
    for (const pid of [supervisor, binlogsvr, agent]) expect(getPriority(pid!)).toBeLessThan(getPriority());
    for (const pid of proxy) expect(getPriority(pid)).toBeGreaterThan(getPriority(agent!));
    for (const pid of [mysqld, monitor]) expect(getPriority(pid!)).toBe(getPriority());
    expect(await cluster.cli(['events'])).toContain('queries use up the processor');
  },
);
