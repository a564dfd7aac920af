// Follows a savepoint that is set with autocommit off, before any table is used. MySQL reports no transaction then.

import { type TextMode, tokensOf } from '../../../mysql/sql/tokenizer.ts';

/** These statements end a transaction. One that is missing here only makes a drain wait for the session. */
const ENDS =
  /^(COMMIT|ROLLBACK(?! (WORK )?TO\b)|FLUSH|GRANT|REVOKE|(CREATE|DROP)(?! (TEMPORARY|PREPARE)\b)|ALTER|TRUNCATE)\b/;
const WORDS_NEEDED = 3;

/** Whether there may be a savepoint after `sql`. If it has `failed`, nobody knows which of its statements have run. */
export function leavesSavepoint(sql: Buffer, mode: TextMode, hadOne: boolean, failed: boolean): boolean {
  const text = sql.toString('latin1');
  if (!hadOne && !/SAVEPOINT/i.test(text)) return false;
  const beginnings: string[][] = [[]];
  for (const { key } of tokensOf(sql, mode)) {
    if (key === ';') beginnings.push([]);
    else if (beginnings.at(-1)!.length < WORDS_NEEDED) beginnings.at(-1)!.push(key);
  }
  // The text in a version comment may not have run either.
  const isSure = !failed && !text.includes('/*!');
  return beginnings.reduce(
    (has, words) => words[0] === 'SAVEPOINT' || (has && !(isSure && ENDS.test(words.join(' ')))),
    hadOne,
  );
}
