/** Finds the transactions in a source's binlog that write only to tables that the standby ignores, such as a heartbeat. */

import { GtidSet } from '../../mysql/gtid/gtid-set.ts';
import type { SourceSession } from '../../mysqld/host/connections/source-session.ts';
import type { Row } from '../../mysqld/mysqld-admin.ts';
import { sqlText } from '../../mysqld/sql-text.ts';

/** A source with more events than this between two looks is busy, and they need not all be read. */
const EVENTS_MAX = 200;

export class ProviderWrites {
  readonly #session: SourceSession;
  readonly #tables: readonly string[];
  #from: Row | undefined;
  #found = GtidSet.EMPTY;

  /** `tables` are names in schema mysql. */
  constructor(session: SourceSession, tables: readonly string[]) {
    this.#session = session;
    this.#tables = tables;
  }

  /** Returns those that it has seen since the first call. One that it misses only makes the source look busier. */
  async poll(): Promise<GtidSet> {
    const from = this.#from;
    this.#from = await this.#session.binlogStatus();
    if (from === undefined || from['File'] !== this.#from?.['File'] || from['Position'] === this.#from?.['Position'])
      return this.#found;
    const events = await this.#session.query(
      `SHOW BINLOG EVENTS IN ${sqlText(String(from['File']))} FROM ${Number(from['Position'])} LIMIT ${EVENTS_MAX}`,
    );
    this.#found = this.#found.union(writesOnlyTo(this.#tables, events));
    return this.#found;
  }
}

/** `events` are rows of SHOW BINLOG EVENTS. A transaction counts only if its end is among them. */
export function writesOnlyTo(tables: readonly string[], events: readonly Row[]): GtidSet {
  const isIgnored = (name: string | undefined): boolean => name !== undefined && tables.includes(name);
  let found = GtidSet.EMPTY;
  let gtid: string | undefined;
  for (const event of events) {
    const [type, info] = [String(event['Event_type']), String(event['Info'])];
    if (type.startsWith('Gtid')) gtid = /'(.*)'/.exec(info)?.[1];
    else if (type === 'Xid' || info === 'COMMIT') found = gtid === undefined ? found : found.add(gtid);
    else if (type === 'Table_map' && !isIgnored(/\(mysql\.(.*)\)$/.exec(info)?.[1])) gtid = undefined;
    // Some services log their heartbeat as a statement.
    else if (type === 'Query' && info !== 'BEGIN' && !isIgnored(STATEMENT.exec(info)?.[1])) gtid = undefined;
    else if (type === 'Transaction_payload') gtid = undefined;
  }
  return found;
}

const STATEMENT = /^(?:use `\w+`; )?(?:INSERT INTO|REPLACE INTO|UPDATE|DELETE FROM) `?mysql`?\.`?(\w+)/i;
