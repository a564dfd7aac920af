/** Turns a fresh CLONE into the data directory of a cleanly stopped server, and reads which transactions it holds. */
import { readdir, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { sqlText } from '../../agent/mysqld/sql-text.ts';
import { PhxError } from '../../base/errors.ts';
import { ruleHolds } from '../../base/rules.ts';
import { GtidSet } from '../../mysql/gtid/gtid-set.ts';
import { type DataCopy, gtidExecutedOf, removeScratchLogs, startScratchServer } from '../scratch-server.ts';

/** The node's own log. */
export type LogReader = Readonly<{
  /** Returns the GTIDs of everything that the cluster has committed so far. */
  committed: () => Promise<GtidSet>;
  /** Returns what a mysqld with this gtid_executed holds without listing it (binlogsvr/api/prefix-holes.ts). */
  holes: (executed: GtidSet) => Promise<GtidSet>;
}>;

/** Returns exactly the transactions that a copy with this gtid_executed holds. @throws PhxError DIVERGED */
export async function positionOf(executed: GtidSet, log: LogReader): Promise<GtidSet> {
  const errant = executed.subtract(await log.committed());
  if (!errant.isEmpty && ruleHolds('backup-holds-only-the-log')) {
    throw new PhxError('DIVERGED', `The copy holds ${errant}, which the cluster's log does not have.`, {
      hint: 'That node is about to be repaired. Check `phxsql status`, and try again.',
    });
  }
  return ruleHolds('backup-lists-all-it-holds') ? executed.union(await log.holes(executed)) : executed;
}

/** Opening the copy applies its redo log, which also proves that MySQL can open it. */
export async function settleCopy(copy: DataCopy, log: LogReader): Promise<GtidSet> {
  await using server = await startScratchServer(copy, 'unlogged');
  const executed = GtidSet.parse(await gtidExecutedOf(server));
  const held = await positionOf(executed, log);
  const holes = held.subtract(executed);
  if (!holes.isEmpty) await server.query(`SET GLOBAL gtid_purged = ${sqlText(`+${holes}`)}`);
  await server.query('RESET REPLICA ALL');
  await server.stop();
  await removeScratchLogs(copy.datadir);
  // MySQL makes these anew. Without auto.cnf, every restored server gets a UUID of its own.
  const spare = (await readdir(join(copy.datadir, '#innodb_redo')).catch(() => []))
    .filter((name) => name.endsWith('_tmp'))
    .map((name) => join('#innodb_redo', name));
  for (const name of ['auto.cnf', '#clone', ...spare]) {
    await rm(join(copy.datadir, name), { recursive: true, force: true });
  }
  return held;
}
