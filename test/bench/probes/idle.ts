/**
 * Measures what three nodes on this machine cost to start and to keep idle:
 *
 *   node test/bench/probes/idle.ts [--seconds 30] [--settle 15]
 *
 * For each process it prints the CPU time until all nodes are up, the share of one core afterwards, and the memory as
 * PSS, which divides a shared page among its processes.
 */
import { setTimeout as pause } from 'node:timers/promises';
import { parseArgs } from 'node:util';
import { commitNow, loadAverage } from '../machine.ts';
import { childrenCpuSeconds, cpuBetween, type Usage, usageOf } from '../proc-usage.ts';
import { processesOf } from '../rigs/ours.ts';
import { startCluster } from '../start-cluster.ts';

const { values: flags } = parseArgs({
  options: {
    seconds: { type: 'string', default: '30' },
    // By then the work after a start, such as compaction, is over. V8 goes on compiling for minutes.
    settle: { type: 'string', default: '15' },
  },
});

const began = performance.now();
const cluster = await startCluster();
try {
  const processes = processesOf(await cluster.healthy());
  const up = usageOf(processes);
  const upAfter = (performance.now() - began) / 1000;
  // This covers the command and the child processes that it waited for.
  const command = childrenCpuSeconds();
  await pause(Number(flags.settle) * 1000);
  const load = loadAverage();
  const [before, at] = [usageOf(processes), performance.now()];
  await pause(Number(flags.seconds) * 1000);
  const after = usageOf(processes);
  const seconds = (performance.now() - at) / 1000;
  const total = [...up.cpu.values()].reduce((sum, each) => sum + each, command);
  console.log(`${commitNow()}, ${seconds.toFixed(0)} s after ${flags.settle}, load average before ${load}`);
  console.log(
    `up after ${upAfter.toFixed(1)} s and ${total.toFixed(1)} s of CPU, ${command.toFixed(1)} of them the command's`,
  );
  for (const side of ['master', 'replicas']) {
    const roles = [...up.cpu.keys()].filter((role) => role.endsWith(side));
    console.log(side === 'master' ? 'the master' : 'a replica');
    const line = (name: string, of: readonly string[]): void =>
      console.log(row(name, of, side === 'master' ? 1 : 2, { up, idle: cpuBetween(before, after), after, seconds }));
    for (const role of roles) line(role.replace(` ${side}`, ''), [role]);
    line(
      'all of ours',
      roles.filter((role) => !role.startsWith('mysqld')),
    );
  }
} finally {
  await cluster.destroy();
}
process.exit(0);

type Measured = Readonly<{ up: Usage; idle: ReadonlyMap<string, number>; after: Usage; seconds: number }>;

function row(name: string, roles: readonly string[], nodes: number, { up, idle, after, seconds }: Measured): string {
  const sum = (map: ReadonlyMap<string, number>): number =>
    roles.reduce((total, role) => total + (map.get(role) ?? 0), 0) / nodes;
  const columns = [
    `${sum(up.cpu).toFixed(2).padStart(6)} s to start`,
    `${((sum(idle) / seconds) * 100).toFixed(1).padStart(5)} % of a core`,
    `${sum(after.pss).toFixed(0).padStart(5)} MiB`,
  ];
  return `  ${name.padEnd(14)}${columns.join('  ')}`;
}
