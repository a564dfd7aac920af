// Takes apart what SHOW CREATE TABLE says.

import { closingIndex, splitAtCommas } from './token-edits.ts';
import type { TextMode, Token } from './tokenizer.ts';

/** The mode of what SHOW CREATE TABLE says after PLAIN_SESSION. */
export const SHOWN_MODE: TextMode = { charset: 'utf8mb4', backslashEscapes: true, ansiQuotes: false };

/** Returns the definitions of the columns, keys and constraints of a CREATE TABLE. */
export function elementsOf(tokens: readonly Token[]): readonly (readonly Token[])[] {
  const open = tokens.findIndex(({ key }) => key === '(');
  return open < 0 ? [] : splitAtCommas(tokens.slice(open + 1, closingIndex(tokens, open)));
}
