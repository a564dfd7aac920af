// Recognises the SHOW statements that describe a source's binlog, and defines the columns of their results.

import type { Column, Table } from './table.ts';

/** `file` is '' for the first file, and `limit` is infinite if the statement has none. */
export type ShowEvents = Readonly<{ kind: 'events'; file: string; from: number; offset: number; limit: number }>;

export type BinlogStatement =
  Readonly<{ kind: 'status' }> | Readonly<{ kind: 'logs' }> | Readonly<{ kind: 'replica status' }> | ShowEvents;

/** A place between two transactions, with the GTIDs of everything before it. */
export type BinlogPosition = Readonly<{ file: string; position: number; gtidSet: string }>;

const EVENTS =
  /^SHOW BINLOG EVENTS(?: IN ?(?:'([^']*)'|"([^"]*)"))?(?: FROM (\d+))?(?: LIMIT (\d+)(?: ?, ?(\d+)| OFFSET (\d+))?)?$/i;

/**
 * Returns null for any other statement. `sql` has no comments and no closing semicolon. The spellings that newer
 * versions of MySQL have dropped are accepted too.
 */
export function parseBinlogStatement(sql: string): BinlogStatement | null {
  const text = sql.trim().replace(/\s+/g, ' ');
  if (/^SHOW (BINARY LOG|MASTER) STATUS$/i.test(text)) return { kind: 'status' };
  if (/^SHOW (BINARY|MASTER) LOGS$/i.test(text)) return { kind: 'logs' };
  if (/^SHOW (REPLICA|SLAVE) STATUS$/i.test(text)) return { kind: 'replica status' };
  const events = EVENTS.exec(text);
  if (events === null) return null;
  const [, single, double, from = '4', first, afterComma, afterOffset] = events;
  return {
    kind: 'events',
    file: single ?? double ?? '',
    from: Number(from),
    offset: Number((afterComma === undefined ? afterOffset : first) ?? 0),
    limit: Number(afterComma ?? first ?? Number.POSITIVE_INFINITY),
  };
}

const text = (name: string): Column => ({ name, type: 'text' });
const number = (name: string): Column => ({ name, type: 'number' });

export const COLUMNS_OF: Readonly<Record<BinlogStatement['kind'], readonly Column[]>> = {
  status: [text('File'), number('Position'), ...['Binlog_Do_DB', 'Binlog_Ignore_DB', 'Executed_Gtid_Set'].map(text)],
  logs: [text('Log_name'), number('File_size'), text('Encrypted')],
  // The result never has a row, because the cluster appears as a source that replicates from nobody.
  'replica status': [text('Replica_IO_State'), text('Source_Host'), text('Source_User'), number('Source_Port')],
  events: [
    text('Log_name'),
    number('Pos'),
    text('Event_type'),
    number('Server_id'),
    number('End_log_pos'),
    text('Info'),
  ],
};

/** The result of SHOW BINARY LOG STATUS. */
export function statusTable({ file, position, gtidSet }: BinlogPosition): Table {
  return { columns: COLUMNS_OF.status, pieces: [[[file, position, '', '', gtidSet]]] };
}
