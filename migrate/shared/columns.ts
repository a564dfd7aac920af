/** Rewrites the columns and rows of a MariaDB table, where MySQL has another syntax for the same thing. */

import { elementsOf } from '../../mysql/sql/shown-table.ts';
import { closingIndex, type Edit } from '../../mysql/sql/token-edits.ts';
import { type TextMode, type Token, textOf, tokensOf } from '../../mysql/sql/tokenizer.ts';

const NOT_A_COLUMN = /^(PRIMARY|KEY|INDEX|UNIQUE|FULLTEXT|SPATIAL|CONSTRAINT|FOREIGN|CHECK|LIKE)$/;
/** MySQL takes a default for these types only as an expression. Without strict mode it drops any other. */
const LARGE_TYPE = /^((TINY|MEDIUM|LONG)?(TEXT|BLOB)|JSON|GEOMETRY)$/;
const NOW = /^(CURRENT_TIMESTAMP|NOW|LOCALTIME|LOCALTIMESTAMP)$/;

export type Column = Readonly<{ name: string; isGenerated: boolean }>;
export type FittedColumns = Readonly<{ columns: readonly Column[]; uuids: readonly string[]; edits: readonly Edit[] }>;

/** `tokens` are those of a CREATE TABLE. */
export function fitColumns(sql: Buffer, tokens: readonly Token[], mode: TextMode): FittedColumns {
  const found = { columns: [] as Column[], uuids: [] as string[], edits: [] as Edit[] };
  for (const element of elementsOf(tokens)) {
    const [first, second] = element;
    if (first === undefined || second === undefined) continue;
    if (NOT_A_COLUMN.test(first.key)) {
      // MariaDB gives the checks of every table these names, and MySQL allows each name once in a schema.
      const isNumbered = first.key === 'CONSTRAINT' && /^CONSTRAINT_\d+$/.test(textOf(sql, second, mode));
      if (isNumbered) found.edits.push({ from: first.from, to: second.to, text: '' });
      continue;
    }
    const name = textOf(sql, first, mode);
    found.columns.push({ name, isGenerated: indexOutsideParentheses(element, 'AS') >= 0 });
    if (second.key === 'UUID') {
      found.uuids.push(name);
      found.edits.push({ ...second, text: 'char(36) CHARACTER SET ascii' });
    }
    found.edits.push(...fitDefault(element, second.key));
  }
  return found;
}

function indexOutsideParentheses(tokens: readonly Token[], word: string): number {
  for (let i = 1; i < tokens.length; i += 1) {
    if (tokens[i]?.key === word) return i;
    if (tokens[i]?.key === '(') i = closingIndex(tokens, i);
  }
  return -1;
}

/** Puts a default in parentheses if MySQL takes it only as an expression. */
function fitDefault(column: readonly Token[], type: string): readonly Edit[] {
  const at = indexOutsideParentheses(column, 'DEFAULT') + 1;
  const [value, next] = [column[at], column[at + 1]];
  if (at === 0 || value === undefined || ['NULL', '('].includes(value.key)) return [];
  const isCall = value.kind === 'word' && next?.key === '(';
  const isExpression =
    value.kind === 'name' || (isCall && !(NOW.test(value.key) && /^(DATETIME|TIMESTAMP)$/.test(type)));
  if (!isExpression && !LARGE_TYPE.test(type)) return [];
  let end = isCall ? closingIndex(column, at + 1) : at;
  // A literal such as x'00' or -1.5 has several tokens without a space between them.
  while (column[end + 1]?.from === column[end]?.to && column[end + 1] !== undefined) end += 1;
  const { to } = column[end] ?? value;
  return [
    { from: value.from, to: value.from, text: '(' },
    { from: to, to, text: ')' },
  ];
}

/** MariaDB dumps the values of generated columns, which MySQL refuses. This replaces them in an INSERT by DEFAULT. */
export function withoutGeneratedValues(sql: Buffer, columns: readonly Column[], mode: TextMode): readonly Edit[] {
  const generated = new Set(columns.filter(({ isGenerated }) => isGenerated).map(({ name }) => name.toLowerCase()));
  if (generated.size === 0) return [];
  const edits: Edit[] = [];
  const head: Token[] = [];
  let replaced: readonly boolean[] | null = null;
  let [depth, column, from] = [0, 0, 0];
  for (const token of tokensOf(sql, mode)) {
    const { key } = token;
    if (replaced === null) {
      head.push(token);
      if (key !== 'VALUES') continue;
      const listed = elementsOf(head).map(([name]) => textOf(sql, name, mode));
      replaced = (listed.length > 0 ? listed : columns.map(({ name }) => name)).map((name) =>
        generated.has(name.toLowerCase()),
      );
      if (!replaced.includes(true)) break;
    } else if (depth === 0 && token.kind === 'word') break;
    else if (key === '(' && depth++ === 0) [column, from] = [0, token.to];
    else if ((key === ')' && --depth === 0) || (key === ',' && depth === 1)) {
      if (replaced[column] === true && token.from > from) edits.push({ from, to: token.from, text: 'DEFAULT' });
      [column, from] = [column + 1, token.to];
    }
  }
  return edits;
}
