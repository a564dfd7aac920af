// Answers SHOW BINARY LOG STATUS, SHOW BINARY LOGS and SHOW BINLOG EVENTS from the log.

import {
  EVENT_TYPE,
  isGtidEvent,
  parseEventHeader,
  parseFormatDescription,
  parseGtidEvent,
  parseQuery,
  parseRotate,
  parseXid,
} from '../../../mysql/binlog/binlog-event.ts';
import { endsStatement, tableIdOf, tableNameOf } from '../../../mysql/binlog/rows-event.ts';
import { GtidSet } from '../../../mysql/gtid/gtid-set.ts';
import {
  type BinlogStatement,
  COLUMNS_OF,
  type ShowEvents,
  statusTable,
} from '../../../mysql/source/binlog-statements.ts';
import type { Table, TableRow } from '../../../mysql/source/table.ts';
import { DumpStream, dumpFileName } from '../dump-stream.ts';
import { FILE_START } from './log-files.ts';
import { checkedStart, type StartContext } from './requested-start.ts';

/** A longer statement is cut in the column Info. */
const INFO_LENGTH_MAX = 16 * 1024;
/** A piece of SHOW BINLOG EVENTS ends after this many rows, or bytes of events. The events that OFFSET skips count too. */
const PIECE_MAX = { rows: 256, bytes: 64 * 1024 } as const;

/** The names that MySQL gives the types of events that the log can hold. */
const TYPE_NAMES: Readonly<Record<number, string>> = {
  [EVENT_TYPE.QUERY]: 'Query',
  [EVENT_TYPE.FORMAT_DESCRIPTION]: 'Format_desc',
  [EVENT_TYPE.XID]: 'Xid',
  [EVENT_TYPE.TABLE_MAP]: 'Table_map',
  [EVENT_TYPE.INCIDENT]: 'Incident',
  [EVENT_TYPE.ROWS_QUERY]: 'Rows_query',
  [EVENT_TYPE.WRITE_ROWS]: 'Write_rows',
  [EVENT_TYPE.UPDATE_ROWS]: 'Update_rows',
  [EVENT_TYPE.DELETE_ROWS]: 'Delete_rows',
  [EVENT_TYPE.GTID]: 'Gtid',
  [EVENT_TYPE.XA_PREPARE]: 'XA_prepare',
  [EVENT_TYPE.PARTIAL_UPDATE_ROWS]: 'Update_rows_partial',
  [EVENT_TYPE.TRANSACTION_PAYLOAD]: 'Transaction_payload',
  [EVENT_TYPE.GTID_TAGGED]: 'Gtid_tagged_log_event',
};

/** @throws PhxError PURGED if SHOW BINLOG EVENTS names a position that is not in the log */
export async function binlogTable(context: StartContext, statement: BinlogStatement): Promise<Table> {
  const { source, files } = context;
  const columns = COLUMNS_OF[statement.kind];
  switch (statement.kind) {
    case 'status':
      return statusTable(await files.positionOf(source.state));
    case 'logs':
      return { columns, pieces: [(await files.list()).map(({ name, end }) => [name, end ?? FILE_START, 'No'])] };
    case 'replica status':
      return { columns, pieces: [] };
    case 'events':
      return { columns, pieces: await eventRows(context, statement) };
  }
}

async function eventRows(context: StartContext, statement: ShowEvents): Promise<Table['pieces']> {
  const { source, files } = context;
  const name = statement.file || ((await files.list())[0]?.name ?? '');
  const { file: cut } = await files.begin();
  const isCut = cut !== null && dumpFileName(cut.epoch, cut.name) === name;
  // A file whose start is purged is shown from its first retained event, where a dump can start.
  const asked = isCut && statement.from <= FILE_START ? '' : name;
  const start = await checkedStart(context, { kind: 'file', name: asked, position: statement.from });
  const stream = await DumpStream.open(source, start, { serverId: 0, crc: true, readBytes: PIECE_MAX.bytes });
  return rowsOf(stream, { ...statement, file: name }, !isCut && statement.from <= FILE_START);
}

async function* rowsOf(stream: DumpStream, statement: ShowEvents, withHeader: boolean): AsyncGenerator<TableRow[]> {
  const { file, offset, limit } = statement;
  let seen = 0;
  let bytes = 0;
  let rows: TableRow[] = [];
  for await (const events of stream.events()) {
    let ended = false;
    for (const event of events) {
      const { type, size, serverId, logPos } = parseEventHeader(event);
      const isHeader = type === EVENT_TYPE.FORMAT_DESCRIPTION;
      ended = seen >= offset + limit || (type === EVENT_TYPE.ROTATE && parseRotate(event).file !== file);
      if (ended) break;
      if (type === EVENT_TYPE.ROTATE || (isHeader && !withHeader)) continue;
      seen += 1;
      bytes += size;
      const end = isHeader ? FILE_START + size : logPos;
      if (seen > offset)
        rows.push([file, end - size, TYPE_NAMES[type] ?? 'Unknown', serverId, end, infoOf(event, type)]);
    }
    if (ended) break;
    if (events.length > 0 && rows.length < PIECE_MAX.rows && bytes < PIECE_MAX.bytes) continue;
    yield rows;
    rows = [];
    bytes = 0;
  }
  yield rows;
}

function infoOf(event: Buffer, type: number): string {
  if (isGtidEvent(type)) {
    const { gtid } = parseGtidEvent(event);
    return `SET @@SESSION.GTID_NEXT= '${gtid === null ? 'ANONYMOUS' : GtidSet.of(gtid)}'`;
  }
  switch (type) {
    case EVENT_TYPE.FORMAT_DESCRIPTION:
      return `Server ver: ${parseFormatDescription(event).serverVersion}, Binlog ver: 4`;
    case EVENT_TYPE.QUERY: {
      // A character has up to three bytes for each unit of its length.
      const { database, sql } = parseQuery(event, true, 3 * INFO_LENGTH_MAX);
      const use = database === '' || /^(BEGIN|COMMIT)$/.test(sql) ? '' : `use \`${database}\`; `;
      return `${use}${sql.slice(0, INFO_LENGTH_MAX)}`;
    }
    case EVENT_TYPE.XID:
      return `COMMIT /* xid=${parseXid(event)} */`;
    case EVENT_TYPE.TABLE_MAP: {
      const { schema, table } = tableNameOf(event);
      return `table_id: ${tableIdOf(event)} (${schema}.${table})`;
    }
    case EVENT_TYPE.WRITE_ROWS:
    case EVENT_TYPE.UPDATE_ROWS:
    case EVENT_TYPE.DELETE_ROWS:
    case EVENT_TYPE.PARTIAL_UPDATE_ROWS:
      return `table_id: ${tableIdOf(event)}${endsStatement(event) ? ' flags: STMT_END_F' : ''}`;
    default:
      return '';
  }
}
