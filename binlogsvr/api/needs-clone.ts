import { GtidSet } from '../../mysql/gtid/gtid-set.ts';
import type { AgentReport } from '../../proto/binlogsvr-types.ts';

/** Longer lists of what is missing are cut: it is for people to read. */
const MISSING_CHARS_MAX = 200;

/** Until an agent has asked its mysqld, which takes a while to start, it tells no GTIDs: that is not a MySQL without any. */
const hasLooked = ({ gtidExecuted, role }: AgentReport): boolean =>
  gtidExecuted !== '' || role === 'replica' || role === 'master';

/**
 * What the node's MySQL is sure to have for good; null: nobody has looked. `executed`: GTIDs of the report. Taken for one that holds nothing, a
 * MySQL that is being started would be left behind by all logs. Of a copy that is under way what it began with is sure to arrive: what the
 * log has to be kept for lies behind it.
 *
 * @throws PhxError GTID_INVALID
 */
export function sureToHave(report: AgentReport, executed: GtidSet): GtidSet | null {
  const cloneBase = report.cloneBase ?? '';
  if (cloneBase !== '') return GtidSet.parse(cloneBase);
  return hasLooked(report) ? executed : null;
}

/**
 * Why the node's MySQL cannot follow the log any more, in words; '' if it can. `purged`: the GTIDs of what the log does not
 * hold. Before an agent has looked into its mysqld nothing is said.
 */
export function needsClone(report: AgentReport | null, executed: GtidSet, purged: GtidSet): string {
  if (report === null || !hasLooked(report) || purged.isSubsetOf(executed)) return '';
  const missing = purged.subtract(executed).toString();
  const text = missing.length > MISSING_CHARS_MAX ? `${missing.slice(0, MISSING_CHARS_MAX)}...` : missing;
  return `this node's MySQL lacks transactions the log no longer holds: ${text}`;
}
