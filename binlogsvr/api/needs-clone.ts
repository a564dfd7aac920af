// Decides whether the local mysqld lacks purged transactions, and so must be re-cloned.

import { GtidSet } from '../../mysql/gtid/gtid-set.ts';
import type { AgentReport } from '../../proto/binlogsvr-types.ts';

/** A longer list of missing GTIDs is cut, because people read it. */
const MISSING_CHARS_MAX = 200;

/** An agent reports no GTIDs until its mysqld has started. That must not be taken for an empty MySQL. */
const hasLooked = ({ gtidExecuted, role }: AgentReport): boolean =>
  gtidExecuted !== '' || role === 'replica' || role === 'master';

/**
 * Returns the GTIDs that the node's MySQL is sure to have, or null if the agent has not checked yet. `executed` are the
 * GTIDs of the report. If a starting MySQL were taken for an empty one, every log would stop waiting for it. A clone in
 * progress is sure to bring what it began with, so the log has to be kept only from there.
 *
 * @throws PhxError GTID_INVALID
 */
export function sureToHave(report: AgentReport, executed: GtidSet): GtidSet | null {
  const cloneBase = report.cloneBase ?? '';
  if (cloneBase !== '') return GtidSet.parse(cloneBase);
  return hasLooked(report) ? executed : null;
}

/**
 * Returns why the node's MySQL cannot follow the log any more, or ''. `purged` are the GTIDs that the log no longer
 * holds. It returns '' until the agent has checked its mysqld.
 */
export function needsClone(report: AgentReport | null, executed: GtidSet, purged: GtidSet): string {
  if (report === null || !hasLooked(report) || purged.isSubsetOf(executed)) return '';
  const missing = purged.subtract(executed).toString();
  const text = missing.length > MISSING_CHARS_MAX ? `${missing.slice(0, MISSING_CHARS_MAX)}...` : missing;
  return `this node's MySQL lacks transactions the log no longer holds: ${text}`;
}
