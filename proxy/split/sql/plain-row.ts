// Steps over a row of an INSERT that holds only literals. A dump has thousands of them in each statement.

import { areDigits, hasLettersAt } from '../../../mysql/sql/letters.ts';
import type { Tokenizer } from '../../../mysql/sql/tokenizer.ts';

const [OPEN, CLOSE, QUOTE, COMMA, DOT, MINUS] = Buffer.from("()',.-");
const LITERAL_WORDS = ['NULL', '_BINARY'];

/** Returns how many tokens the next row has, and moves behind it. If it is not plain, this returns 0 and stays. */
export function skipPlainRow(sql: Buffer, tokenizer: Tokenizer): number {
  const start = tokenizer.to;
  if (tokenizer.next() && sql[tokenizer.from] === OPEN) {
    for (let count = 2; tokenizer.next(); count += 1) {
      if (sql[tokenizer.from] === CLOSE) return count;
      if (!isPlain(sql, tokenizer)) break;
    }
  }
  tokenizer.to = start;
  return 0;
}

function isPlain(sql: Buffer, { kind, from, to }: Tokenizer): boolean {
  const first = sql[from];
  if (kind === 'sign') return first === COMMA || first === DOT || first === MINUS;
  if (kind !== 'word') return first === QUOTE;
  return (
    areDigits(sql, from, to) || LITERAL_WORDS.some((word) => word.length === to - from && hasLettersAt(sql, from, word))
  );
}
