import type { TaskCosts } from '../../agent/shared/task-costs.ts';
import type { Durations } from '../../agent/shared/timeline.ts';
import type { Sample } from './measures.ts';

/** The agent's metrics: how long each failover took, by its cause. */
export function agentSamples(durations: Durations): readonly Sample[] {
  return Object.entries(durations).map(
    ([cause, { counted }]): Sample => ({
      name: 'phxsql_failover_duration_seconds',
      labels: { cause },
      histogram: counted,
    }),
  );
}

export function taskSamples({ byTask }: TaskCosts): readonly Sample[] {
  return [...byTask].flatMap(([task, { runs, failures, ms }]): Sample[] => [
    { name: 'phxsql_task_runs_total', labels: { task }, value: runs },
    { name: 'phxsql_task_failures_total', labels: { task }, value: failures },
    { name: 'phxsql_task_seconds_total', labels: { task }, value: ms / 1000 },
  ]);
}
