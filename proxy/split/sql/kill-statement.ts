/** Recognises KILL statements whose connection id is a literal or a parameter. */

import { isSign, isWord, type Token, textOf } from './lexer.ts';

export type KillRequest = Readonly<{
  what: 'QUERY' | 'CONNECTION';
  /** Null: it is the parameter of a prepared statement. */
  id: number | null;
}>;

/** Null if the id is any other expression. `tokens` begin with KILL. */
export function parseKill(sql: Buffer, tokens: readonly Token[]): KillRequest | null {
  const what = isWord(tokens[1], 'QUERY') ? 'QUERY' : 'CONNECTION';
  const operand = tokens.slice(isWord(tokens[1], 'QUERY', 'CONNECTION') ? 2 : 1);
  while (isSign(operand[0], '(') && isSign(operand.at(-1), ')')) {
    operand.shift();
    operand.pop();
  }
  const text = operand.map((token) => textOf(sql, token)).join(' ');
  if (text === '?') return { what, id: null };
  const id = connectionIdOf(text.replace('- ', '-'));
  return id === null ? null : { what, id };
}

/** Some drivers read the greeting's id as a signed number. MySQL takes a negative id modulo 2³², and so does this. */
export function connectionIdOf(text: string): number | null {
  if (!/^-?\d{1,10}$/.test(text)) return null;
  const id = Number(text);
  return id >= -(2 ** 31) && id < 2 ** 32 ? id >>> 0 : null;
}
