/**
 * Removes the GTIDs of another server that a dump has added with SET GTID_PURGED.
 *
 * They stand for no transaction of this server, but they look errant, so the node could never serve again with its data.
 * A load that is retried would stop every node in turn. The rows of such a dump are unlogged writes, and the mark for
 * those already protects them (tasks/watches/unlogged.ts). So a node with that mark drops the GTIDs and goes on.
 */

import { GtidSet } from '../../mysql/gtid/gtid-set.ts';
import { sqlText } from '../../mysqld/sql-text.ts';
import type { AgentContext } from '../shared/context.ts';
import { MysqldUnsafeError } from '../shared/errors.ts';
import { asUnsafe } from './recovery.ts';

const STATEMENT_MS_MAX = 10_000;

/** A tagged GTID counts under its server's UUID. */
const uuidsOf = (gtids: string): ReadonlySet<string> =>
  new Set(
    GtidSet.parse(gtids)
      .sids()
      .map((sid) => sid.replace(/:.*/, '')),
  );

/** Tells whether the log has no transaction of any server in `gtids`. */
export function areForeign({ views }: Pick<AgentContext, 'views'>, gtids: string): boolean {
  const view = views.lastView;
  return Boolean(view?.baseline) && uuidsOf(gtids).isDisjointFrom(uuidsOf(view?.gtidSet ?? ''));
}

export class DeclaredGtids {
  readonly #context: AgentContext;
  /** The GTIDs that were removed since the node was last a replica. If they are back, a binlog holds them. */
  #removed: string | null = null;

  constructor(context: AgentContext) {
    this.#context = context;
  }

  attached(): void {
    this.#removed = null;
  }

  /** Returns if these errant GTIDs have to stay. @throws MysqldUnsafeError, because mysqld rereads them only at its start */
  async remove(gtids: string): Promise<void> {
    const { server, admin, log } = this.#context;
    if (gtids === this.#removed || !areForeign(this.#context, gtids) || (await server.unlogged.read()) === null) return;
    // What was truncated from the binlog is a real transaction, which no client may see (I6).
    if (!(await server.binlog.removed()).intersect(GtidSet.parse(gtids)).isEmpty) return;
    const statements = [
      'SET GLOBAL offline_mode = ON',
      'SET GLOBAL innodb_flush_log_at_trx_commit = 1',
      'SET GLOBAL super_read_only = OFF',
      'SET SESSION sql_log_bin = OFF',
      `DELETE FROM mysql.gtid_executed WHERE source_uuid IN (${[...uuidsOf(gtids)].map(sqlText).join(', ')})`,
    ];
    await admin.work(statements, STATEMENT_MS_MAX).catch(asUnsafe("remove another server's GTIDs"));
    this.#removed = gtids;
    log.event('recovery', 'removed the GTIDs that SET GTID_PURGED had added; load dumps with phxsql import', { gtids });
    throw new MysqldUnsafeError("mysqld is restarted without another server's GTIDs");
  }
}
