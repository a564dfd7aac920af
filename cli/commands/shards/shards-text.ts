// Shows the state of all shards in one table.

import { countOf, durationText } from '../../../base/text/wording.ts';
import type { ClusterStatus } from '../../../observe/status/status.ts';
import type { Verdict } from '../../../observe/status/verdict.ts';
import { columns } from '../../status-text.ts';
import type { Shard } from './shards-file.ts';

/** One element of `shards` in the output of `phxsql shards status --json`. Scripts depend on the names. */
export type ShardStatus = Omit<Shard, 'where'> & Readonly<{ verdict: Verdict; status: ClusterStatus }>;

const STATES: Readonly<Record<Verdict['severity'], string>> = {
  ok: 'healthy',
  warning: 'warning',
  critical: 'no writes',
};

export function shardsText(shards: readonly ShardStatus[]): string {
  const writing = shards.filter(({ status }) => status.master !== null).length;
  const table = columns([['shard', 'keys', 'state', 'master', 'nodes up', 'largest lag'], ...shards.map(rowOf)]);
  const problems = shards
    .filter(({ verdict }) => verdict.severity !== 'ok')
    .map(({ name, verdict }) => `${name}: ${verdict.text} ${verdict.next}`.trimEnd());
  const summary = `Writes work on ${writing} of ${countOf(shards.length, 'shard')}.`;
  return [summary, '', ...table, ...(problems.length === 0 ? [] : ['', ...problems])].join('\n');
}

function rowOf({ name, modulus, remainder, verdict, status }: ShardStatus): readonly string[] {
  const { master, nodes } = status;
  const lags = nodes.flatMap(({ id, lagMs }) => (id === master || lagMs === null ? [] : [lagMs]));
  return [
    name,
    `key mod ${modulus} = ${remainder}`,
    STATES[verdict.severity],
    master === null ? '-' : `node ${master}`,
    `${nodes.filter(({ serving }) => serving).length} of ${nodes.length}`,
    lags.length === 0 ? '-' : durationText(Math.max(...lags)),
  ];
}
