/** What a node knows about damage to its own data, and how it tells that the check has crashed its mysqld. */
import { type Subject, subjectKey, subjectText } from './check-state.ts';

/**
 * A table that a node cannot read. `why` is a clause, such as "page 9 is corrupt". If no single table is known,
 * `schema` is '' and `name` says what is damaged, such as "tablespace innodb_undo_001".
 */
export type Damage = Subject & Readonly<{ why: string }>;

export const cannotRead = (subject: Subject): string => `cannot read ${subjectText(subject)}`;

/**
 * Marks a statement of the check that reads `subject`. When mysqld crashes, it logs the beginning of the statement that
 * was running in the failing thread. So the mark tells such a crash from a restart, a kill or a client's crash.
 */
export const marked = (subject: Subject, sql: string): string =>
  `/* phxsql check ${Buffer.from(subjectKey(subject)).toString('base64url')} */ ${sql}`;

/** Returns null if the statement has no mark. */
export function markOf(sql: string): Subject | null {
  const [, encoded = ''] = /^\/\* phxsql check ([\w-]+) \*\//.exec(sql) ?? [];
  const [schema = '', name] = Buffer.from(encoded, 'base64url').toString().split('\0');
  return name === undefined ? null : { schema, name };
}
