/** Rewrites what SHOW CREATE TABLE says for a copy of the table under another name. */

import { quotedName } from '../../mysql/sql/quoted-name.ts';
import { elementsOf, SHOWN_MODE } from '../../mysql/sql/shown-table.ts';
import { bytesOf, type Edit, edited, utf8Of } from '../../mysql/sql/token-edits.ts';
import { type Token, textOf, tokensOf } from '../../mysql/sql/tokenizer.ts';
import { qualified } from './definitions.ts';
import type { TableName } from './rows.ts';
import type { Move } from './table-choice.ts';

const NAME_CHARS_MAX = 64;
/** This leaves room for an ending such as `_ibfk_1000`. */
const STEM_CHARS_MAX = NAME_CHARS_MAX - 10;

/** The table is created as `temporary`, and becomes `to` when it is complete. */
export type StagedMove = Move & Readonly<{ temporary: TableName }>;

export type RenamedTable = Readonly<{
  sql: string;
  /** The foreign keys whose parents are not copied. */
  leftOut: readonly string[];
  /** The constraints that have other names in the copy. */
  renamed: readonly Readonly<{ from: string; to: string }>[];
}>;

/** A schema allows each name only once among its checks, and once among its foreign keys. */
export class ConstraintNames {
  readonly #taken = new Set<string>();

  /** Each row has the CONSTRAINT_TYPE and the name of a constraint that the schema has. */
  constructor(existing: readonly (readonly string[])[]) {
    for (const [type, name = ''] of existing) this.#take(type === 'CHECK' ? 'chk' : 'ibfk', name);
  }

  /** A name that MySQL has generated follows the table's name, as it does in RENAME TABLE. Any other stays if it can. */
  choose(kind: 'chk' | 'ibfk', name: string, { from, to }: Move): string {
    let chosen = name.startsWith(`${from.name}_${kind}_`) ? to.name + name.slice(from.name.length) : name;
    const stem = bytesOf(utf8Of(to.name).slice(0, STEM_CHARS_MAX));
    for (let n = 1; !this.#take(kind, chosen); n += 1) chosen = `${stem}_${kind}_${n}`;
    return chosen;
  }

  #take(kind: string, name: string): boolean {
    const key = `${kind} ${utf8Of(name).toLowerCase()}`;
    if (this.#taken.has(key) || utf8Of(name).length > NAME_CHARS_MAX) return false;
    this.#taken.add(key);
    return true;
  }
}

/**
 * A foreign key stays only if its parent is among `all` the copied tables, and then refers to the parent's copy. One to
 * a live table would refuse or follow the application's deletes.
 */
export function renamedTable(
  definition: string,
  move: StagedMove,
  all: readonly StagedMove[],
  names: ConstraintNames,
): RenamedTable {
  const sql = Buffer.from(definition, 'latin1');
  const tokens = [...tokensOf(sql, SHOWN_MODE)];
  const edits: Edit[] = [{ ...(tokens[2] as Token), text: qualified(move.temporary) }];
  const leftOut: string[] = [];
  const renamed: RenamedTable['renamed'][number][] = [];
  const elements = elementsOf(tokens);
  for (const [i, element] of elements.entries()) {
    const [first, nameToken, kind] = element;
    if (first?.key !== 'CONSTRAINT' || nameToken === undefined) continue;
    const name = textOf(sql, nameToken, SHOWN_MODE);
    if (kind?.key === 'FOREIGN') {
      const [parentToken, next] = element.slice(element.findIndex(({ key }) => key === 'REFERENCES') + 1);
      const parent = all.find(({ from }) => next?.key !== '.' && from.name === textOf(sql, parentToken, SHOWN_MODE));
      if (parent === undefined) {
        // A version comment may close after the last token of the element before, so only the comma is removed there.
        edits.push({ from: sql.indexOf(',', elements[i - 1]?.at(-1)?.to), to: element.at(-1)?.to ?? 0, text: '' });
        leftOut.push(utf8Of(name));
        continue;
      }
      edits.push({ ...(parentToken as Token), text: qualified(parent.temporary) });
    }
    const chosen = names.choose(kind?.key === 'FOREIGN' ? 'ibfk' : 'chk', name, move);
    edits.push({ ...nameToken, text: quotedName(chosen) });
    if (chosen !== name) renamed.push({ from: utf8Of(name), to: utf8Of(chosen) });
  }
  return { sql: edited(sql, edits).toString('latin1'), leftOut, renamed };
}
