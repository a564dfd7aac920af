import { monitorEventLoopDelay } from 'node:perf_hooks';
import { tasksOf } from '../../base/background.ts';
import { systemClock } from '../../base/system/system-clock.ts';
import type { Sample } from './measures.ts';

// This file measures the process that it runs in.

/** How often the delay of the event loop is sampled. */
const LOOP_MS = 50;
/** Sampling wakes an idle process twenty times a second, so it stops when there has been no scrape for this long. */
const UNASKED_MS = 120_000;

/** The metrics that every PhxSQL process reports about itself. */
export class ProcessMeasures {
  readonly #process: string;
  readonly #delay = monitorEventLoopDelay({ resolution: LOOP_MS });

  #unasked: NodeJS.Timeout | null = null;

  constructor(process: string) {
    this.#process = process;
  }

  /** The first scrape, and one after a long pause, reports no event loop delay, because sampling only starts then. */
  samples(): readonly Sample[] {
    this.#delay.enable();
    if (this.#unasked !== null) clearTimeout(this.#unasked);
    this.#unasked = setTimeout(() => this.#delay.disable(), UNASKED_MS).unref();
    const labels = { process: this.#process };
    const { user, system } = process.cpuUsage();
    const counted = this.#delay.count > 0;
    const over = (ns: number): number => (counted ? Math.max(0, ns / 1e9 - LOOP_MS / 1000) : 0);
    const p99 = over(this.#delay.percentile(99));
    const max = over(this.#delay.max);
    this.#delay.reset();
    return [
      { name: 'phxsql_process_resident_memory_bytes', labels, value: process.memoryUsage.rss() },
      { name: 'phxsql_process_cpu_seconds_total', labels, value: (user + system) / 1e6 },
      { name: 'phxsql_process_event_loop_delay_p99_seconds', labels, value: p99 },
      { name: 'phxsql_process_event_loop_delay_max_seconds', labels, value: max },
      ...taskSamples(),
    ];
  }
}

function taskSamples(): readonly Sample[] {
  const { totals, failing } = tasksOf(systemClock);
  return [...totals].flatMap(([task, { runs, failures, ms }]): Sample[] => [
    { name: 'phxsql_task_runs_total', labels: { task }, value: runs },
    { name: 'phxsql_task_failures_total', labels: { task }, value: failures },
    { name: 'phxsql_task_seconds_total', labels: { task }, value: ms / 1000 },
    { name: 'phxsql_task_failing', labels: { task }, value: Number(failing.some((each) => each.task === task)) },
  ]);
}
