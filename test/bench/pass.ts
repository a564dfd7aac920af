import { measureCell, measureSlowCell } from './cell.ts';
import { measureGaps } from './failover.ts';
import { commitNow, fsyncRate, loadAverage } from './machine.ts';
import { type Cell, type Pass, type Plan, titleOfRun, workOf } from './matrix.ts';
import { BACKLOGS, type BacklogKind, type BacklogResult, measureBacklog } from './probes/backlog.ts';
import type { Rig, RunningRig } from './rigs/rig.ts';
import { SlowFsync } from './slow-fsync.ts';
import { percent } from './stolen-time.ts';
import { measure, prepare } from './sysbench.ts';

const FSYNC_PROBE_MS = 200;
/** Every port is used for this long before it is measured, so that no run pays for a cold start. */
const WARM_UP_SECONDS = 1;
/** V8 optimises the commit path only after some hundreds of commits that come one by one. */
const COMMIT_WARM_UP_SECONDS = 3;

/** Makes the passes of one plan. It owns the set-ups that stay up between their rounds. */
export class PassRunner implements AsyncDisposable {
  readonly #plan: Plan;
  readonly #keptUp = new Map<string, RunningRig>();
  readonly #disk: SlowFsync | null;

  constructor(plan: Plan) {
    this.#plan = plan;
    this.#disk = plan.rigs.some((rig) => this.#needsSlowFsync(rig)) ? new SlowFsync() : null;
  }

  async run(rig: Rig, round: number): Promise<Pass> {
    const about = { rig: rig.name, round, commit: commitNow(), at: new Date().toISOString() };
    const [fsyncsPerSecond, load] = [fsyncRate(FSYNC_PROBE_MS), loadAverage()];
    console.log(`${rig.title}, round ${round} (${fsyncsPerSecond} fsyncs/s, load ${load})`);
    const running = this.#keptUp.get(rig.name) ?? (await this.#start(rig));
    if (this.#plan.keptUp?.includes(rig.name)) this.#keptUp.set(rig.name, running);
    try {
      return { ...about, fsyncsPerSecond, load, ...(await this.#measure(rig, running)) };
    } finally {
      if (!this.#keptUp.has(rig.name)) await running.down();
    }
  }

  #needsSlowFsync(rig: string): boolean {
    return workOf(this.#plan, rig).runs.some((run) => run.slowFsync);
  }

  async #start(rig: Rig): Promise<RunningRig> {
    const began = performance.now();
    const env = this.#needsSlowFsync(rig.name) ? this.#disk!.env : {};
    const running = await rig.up({ env, settings: this.#plan.settings ?? '' });
    try {
      await (running.prepare?.() ?? prepare(running.endpoint));
      await measure(running.endpoint, 'oltp_write_only', 16, WARM_UP_SECONDS, running.tables);
      if (workOf(this.#plan, rig.name).runs.some(({ workload }) => workload !== 'oltp_point_select')) {
        await measure(running.endpoint, 'oltp_insert', 2, COMMIT_WARM_UP_SECONDS, running.tables);
      }
      if (running.split !== undefined && workOf(this.#plan, rig.name).runs.some(({ port }) => port === 'split')) {
        await measure(running.split, 'oltp_point_select', 16, WARM_UP_SECONDS);
      }
      await running.catchUp();
    } catch (error) {
      await running.down();
      throw error;
    }
    console.log(`  up and loaded after ${((performance.now() - began) / 1000).toFixed(0)} s`);
    return running;
  }

  async #measure(rig: Rig, running: RunningRig): Promise<Pick<Pass, 'cells' | 'backlogs' | 'gapsMs'>> {
    const { seconds } = this.#plan;
    const work = workOf(this.#plan, rig.name);
    const cells: Cell[] = [];
    for (const run of work.runs) {
      const cell = run.slowFsync
        ? await measureSlowCell(running, run, seconds, this.#disk!)
        : await measureCell(running, run, seconds);
      cells.push(cell);
      console.log(`  ${describe(cell)}`);
    }
    const backlogs: Partial<Record<BacklogKind, BacklogResult>> = {};
    for (const kind of work.backlogs) {
      const { transactions, ms } = await measureBacklog(running, kind, seconds);
      backlogs[kind] = { transactions, ms };
      console.log(`  a backlog of ${transactions} ${BACKLOGS[kind].title}: ${ms} ms`);
    }
    // The faults come last, because they leave another node as master.
    if (!work.gaps || running.failing === undefined) return { cells, backlogs };
    return { cells, backlogs, gapsMs: await measureGaps(running.failing) };
  }

  async [Symbol.asyncDispose](): Promise<void> {
    for (const running of this.#keptUp.values()) await running.down();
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
    `${titleOfRun(cell)}: ${tps.toFixed(0)} tps, ${latencyMs.avg} ms, p99 ${latencyMs.p99} ms, replicas ${cell.catchUpMs} ms behind, ${percent(cell.stolen ?? 0)} stolen`,
    `CPU µs each: ${each(cell.cpu, 1e6, 0)}`,
    ...(cell.delayedSyncs === undefined ? [] : [`delayed syncs each: ${each(cell.delayedSyncs, 1, 2)}`]),
  ].join('\n      ');
}
