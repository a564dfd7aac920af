// Reduces a statement to its shape, which is the same for all statements that differ only in their values.

import { areDigits } from '../../../mysql/sql/letters.ts';
import { type TextMode, Tokenizer } from '../../../mysql/sql/tokenizer.ts';
import { hintIn } from './lexer.ts';

/** A longer shape, such as that of an INSERT of many rows, seldom comes again. */
export const SHAPE_BYTES_MAX = 2048;

const QUOTE = 0x27;
const DOT = 0x2e;
const SLASH = 0x2f;
const AT = 0x40;

const shape = Buffer.allocUnsafeSlow(SHAPE_BYTES_MAX);

/**
 * Returns the text with 0 for each number, and with nothing inside single quotes and comments, except for hints. Each
 * character stands for one byte. The result is null if it would be too long, if a quote or comment has no end, or if
 * the text has a variable, whose name may look like a value.
 */
export function shapeOf(sql: Buffer, mode: TextMode): string | null {
  let length = 0;
  let copied = 0;
  let numberEnd = -2;
  for (const tokenizer = new Tokenizer(sql, mode); tokenizer.next();) {
    const { kind, from, to } = tokenizer;
    const first = sql[from];
    if (first === AT || !tokenizer.closed) return null;
    let standIn = '';
    // Digits behind a dot are a name, unless a number stands before the dot.
    if (areDigits(sql, from, to) && (from === 0 || sql[from - 1] !== DOT || numberEnd === from - 1)) {
      standIn = '0';
      numberEnd = to;
    } else if (first === QUOTE) standIn = "''";
    else if (kind === 'comment' && first === SLASH && hintIn(sql, from, to) === '') standIn = '/**/';
    const keptTo = standIn === '' ? to : from;
    if (length + keptTo - copied + standIn.length > SHAPE_BYTES_MAX) return null;
    while (copied < keptTo) shape[length++] = sql[copied++]!;
    for (let i = 0; i < standIn.length; i += 1) shape[length++] = standIn.charCodeAt(i);
    copied = to;
  }
  return shape.toString('latin1', 0, length);
}
