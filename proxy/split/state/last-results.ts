// Saves what a client may still ask about its last statements, before its session leaves the master that ran them.

import { PhxError } from '../../../base/errors.ts';
import { CAPABILITY, hasCapability } from '../../../mysql/protocol/capabilities.ts';
import { encodeResultSet } from '../../../mysql/protocol/result.ts';
import type { BackendSession } from '../connections/backend-session.ts';
import { select } from '../connections/own-sql.ts';
import { Reply } from '../connections/reply.ts';
import { ServerRefused } from '../connections/server-connection.ts';

/** The numbers are decimal text, because they have 64 bits. */
export type LastResults = Readonly<{
  insertId: string;
  rowCount: string;
  foundRows: string;
  /** The session held a named lock, which only a trigger or view can have taken. It has been released. */
  heldLocks: boolean;
  /** The packets that answer SHOW WARNINGS, or null if there are no warnings. */
  warnings: Buffer | null;
}>;

/**
 * It takes one round trip unless the last statement `warns`. `rowCountCleared` says that a command of the port has
 * changed ROW_COUNT() from -1 to 0. Rejects as a query does.
 */
export async function askLastResults(
  master: BackendSession,
  { warns, rowCountCleared }: Readonly<{ warns: boolean; rowCountCleared: boolean }>,
): Promise<LastResults> {
  // A SELECT clears the warnings, and SHOW WARNINGS replaces the row count.
  if (warns) await master.query('GET DIAGNOSTICS @phxsql_row_count = ROW_COUNT');
  const warnings = warns ? await showWarnings(master) : null;
  const counted = warns ? '@phxsql_row_count' : 'ROW_COUNT()';
  const columns = ['LAST_INSERT_ID()', rowCountCleared ? '-1' : counted, 'FOUND_ROWS()', 'RELEASE_ALL_LOCKS()'];
  const { rows } = await master.query(select(columns));
  const [insertId, rowCount, foundRows, locks] = rows[0] ?? [];
  return {
    insertId: integer(insertId),
    rowCount: integer(rowCount),
    foundRows: integer(foundRows),
    heldLocks: locks !== '0',
    warnings,
  };
}

function integer(value: string | null | undefined): string {
  if (value != null && /^-?\d+$/.test(value)) return value;
  throw new PhxError('MYSQL_PROTOCOL', 'the master did not return the insert id and the row counts');
}

async function showWarnings({ connection }: BackendSession): Promise<Buffer> {
  const { eofPackets, optionalMetadata } = connection;
  const options = { eofPackets, optionalMetadata, tracks: false, onOk: () => {} };
  const reply = new Reply({ ...options, shape: 'results', shown: (ok) => ok });
  const packets: Buffer[] = [];
  const answered = connection.relay(reply, (pieces) => packets.push(...pieces));
  connection.send(connection.encodeQuery('SHOW WARNINGS'));
  await answered;
  if (reply.error !== null) throw new ServerRefused('SHOW WARNINGS', reply.error);
  return Buffer.concat(packets);
}

/** An empty answer to SHOW WARNINGS. It is null for a client with optional metadata, which the port cannot write. */
export function noWarnings(capabilities: number, status: number): Buffer | null {
  if (hasCapability(capabilities, CAPABILITY.OPTIONAL_RESULTSET_METADATA)) return null;
  const deprecateEof = hasCapability(capabilities, CAPABILITY.DEPRECATE_EOF);
  return encodeResultSet(['Level', 'Code', 'Message'], [], 1, { deprecateEof, status });
}

const SHOW_WARNINGS = /^SHOW\s+WARNINGS ?;?$/i;
const SELECT_COUNT = /^SELECT\s+((ROW_COUNT|FOUND_ROWS)\(\))(\s+AS\s+(?:\w+|`\w+`))? ?;?$/i;

export const isShowWarnings = (sql: string): boolean => SHOW_WARNINGS.test(sql.trim());

/** If `sql` selects only ROW_COUNT() or FOUND_ROWS(), returns a query that gives the saved value on any server. */
export function withSavedCount(sql: string, rowCount: string | null, foundRows: string | null): string | null {
  const [, call, name, alias] = SELECT_COUNT.exec(sql.trim()) ?? [];
  if (name === undefined) return null;
  const value = name.toUpperCase() === 'ROW_COUNT' ? rowCount : foundRows;
  if (value === null) return null;
  return `SELECT CAST(${value} AS SIGNED)${alias ?? ` AS \`${call}\``}`;
}
