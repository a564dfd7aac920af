import { existsSync } from 'node:fs';
import { setTimeout as pause } from 'node:timers/promises';
import { measureBacklog } from './backlog.ts';
import { endpointFor, measureCell, measureSlowCell } from './cell.ts';
import { measureGaps } from './failover.ts';
import type { Network } from './hosts/network.ts';
import type { Figures, Plan, Task } from './matrix.ts';
import { isOurBuild, RUNS_PER_IDLE } from './plans.ts';
import { watchCpu } from './proc-usage.ts';
import { rigNamed } from './rigs/all.ts';
import type { RigProcess, RunningRig } from './rigs/rig.ts';
import type { SlowFsync } from './slow-fsync.ts';
import { measure, prepare } from './sysbench.ts';

const PEER_WARM_UP_SECONDS = 3;
/** V8 optimises the commit path only after many commits that come one by one, so few clients have half of the time. */
const WARM_UP_STEPS = [
  { workload: 'oltp_write_only', threads: 16, share: 0.25 },
  { workload: 'oltp_insert', threads: 64, share: 0.25 },
  { workload: 'oltp_insert', threads: 4, share: 0.5 },
] as const;
/** Each round trip is used for this long before it is measured, so that TCP and our window have adapted to it. */
const ADAPT_SECONDS = 1;
const ADAPT_THREADS = 16;

/** A rig that runs on a network of its own for one turn. */
export class SetUp implements AsyncDisposable {
  readonly name: string;
  /** Its processes at the last call of `refresh`. */
  processes: readonly RigProcess[] = [];
  readonly #plan: Plan;
  readonly #network: Network;
  readonly #disk: SlowFsync | null;
  #started: RunningRig | null = null;
  #adaptedToMs: number | null = null;

  constructor(name: string, plan: Plan, network: Network, disk: SlowFsync | null) {
    this.name = name;
    this.#plan = plan;
    this.#network = network;
    this.#disk = disk;
  }

  get #rig(): RunningRig {
    if (this.#started === null) throw new Error(`${this.name} has not been started.`);
    return this.#started;
  }

  /** Starts it, loads its tables and warms it up. */
  async start(): Promise<void> {
    const { settings, faultRttMs, warmUpSeconds, runs } = this.#plan;
    this.#started = await rigNamed(this.name).up({ hosts: this.#network.hosts, env: this.#disk?.env ?? {}, settings });
    await prepare(this.#rig.endpoint);
    await this.#network.setRoundTrip(faultRttMs);
    const seconds = isOurBuild(this.name) ? warmUpSeconds : PEER_WARM_UP_SECONDS;
    for (const { workload, threads, share } of WARM_UP_STEPS) {
      await measure(endpointFor(this.#rig, runs[0] ?? {}), workload, threads, Math.ceil(share * seconds)).catch(
        (error) => console.error(`A step in warming up ${this.name} failed: ${error}`),
      );
      await this.refresh();
    }
    await this.#rig.catchUp();
  }

  /** Finds its master and its processes, which a fault may have changed. Throws if the set-up is not well. */
  async refresh(): Promise<void> {
    this.#started = { ...this.#rig, ...(await this.#rig.masterPorts?.()) };
    this.processes = await this.#rig.processes();
    const ended = this.processes.find(({ pid }) => !existsSync(`/proc/${pid}`));
    if (ended !== undefined) throw new Error(`A process has ended: ${ended.role}.`);
  }

  async prepareFor(task: Task): Promise<void> {
    await this.refresh();
    await this.#network.setRoundTrip(typeof task === 'string' ? this.#plan.faultRttMs : task.rttMs);
    if (typeof task === 'string' || task.rttMs === this.#adaptedToMs) return;
    await measure(endpointFor(this.#rig, task), task.workload, ADAPT_THREADS, ADAPT_SECONDS);
    await this.#rig.catchUp();
    this.#adaptedToMs = task.rttMs;
  }

  /** A fault that cannot be done to this set-up gives no figure. */
  async measure(task: Task): Promise<Figures> {
    const [rig, { seconds }] = [this.#rig, this.#plan];
    if (task === 'idle') return { idleCores: await this.#idleCores(RUNS_PER_IDLE * seconds) };
    if (task === 'backlog') return { backlogTps: await measureBacklog(rig, seconds) };
    if (task === 'gaps') return rig.failing === undefined ? {} : { gapsMs: await measureGaps(rig.failing) };
    if (task.slowFsync) return { cell: await measureSlowCell(rig, this.processes, task, seconds, this.#disk!) };
    return { cell: await measureCell(rig, this.processes, task, seconds) };
  }

  async #idleCores(seconds: number): Promise<Record<string, number>> {
    const cpu = watchCpu(this.processes);
    await pause(seconds * 1000);
    return Object.fromEntries(Object.entries(cpu()).map(([role, used]) => [role, used / seconds]));
  }

  /** A failure here must not keep the next set-up from being measured. */
  async [Symbol.asyncDispose](): Promise<void> {
    await this.#started?.down().catch((error) => console.error(`${this.name} did not end well:`, error));
  }
}
