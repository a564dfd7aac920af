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
