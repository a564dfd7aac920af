/** Finds the names in a read that may be tables or views. It may name too many, such as a common table expression. */

import { isSign, isWord, type TextMode, type Token, textOf } from './lexer.ts';

/** `schema` is '' if the statement names none. */
export type TableName = Readonly<{ schema: string; name: string }>;

const BEFORE_TABLE = ['FROM', 'JOIN', 'STRAIGHT_JOIN', 'TABLE'];
/** These reserved words end a list of tables, or begin a subquery where a table might have stood. */
const AFTER_TABLES = ['SELECT', 'WHERE', 'HAVING', 'WINDOW', 'LIMIT', 'UNION', 'EXCEPT', 'INTERSECT', 'WITH', 'VALUES'];
const NAME_LENGTH_MAX = 64;
const NON_ASCII = /[^\0-\x7f]/;

/** Null if a name cannot be decoded. */
export function tableNames(sql: Buffer, tokens: readonly Token[], mode: TextMode): readonly TableName[] | null {
  const names: TableName[] = [];
  // For each open parenthesis: whether the text around it is a list of tables.
  const outer: boolean[] = [];
  let inList = false;
  let expected = false;
  for (let i = 0; i < tokens.length; i += 1) {
    const token = tokens[i]!;
    if (token.kind === 'sign') {
      if (token.text === '(' || token.text === '{') {
        outer.push(inList);
        inList = expected;
      } else if (token.text === ')' || token.text === '}') {
        inList = outer.pop() ?? false;
        expected = false;
      } else expected = inList && token.text === ',';
      continue;
    }
    // After a dot, even a reserved word is a name.
    const keyword = token.kind === 'word' && !isSign(tokens[i - 1], '.') && !isSign(tokens[i + 1], '.');
    if (keyword && BEFORE_TABLE.includes(token.text)) {
      // SELECT STRAIGHT_JOIN is an option, and USE INDEX FOR JOIN is a hint.
      if (token.text === 'STRAIGHT_JOIN' ? inList : !isWord(tokens[i - 1], 'FOR')) inList = expected = true;
    } else if (keyword && endsList(tokens, i)) inList = expected = false;
    else if (expected && !isSign(tokens[i - 1], '{')) {
      expected = false;
      if (token.kind !== 'word' && token.kind !== 'quoted') continue;
      if (keyword && (token.text === 'DUAL' || token.text === 'LATERAL' || isSign(tokens[i + 1], '('))) continue;
      const second = isSign(tokens[i + 1], '.') ? tokens[i + 2] : undefined;
      const schema = second === undefined ? '' : textOf(sql, token);
      const name = textOf(sql, second ?? token);
      if (mode.charset !== 'utf8' && NON_ASCII.test(schema + name)) return null;
      if (name.length <= NAME_LENGTH_MAX && schema.length <= NAME_LENGTH_MAX) names.push({ schema, name });
    }
  }
  return names;
}

function endsList(tokens: readonly Token[], i: number): boolean {
  if (isWord(tokens[i], 'GROUP', 'ORDER')) return !isWord(tokens[i - 1], 'FOR');
  return isWord(tokens[i], ...AFTER_TABLES);
}
