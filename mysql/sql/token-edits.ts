// Helps to take statements apart and to edit them, with the tokens of tokenizer.ts.

import type { Token } from './tokenizer.ts';

/** Turns a result of `textOf` into text for people. */
export const utf8Of = (bytes: string): string => Buffer.from(bytes, 'latin1').toString();

/** The opposite of `shown`. */
export const bytesOf = (text: string): string => Buffer.from(text).toString('latin1');

/** Splits tokens at the commas outside parentheses. */
export function splitAtCommas(tokens: readonly Token[]): Token[][] {
  const parts: Token[][] = [[]];
  let depth = 0;
  for (const token of tokens) {
    if (token.key === '(') depth += 1;
    if (token.key === ')') depth -= 1;
    if (token.key === ',' && depth === 0) parts.push([]);
    else parts.at(-1)?.push(token);
  }
  return parts;
}

/** Returns the index of the parenthesis that closes the one at index `open`, or the number of tokens. */
export function closingIndex(tokens: readonly Token[], open: number): number {
  let depth = 0;
  for (let i = open; i < tokens.length; i += 1) {
    if (tokens[i]?.key === '(') depth += 1;
    if (tokens[i]?.key === ')' && --depth === 0) return i;
  }
  return tokens.length;
}

export type Edit = Readonly<{ from: number; to: number; text: string }>;

/** The edits must not overlap. */
export function edited(sql: Buffer, edits: readonly Edit[]): Buffer {
  if (edits.length === 0) return sql;
  const parts: Buffer[] = [];
  let at = 0;
  for (const { from, to, text } of edits.toSorted((a, b) => a.from - b.from)) {
    parts.push(sql.subarray(at, from), Buffer.from(text, 'latin1'));
    at = to;
  }
  return Buffer.concat([...parts, sql.subarray(at)]);
}
