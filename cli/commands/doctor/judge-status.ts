import type { NodeId } from '../../../base/brands.ts';
import { keyRemedy } from '../../../mysqld/objects/keyless-tables.ts';
import { timeZoneRemedy } from '../../../mysqld/objects/session-dependence.ts';
import { backupText } from '../../../observe/status/backup-status.ts';
import { checkText } from '../../../observe/status/data/check-status.ts';
import type { Reply } from '../../../observe/status/reply.ts';
import { type ClusterStatus, takesWrites } from '../../../observe/status/status.ts';
import { problemsOf } from '../../../observe/status/verdict.ts';
import { type Finding, ok, warning } from './finding.ts';

/** Turns every problem that `phxsql status` shows into a finding. Both commands get them from problemsOf. */
export function judgeStatus(
  status: ClusterStatus,
  replies: ReadonlyMap<NodeId, Reply>,
  where: string,
): readonly Finding[] {
  const isOfMysql = (node: number, what: string): boolean => {
    const reply = replies.get(node as NodeId);
    return reply !== undefined && 'status' in reply && reply.status.view.agent?.warnings?.includes(what) === true;
  };
  const problems = problemsOf(status, where).map(({ level, check, node, what, next }) => ({
    level,
    check: isOfMysql(node, what) ? 'mysql' : check,
    node,
    what,
    remedy: next || (keyRemedy(what) ?? timeZoneRemedy(what) ?? SEE_WARNING),
  }));
  return [
    ...problems,
    ...(status.master === null || !takesWrites(status)
      ? []
      : [ok('master', status.master, 'is the master and accepts writes')]),
    ...status.nodes.filter(({ serving }) => serving).map(({ id }) => ok('service', id, 'is in service')),
    ...(status.activity ?? []).map(({ text, remedy }) =>
      remedy === '' ? ok('activity', 0, text) : warning('activity', 0, `on the master, ${text}`, remedy),
    ),
    ...(status.backup === undefined ? [] : [ok('backup', 0, backupText(status.backup))]),
    ...(status.check === undefined ? [] : [ok('last pass', 0, checkText(status.check))]),
  ];
}

/** The remedy of a warning that says what to do in its own text. It is not printed. */
export const SEE_WARNING = 'do what the warning says';
