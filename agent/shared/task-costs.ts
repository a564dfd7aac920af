// Records what the agent's probes and tasks cost.

export type TaskCost = Readonly<{ runs: number; failures: number; ms: number }>;

/** The totals since the agent started, for the metrics. */
export class TaskCosts {
  readonly byTask = new Map<string, TaskCost>();

  add(task: string, costMs: number, hasFailed = false): void {
    const { runs = 0, failures = 0, ms = 0 } = this.byTask.get(task) ?? {};
    this.byTask.set(task, { runs: runs + 1, failures: failures + Number(hasFailed), ms: ms + costMs });
  }
}
