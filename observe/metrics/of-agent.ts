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
