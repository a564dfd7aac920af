// The check of `phxsql doctor` for nodes that run a MySQL release series which PhxSQL has not been tested with.
import { untestedSeriesWarning } from '../../base/mysql-install.ts';
import type { Reply } from '../../node/status/reply.ts';
import { type Finding, warning } from './finding.ts';

export function judgeMysqlSeries(replies: ReadonlyMap<number, Reply>): readonly Finding[] {
  return [...replies].flatMap(([node, reply]) => {
    const untested = 'status' in reply ? untestedSeriesWarning(reply.status.view.agent?.mysqlVersion ?? '') : null;
    if (untested === null) return [];
    const remedy = 'Use a tested series in production, or try this one on a test cluster with `phxsql chaos` first.';
    return [warning('versions', node, `runs an untested MySQL. ${untested}`, remedy)];
  });
}
