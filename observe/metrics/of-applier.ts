import type { AgentReport } from '../../proto/binlogsvr-types.ts';
import type { Sample } from './measures.ts';

/**
 * The error at which the node's applier has stopped, in labels that an alert can quote. There is one series at most.
 */
export function applierSamples(agent: AgentReport | null): readonly Sample[] {
  if (!agent?.applierError) return [];
  const { gtid, errno } = agent.applierError;
  return [{ name: 'phxsql_applier_error', labels: { gtid, errno: String(errno) }, value: 1 }];
}
