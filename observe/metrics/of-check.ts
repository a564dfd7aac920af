import { checkStateOf, differencesIn, differingFrom, isAlarm } from '../../base/check/check-state.ts';
import type { NodeStatus } from '../../proto/binlogsvr-types.ts';
import { damageStatusOf } from '../status/data/damage-status.ts';
import { flag, type Sample } from './measures.ts';

/** What the background check has found. Metrics need no token, so they name no table. */
export function checkSamples({ check, view }: NodeStatus): readonly Sample[] {
  const { findings, last, stalled } = checkStateOf(check?.json ?? '');
  const ofPass: readonly Sample[] =
    last === null
      ? []
      : [
          { name: 'phxsql_check_pass_end_timestamp_seconds', value: last.endedAt / 1000 },
          { name: 'phxsql_check_pass_duration_seconds', value: Math.max(0, last.endedAt - last.beganAt) / 1000 },
          { name: 'phxsql_check_pass_tables', value: last.tables },
          { name: 'phxsql_check_pass_rows', value: last.rows },
          { name: 'phxsql_check_pass_differences', value: last.differences },
          { name: 'phxsql_check_pass_skipped', value: last.skippedCount },
          { name: 'phxsql_check_pass_nodes_left_out', value: last.leftOut.length },
        ];
  return [
    { name: 'phxsql_check_differences', value: differencesIn(findings).filter(isAlarm).length },
    { name: 'phxsql_check_fulltext_warnings', value: findings.filter((each) => !isAlarm(each)).length },
    { name: 'phxsql_check_node_differs', value: flag(differingFrom(findings, view.master).includes(view.node)) },
    { name: 'phxsql_check_node_unproved', value: flag(view.trust?.unproved.includes(view.node) === true) },
    {
      name: 'phxsql_unreadable_tables',
      value: damageStatusOf([view], findings).filter(({ node }) => node === view.node).length,
    },
    { name: 'phxsql_unlogged_writes', value: flag(Boolean(view.agent?.unlogged)) },
    { name: 'phxsql_check_stalled', value: flag(stalled !== '') },
    ...ofPass,
  ];
}
