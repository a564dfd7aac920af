/** The metrics of the binlog clients at this node's dump port, and of the named holds. */
import { cdcAccountOfHold } from '../../base/accounts.ts';
import { GtidSet } from '../../mysql/gtid/gtid-set.ts';
import type { NodeStatus } from '../../proto/binlogsvr-types.ts';
import { flag, type Sample } from './measures.ts';

const holdLabels = (name: string): Readonly<{ hold: string }> => ({
  hold: cdcAccountOfHold(name) === null ? name : 'cdc',
});

export function consumerSamples({ consumers = [], holds = [] }: NodeStatus): readonly Sample[] {
  return [
    { name: 'phxsql_consumers_connected', value: consumers.length },
    ...consumers.flatMap(({ serverId, lagMs, lagTransactions, lagBytes, gtidSet }): readonly Sample[] => {
      const labels = { server_id: String(serverId) };
      return [
        { name: 'phxsql_consumer_position_transactions', labels, value: GtidSet.parse(gtidSet).count() },
        { name: 'phxsql_consumer_lag_seconds', labels, value: lagMs / 1000 },
        { name: 'phxsql_consumer_lag_transactions', labels, value: lagTransactions },
        { name: 'phxsql_consumer_lag_bytes', labels, value: lagBytes },
      ];
    }),
    ...holds.flatMap(({ name, behindBytes, cutOff }): readonly Sample[] => [
      { name: 'phxsql_log_hold_behind_bytes', labels: holdLabels(name), value: behindBytes },
      { name: 'phxsql_log_hold_cut_off', labels: holdLabels(name), value: flag(cutOff) },
    ]),
  ];
}
