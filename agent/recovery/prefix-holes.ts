// Adds to gtid_executed the transactions that mysqld holds but does not list.

import { PhxError, reasonOf } from '../../base/errors.ts';
import { ruleHolds } from '../../base/rules.ts';
import { batchHoles } from '../../mysql/gtid/batch-gtids.ts';
import { GtidSet } from '../../mysql/gtid/gtid-set.ts';
import type { Probe } from '../../mysqld/mysqld-admin.ts';
import { sqlText } from '../../mysqld/sql-text.ts';
import type { AgentContext } from '../shared/context.ts';
import { MysqldUnsafeError, RetryLaterError } from '../shared/errors.ts';

/** This reads the log, which takes minutes for 16 GiB of XA transactions. */
const POLL_MS_MAX = 600_000;
const CLOSE_MS_MAX = 30_000;

/**
 * A mysqld that was restarted or cloned may hold transactions that its gtid_executed does not list
 * (binlogsvr/api/prefix-holes.ts). If it were attached like that, the log would send them a second time. So the agent
 * first adds them with SET gtid_purged = '+…', which writes them to mysql.gtid_executed, works on a read-only server
 * and waits for no ack. Returns true if there were any.
 */
export async function closePrefixHoles(context: AgentContext, probe: Probe): Promise<boolean> {
  const { options, admin, log, say } = context;
  if (!ruleHolds('holes-are-closed-before-attach')) return false;
  say('checking gtid_executed for gaps against the log');
  const executed = GtidSet.parse(probe.gtidExecuted);
  const noted = await purgedAndNoted(context, executed);
  let holes: string;
  try {
    const rest = await options.client.prefixHoles(executed.union(noted).toString(), POLL_MS_MAX);
    holes = noted.union(GtidSet.parse(rest)).toString();
  } catch (error) {
    // The node will be found to lack purged transactions, and cloned.
    if (error instanceof PhxError && error.code === 'PURGED') return false;
    throw new RetryLaterError(`checking gtid_executed for gaps against the log: ${reasonOf(error)}`);
  }
  if (holes === '') return false;
  // A GTID that an applier currently owns cannot be added, so replication is stopped first. That is skipped for members
  // of batches, which no applier owns, because stopping could wait for a long DDL.
  const stop = GtidSet.parse(holes).isSubsetOf(batchHoles(executed)) ? [] : ['STOP REPLICA'];
  try {
    await admin.work([...stop, addToExecuted(holes, probe)], CLOSE_MS_MAX);
  } catch (error) {
    throw new MysqldUnsafeError(`close the holes in gtid_executed: ${reasonOf(error)}`, error);
  }
  log.info('closed holes in gtid_executed: mysqld has these transactions but did not list them', { holes });
  return true;
}

/**
 * Returns the statement that adds `holes` to gtid_executed. It can be repeated, and it adds nothing on a server that
 * has executed less than at `probe`, where the holes were found.
 */
export function addToExecuted(holes: string, probe: Probe): string {
  const seen = GtidSet.parse(probe.gtidExecuted)
    .subtract(GtidSet.parse(probe.batchHoles ?? ''))
    .toString();
  const wanted = `IF(GTID_SUBSET(${sqlText(seen)}, @@GLOBAL.gtid_executed), ${sqlText(holes)}, '')`;
  return `SET GLOBAL gtid_purged = CONCAT('+', GTID_SUBTRACT(${wanted}, @@GLOBAL.gtid_executed))`;
}

/**
 * The log cannot always tell whether mysqld has executed what was purged. On an unsynced master, and while XA is in
 * use, the agent keeps a note of what mysqld has on disk (upkeep/executed-note.ts). Returns the purged GTIDs that mysqld
 * does not list, if that note covers all of them.
 */
async function purgedAndNoted({ views, server }: AgentContext, executed: GtidSet): Promise<GtidSet> {
  const purged = GtidSet.parse(views.view?.purged ?? '').subtract(executed);
  if (purged.isEmpty) return purged;
  return purged.isSubsetOf(GtidSet.parse(await server.noted())) ? purged : GtidSet.EMPTY;
}
