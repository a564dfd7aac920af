// The check of `phxsql doctor` for nodes whose MySQL is of a series that PhxSQL has not been tested with, or is far
// behind its series.
import { farBehindWarning, untestedSeriesWarning } from '../../../base/mysql-install.ts';
import type { Reply } from '../../../observe/status/reply.ts';
import { type Finding, warning } from './finding.ts';

const UNTESTED_REMEDY =
  'Use a tested series in production, or try this one on a test cluster with `phxsql chaos` first.';
const BEHIND_REMEDY =
  'Install a current release of the same series, or build the image with one (docs/DOCKER.md). Then restart the nodes in turn.';

export function judgeMysqlSeries(replies: ReadonlyMap<number, Reply>): readonly Finding[] {
  return [...replies].flatMap(([node, reply]) => {
    const version = 'status' in reply ? (reply.status.view.agent?.mysqlVersion ?? '') : '';
    const [untested, behind] = [untestedSeriesWarning(version), farBehindWarning(version)];
    if (untested !== null) return [warning('versions', node, `runs an untested MySQL. ${untested}`, UNTESTED_REMEDY)];
    return behind === null ? [] : [warning('versions', node, `runs an old MySQL. ${behind}`, BEHIND_REMEDY)];
  });
}
