import type { Durations } from '../../agent/timeline.ts';
import type { Sample } from './measures.ts';

export function agentSamples(durations: Durations): readonly Sample[] {
  return Object.entries(durations).map(
    ([cause, { counted }]): Sample => ({
      name: 'phxsql_failover_duration_seconds',
      labels: { cause },
      histogram: counted,
    }),
  );
}
