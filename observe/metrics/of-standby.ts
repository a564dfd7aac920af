import type { AgentReport } from '../../proto/binlogsvr-types.ts';
import type { Sample } from './measures.ts';

/** How the master of a standby cluster follows its source. No other node has these series. */
export function standbySamples(agent: AgentReport | null): readonly Sample[] {
  if (!agent?.following) return [];
  const { state, lagMs, behindMs = 0 } = agent.following;
  return [
    { name: 'phxsql_standby_following', value: state === 'following' ? 1 : 0 },
    { name: 'phxsql_standby_lag_seconds', value: Math.max(lagMs, behindMs) / 1000 },
  ];
}

/** How the old server follows the cluster. Only the master of a cluster with a way back has these series. */
export function wayBackSamples(agent: AgentReport | null): readonly Sample[] {
  if (!agent?.wayBack) return [];
  const { fault, lagMs } = agent.wayBack;
  if (fault !== '') return [{ name: 'phxsql_way_back_following', value: 0 }];
  return [
    { name: 'phxsql_way_back_following', value: 1 },
    { name: 'phxsql_way_back_lag_seconds', value: lagMs / 1000 },
  ];
}
