/**
 * Measures throughput and latency after queries have made a node lower its mysqld:
 *
 *   node test/bench/probes/cpu-priority.ts [--seconds 10] [--rounds 5] [--threads 1,16,128] [--cores N] [--neighbours N]
 *
 * Each node gets a control group, as in a container, and `--cores` limits it. `--neighbours` runs that many busy loops
 * in a further group. The priorities alternate on one running cluster. It needs root and control groups of version 1.
 */

import { spawn } from 'node:child_process';
import { availableParallelism, getPriority } from 'node:os';
import { parseArgs } from 'node:util';
import { renice } from '../../../base/system/nice.ts';
import { dyingWithUs } from '../../../base/system/run-command.ts';
import { LOWERED_LEVELS, PROXY_LEVELS } from '../../../node/process/cpu/cpu-priority.ts';
import { limitCpu } from '../../support/faults/cgroups.ts';
import { whenInterrupted } from '../interrupt.ts';
import { commitNow, loadAverage } from '../machine.ts';
import { median } from '../matrix.ts';
import { startOurs } from '../rigs/ours.ts';
import { measure, prepare, type SysbenchResult } from '../sysbench.ts';
import { table } from '../table.ts';

const { values: flags } = parseArgs({
  options: {
    seconds: { type: 'string', default: '10' },
    rounds: { type: 'string', default: '5' },
    threads: { type: 'string', default: '1,16,128' },
    cores: { type: 'string', default: String(availableParallelism()) },
    neighbours: { type: 'string', default: '0' },
  },
});
const TABLES = { count: 1, rows: 20_000 } as const;

async function main(): Promise<void> {
  console.log(`${commitNow()}, load average before ${loadAverage()}`);
  await using cleanUp = new AsyncDisposableStack();
  whenInterrupted(() => cleanUp.disposeAsync());
  const rig = cleanUp.adopt(await startOurs({ config: '[server]\ncpu_priority = "off"\n' }), (each) => each.down());
  const { cluster, endpoint } = rig;
  await prepare(endpoint, TABLES);
  const nodes = await Promise.all([1, 2, 3].map((id) => cluster.processes(cluster.nodeDir(id))));
  for (const pids of nodes) cleanUp.defer(limitCpu(pids, Number(flags.cores)));
  const neighbours = Array.from({ length: Number(flags.neighbours) }, () => startBusyLoop(cleanUp));
  if (neighbours.length > 0) cleanUp.defer(limitCpu(neighbours, availableParallelism()));
  const arranged = new Map<number, number>();
  for (const { pids } of (await cluster.status()).nodes) {
    for (const pid of [pids.mysqld, pids.monitor]) arranged.set(pid!, LOWERED_LEVELS);
    for (const pid of pids.proxy) arranged.set(pid, LOWERED_LEVELS - PROXY_LEVELS);
  }
  const row = table('         workload', 'threads', 'priorities', '     tps', 'p99, ms', 'tps of each run');
  for (const workload of ['oltp_point_select', 'oltp_write_only'] as const) {
    for (const threads of flags.threads.split(',').map(Number)) {
      const results: Record<'off' | 'on', SysbenchResult[]> = { off: [], on: [] };
      for (let round = 0; round < Number(flags.rounds); round += 1) {
        for (const mode of round % 2 === 0 ? (['off', 'on'] as const) : (['on', 'off'] as const)) {
          for (const [pid, nice] of arranged) renice(pid, mode === 'on' ? nice : getPriority());
          results[mode].push(await measure(endpoint, workload, threads, Number(flags.seconds), TABLES));
          await rig.catchUp();
        }
      }
      for (const [mode, runs] of Object.entries(results)) {
        const rates = runs.map(({ tps }) => Math.round(tps));
        const p99 = median(runs.map(({ latencyMs }) => latencyMs.p99));
        row(workload, threads, mode, median(rates), p99.toFixed(1), rates.join(' '));
      }
    }
  }
}

function startBusyLoop(cleanUp: AsyncDisposableStack): number {
  const [file, ...args] = dyingWithUs(['sh', '-c', 'while :; do :; done']);
  const child = spawn(file!, args, { stdio: 'ignore' });
  cleanUp.defer(() => void child.kill('SIGKILL'));
  return child.pid!;
}

await main();
process.exit(0);
