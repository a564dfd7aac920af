// Deals with a former master whose data holds transactions that its gtid_executed has lost.

import { reasonOf } from '../../base/errors.ts';
import { ruleHolds } from '../../base/rules.ts';
import { parseGtid } from '../../mysql/gtid/gtid.ts';
import { GtidSet } from '../../mysql/gtid/gtid-set.ts';
import type { Probe } from '../../mysqld/mysqld-admin.ts';
import type { View } from '../../proto/binlogsvr-types.ts';
import type { AgentContext } from '../shared/context.ts';
import { MysqldUnsafeError, NeedsRepairError } from '../shared/errors.ts';
import { addToExecuted } from './prefix-holes.ts';

/*
 * InnoDB stores a GTID in the undo log of its transaction, and a thread copies the new ones to mysql.gtid_executed every
 * 100 ms. When mysqld rotates its binlog or begins to shut down, it claims the GTIDs that are not copied yet, and then
 * inserts them itself (Gtid_state::save_gtids_of_last_binlog_into_table in MySQL's source). InnoDB's thread skips the
 * claimed ones and counts them as saved. If mysqld crashes before its insert is on disk, only the binlog has them, and
 * an unsynced master's binlog is discarded. The log would then send those transactions a second time.
 *
 * Any signal can begin a rotation, and neither the binlog nor SQL tells this crash from one that lost the transactions.
 * The redo log does, so recovery notes from it a commit that mysqld must list when it is back.
 */

const ADD_MS_MAX = 30_000;

/** Runs while mysqld is dead, before a truncation or the discarding of the binlog changes its server_uuid. */
export async function noteLastCommit({ server }: AgentContext): Promise<void> {
  if (!(await server.binlog.isUnsynced()) || !ruleHolds('crash-at-rotation-is-doubted')) return;
  await server.lastCommit.note();
}

/**
 * Checks that mysqld lists the noted commit. If it does not, the node is re-cloned. A node that has no other to clone
 * from trusts its redo log, adds the GTID and warns; this returns true then. The prefix rule adds the GTIDs before it.
 */
export async function checkLastCommit(context: AgentContext, probe: Probe, view: View): Promise<boolean> {
  const { server, admin, options, log } = context;
  const { lastCommit } = server;
  const gtid = await lastCommit.noted();
  if (gtid === '') return false;
  const { uuid, gno } = parseGtid(gtid);
  const isLost = (GtidSet.parse(probe.gtidExecuted).intervalsOf(uuid).at(-1) ?? 0) < gno;
  if (isLost) {
    const what = `mysqld crashed while it rotated its binlog or shut down, and lost the GTIDs of its last commits, up to ${gtid}`;
    const withMysql = (view.members ?? []).filter(({ kind }) => kind !== 'witness');
    const isAlone = withMysql.length === 1 && withMysql[0]?.node === options.self.id;
    if (!isAlone) throw new NeedsRepairError(what, { kind: 'lostGtids' });
    const warning =
      `${what}. There is no other node to clone from. The redo log shows these transactions as committed, so they ` +
      'were not applied again. Check the rows that were written just before the crash';
    await lastCommit.warn(warning);
    log.event('recovery', warning, { gtid });
    await admin.work([addToExecuted(gtid, probe)], ADD_MS_MAX).catch((error: unknown) => {
      throw new MysqldUnsafeError(`add ${gtid} to gtid_executed: ${reasonOf(error)}`, error);
    });
  }
  await lastCommit.forget();
  return isLost;
}
