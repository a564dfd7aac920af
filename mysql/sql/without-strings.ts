// Removes from a statement whatever may hold a password, so that it can be shown.

import { quotedEnd, type TextMode, Tokenizer } from './tokenizer.ts';

const WITH_ESCAPES: TextMode = { charset: 'utf8mb4', backslashEscapes: true, ansiQuotes: false };
const WITHOUT_ESCAPES: TextMode = { ...WITH_ESCAPES, backslashEscapes: false };

/**
 * Returns the statement on one line, without its comments, and with `?` for each string, also a hexadecimal one. MySQL
 * hides only the passwords of its own accounts, and only after it has parsed the statement.
 *
 * The session's sql_mode and character set are not known. Where they decide what is quoted, the rest is left out.
 */
export function withoutStrings(statement: string): string {
  const sql = Buffer.from(statement);
  let shown = '';
  let end = 0;
  for (const tokenizer = new Tokenizer(sql, WITH_ESCAPES); tokenizer.next();) {
    const { kind, from, to } = tokenizer;
    if (kind === 'comment') continue;
    if (from > end && shown !== '') shown += ' ';
    end = to;
    const text = sql.toString('utf8', from, to);
    if (kind === 'string' && quotedEnd(sql, from, WITHOUT_ESCAPES) !== to) return `${shown}? ...`;
    // In GBK, the second byte of a character can look like the start of a quoted name.
    if (kind === 'name' && /['"]/.test(text)) return `${shown}...`;
    shown += kind === 'string' || /^0[xb]/.test(text) ? '?' : text;
  }
  return shown;
}
