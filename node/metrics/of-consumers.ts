/** The metrics of the binlog clients at this node's dump port, and of the named holds. */
import { GtidSet } from '../../mysql/gtid/gtid-set.ts';
import type { NodeStatus } from '../../proto/binlogsvr-types.ts';
import { flag, type Sample } from './measures.ts';

export function consumerSamples({ consumers = [], holds = [] }: NodeStatus): readonly Sample[] {
  return [
    { name: 'phxsql_consumers_connected', value: consumers.length },
    ...consumers.flatMap(({ user, serverId, lagMs, lagTransactions, lagBytes, gtidSet }): readonly Sample[] => {
      const labels = { user, server_id: String(serverId) };
      return [
        { name: 'phxsql_consumer_position_transactions', labels, value: GtidSet.parse(gtidSet).count() },
        { name: 'phxsql_consumer_lag_seconds', labels, value: lagMs / 1000 },
        { name: 'phxsql_consumer_lag_transactions', labels, value: lagTransactions },
        { name: 'phxsql_consumer_lag_bytes', labels, value: lagBytes },
      ];
    }),
    ...holds.flatMap(({ name: hold, behindBytes, cutOff }): readonly Sample[] => [
      { name: 'phxsql_log_hold_behind_bytes', labels: { hold }, value: behindBytes },
      { name: 'phxsql_log_hold_cut_off', labels: { hold }, value: flag(cutOff) },
    ]),
  ];
}
