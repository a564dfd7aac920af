// Remembers the tables whose rows are repaired for the node's own mysqld (mysql/binlog/applier/row-repair.ts).

import type { TableRepair } from '../../mysql/binlog/applier/stale-rows.ts';
import type { AgentReport } from '../../proto/binlogsvr-types.ts';

/**
 * The agent read the keys of these tables from its mysqld, so the list is good only until the schema may have changed:
 * until a DDL is sent, or that mysqld ends or stops being a replica. A stream uses the list that it finds at its start.
 */
export class RepairedTables {
  #tables: readonly TableRepair[] = [];
  #mysqldPid = 0;

  get tables(): readonly TableRepair[] {
    return this.#tables;
  }

  reported({ role, mysqldPid, repairs }: Pick<AgentReport, 'role' | 'mysqldPid' | 'repairs'>): void {
    if (role !== 'replica' || mysqldPid !== this.#mysqldPid) this.#tables = [];
    this.#mysqldPid = mysqldPid;
    if (repairs) this.#tables = repairs.tables;
  }

  /** A stream has sent a DDL. A list that came after its start is about the place where the next stream starts. */
  forget(tables: readonly TableRepair[]): void {
    if (tables === this.#tables) this.#tables = [];
  }
}
