/** Rewrites what SHOW CREATE TABLE says for a copy of the table under another name. */

import { textOf, tokensOf } from '../../mysql/sql/tokenizer.ts';
import { elementsOf } from '../import/columns.ts';
import { type Edit, edited } from '../import/tokens.ts';
import { qualified, SHOWN_MODE } from './definitions.ts';
import type { TableName } from './rows.ts';

/** `parent` is null if that table is in another schema. `sql` can follow ALTER TABLE … ADD. */
export type ForeignKey = Readonly<{ name: string; parent: string | null; sql: string }>;

/**
 * Returns a CREATE TABLE without foreign keys, and those keys. A schema allows each name of a constraint only once, so
 * checks keep their names only with `keepsNames`.
 */
export function renamedTable(
  shown: string,
  to: TableName,
  keepsNames: boolean,
): Readonly<{ sql: string; foreignKeys: readonly ForeignKey[] }> {
  const sql = Buffer.from(shown, 'latin1');
  const tokens = [...tokensOf(sql, SHOWN_MODE)];
  const edits: Edit[] = [{ from: tokens[2]?.from ?? 0, to: tokens[2]?.to ?? 0, text: qualified(to) }];
  const foreignKeys: ForeignKey[] = [];
  let endOfLast = 0;
  for (const element of elementsOf(tokens)) {
    const [first, name, kind] = element;
    const end = element.at(-1)?.to ?? 0;
    if (first?.key === 'CONSTRAINT' && kind?.key === 'FOREIGN') {
      const at = element.findIndex(({ key }) => key === 'REFERENCES') + 1;
      const parent = element[at + 1]?.key === '.' ? null : textOf(sql, element[at], SHOWN_MODE);
      foreignKeys.push({ name: textOf(sql, name, SHOWN_MODE), parent, sql: sql.toString('latin1', first.from, end) });
      // A version comment may close after the last token of the element before, so only the comma is removed there.
      edits.push({ from: sql.indexOf(',', endOfLast), to: end, text: '' });
    } else if (first?.key === 'CONSTRAINT' && kind !== undefined && !keepsNames) {
      edits.push({ from: first.from, to: kind.from, text: '' });
    }
    endOfLast = end;
  }
  return { sql: edited(sql, edits).toString('latin1'), foreignKeys };
}
