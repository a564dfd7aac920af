/** Asks a running mysqld which table a note of damage is about, and whether it still holds. No row of that table is read. */
import type { Subject } from '../../base/check/check-state.ts';
import { quotedName } from '../../mysql/sql/quoted-name.ts';
import type { Query } from '../mysqld-admin.ts';
import { sqlErrno } from '../mysqld-admin.ts';
import { tableIn } from '../objects/tablespace-name.ts';
import { sqlText } from '../sql-text.ts';
import type { DamageNote } from './damage-notes.ts';

/** Unlike INNODB_TABLESPACES, this view reads only the data dictionary. */
const TABLESPACES = 'information_schema.INNODB_TABLESPACES_BRIEF';
/** If the data dictionary itself is damaged, that view could hit the same page again. */
const DICTIONARY_SPACE = 0xfffffffe;
const ER_TABLESPACE_MISSING = 1812;
const ER_QUERY_TIMEOUT = 3024;

/** Returns null if the damage is gone. A table gets a new tablespace when it is truncated or rebuilt. */
export async function lookUp(note: DamageNote, query: Query): Promise<DamageNote | null> {
  if (note.space === DICTIONARY_SPACE) return { ...note, name: 'the data dictionary' };
  if (note.space === null) return note.schema === '' ? note : await withSpace(note, query);
  const [row] = await query(`SELECT NAME AS name FROM ${TABLESPACES} WHERE SPACE = ${note.space}`);
  if (row === undefined) return null;
  const tablespace = String(row['name']);
  const table = tablespace === `${note.schema}/${note.name}` ? note : await tableIn(tablespace, query);
  const named = { ...note, ...(table ?? { schema: '', name: `tablespace ${tablespace}` }) };
  return note.kind !== 'file' || (named.schema !== '' && (await lacksFile(named, query))) ? named : null;
}

/** A table in a shared tablespace, or with partitions, is known only by its name. */
async function withSpace(note: DamageNote, query: Query): Promise<DamageNote | null> {
  const { schema, name } = note;
  const [row] = await query(
    `SELECT (SELECT SPACE FROM ${TABLESPACES} WHERE NAME = ${sqlText(`${schema}/${name}`)}) AS space
       FROM information_schema.TABLES WHERE TABLE_SCHEMA = ${sqlText(schema)} AND TABLE_NAME = ${sqlText(name)}`,
  );
  return row === undefined ? null : { ...note, space: row['space'] === null ? null : Number(row['space']) };
}

async function lacksFile({ schema, name }: Subject, query: Query): Promise<boolean> {
  const table = `${quotedName(schema)}.${quotedName(name)}`;
  try {
    await query(`SELECT /*+ MAX_EXECUTION_TIME(500) */ 1 FROM ${table} LIMIT 0`);
    return false;
  } catch (error) {
    const errno = sqlErrno(error);
    if (errno === null || errno === ER_QUERY_TIMEOUT) throw error;
    return errno === ER_TABLESPACE_MISSING;
  }
}
