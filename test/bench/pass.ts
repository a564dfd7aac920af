import { isAbsolute } from 'node:path';
import { measureBacklog } from './backlog.ts';
import { endpointFor, measureCell, measureSlowCell } from './cell.ts';
import { measureGaps } from './failover.ts';
import type { Network } from './hosts/network.ts';
import { commitNow, fsyncRate, loadAverage } from './machine.ts';
import { type Cell, type Pass, type Plan, titleOfRoundTrip, titleOfRun } from './matrix.ts';
import type { Rig, RunningRig } from './rigs/rig.ts';
import { SlowFsync } from './slow-fsync.ts';
import { percent } from './stolen-time.ts';
import { measure, prepare } from './sysbench.ts';

const FSYNC_PROBE_MS = 200;
/** Each port and each round trip is used for this long before it is measured, so that no run pays for a cold start. */
const WARM_UP_SECONDS = 1;
const WARM_UP_THREADS = 16;
/** V8 optimises the commit path only after some hundreds of commits that come one by one. */
const COMMIT_WARM_UP_SECONDS = 3;

/** Makes the passes of one plan. */
export class PassRunner implements Disposable {
  readonly #plan: Plan;
  readonly #network: Network;
  readonly #disk: SlowFsync | null;

  constructor(plan: Plan, network: Network) {
    this.#plan = plan;
    this.#network = network;
    this.#disk = plan.runs.some((run) => run.slowFsync) ? new SlowFsync(network.hosts[0].dir) : null;
  }

  async run(rig: Rig, round: number): Promise<Pass> {
    const commit = commitNow(isAbsolute(rig.name) ? rig.name : '.');
    const about = { rig: rig.name, round, commit, at: new Date().toISOString() };
    const [fsyncsPerSecond, load] = [fsyncRate(FSYNC_PROBE_MS), loadAverage()];
    console.log(`${rig.title}, round ${round} (${fsyncsPerSecond} fsyncs/s, load ${load})`);
    const began = performance.now();
    await this.#network.setRoundTrip(0);
    const { hosts } = this.#network;
    const running = await rig.up({ hosts, env: this.#disk?.env ?? {}, settings: this.#plan.settings });
    try {
      await prepare(running.endpoint);
      await measure(running.endpoint, 'oltp_insert', 2, COMMIT_WARM_UP_SECONDS);
      console.log(`  up and loaded after ${((performance.now() - began) / 1000).toFixed(0)} s`);
      const cells = await this.#measureRuns(running);
      return { ...about, fsyncsPerSecond, load, cells, ...(await this.#measureFaults(rig, running)) };
    } finally {
      await running.down();
    }
  }

  async #measureRuns(running: RunningRig): Promise<readonly Cell[]> {
    const { runs, seconds } = this.#plan;
    const cells: Cell[] = [];
    for (const run of runs) {
      if (run.rttMs !== cells.at(-1)?.rttMs) {
        await this.#network.setRoundTrip(run.rttMs);
        await measure(endpointFor(running, run), run.workload, WARM_UP_THREADS, WARM_UP_SECONDS);
        await running.catchUp();
      }
      const cell = run.slowFsync
        ? await measureSlowCell(running, run, seconds, this.#disk!)
        : await measureCell(running, run, seconds);
      cells.push(cell);
      console.log(`  ${titleOfRoundTrip(this.#plan, run.rttMs)}, ${describe(cell)}`);
    }
    return cells;
  }

  /** The write gaps come last, because they leave another node as master. */
  async #measureFaults({ name }: Rig, running: RunningRig): Promise<Pick<Pass, 'backlogTps' | 'gapsMs'>> {
    const { backlog, gaps, faultRttMs, seconds } = this.#plan;
    await this.#network.setRoundTrip(faultRttMs);
    const backlogTps = backlog.includes(name) ? await measureBacklog(running, seconds) : undefined;
    if (backlogTps !== undefined) console.log(`  a replica works off a backlog at ${backlogTps} inserts a second`);
    const worked = backlogTps === undefined ? {} : { backlogTps };
    if (!gaps.includes(name) || running.failing === undefined) return worked;
    return { ...worked, gapsMs: await measureGaps(running.failing) };
  }

  [Symbol.dispose](): void {
    this.#disk?.[Symbol.dispose]();
  }
}

function describe(cell: Cell): string {
  const { tps, latencyMs, transactions } = cell.result;
  const each = (counts: Readonly<Record<string, number>>, unit: number, digits: number): string =>
    Object.entries(counts)
      .map(([role, count]) => [role, (count * unit) / transactions] as const)
      .filter(([, value]) => Number(value.toFixed(digits)) > 0)
      .map(([role, value]) => `${role} ${value.toFixed(digits)}`)
      .join(', ');
  return [
    `${titleOfRun(cell)}: ${tps.toFixed(0)} tps, mean ${latencyMs.avg} ms, p99 ${latencyMs.p99} ms, replicas ${cell.catchUpMs} ms behind, ${percent(cell.stolen)} stolen`,
    `CPU µs each: ${each(cell.cpu, 1e6, 0)}`,
    ...(cell.delayedSyncs === undefined ? [] : [`delayed syncs each: ${each(cell.delayedSyncs, 1, 2)}`]),
  ].join('\n      ');
}
