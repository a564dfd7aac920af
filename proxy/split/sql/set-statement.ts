// Finds the system variables that a SET statement assigns.

import { isSign, isWord, type Token } from './lexer.ts';

/** The collation is last, because setting a character set changes it. */
const OF_NAMES = ['character_set_client', 'character_set_connection', 'character_set_results', 'collation_connection'];

/** `tokens` begin with SET. The names are in lower case. Returns null for any other form, such as SET TRANSACTION. */
export function assignedVariables(tokens: readonly Token[]): readonly string[] | null {
  const names: string[] = [];
  let depth = 0;
  for (const [i, token] of tokens.entries()) {
    if (isSign(token, '(')) depth += 1;
    else if (isSign(token, ')')) depth -= 1;
    else if (i === 0 || (depth === 0 && isSign(token, ','))) {
      const assigned = assignedAt(tokens, isWord(tokens[i + 1], 'SESSION', 'LOCAL') ? i + 2 : i + 1);
      if (assigned === null) return null;
      names.push(...assigned);
    }
  }
  return names;
}

function assignedAt(tokens: readonly Token[], at: number): readonly string[] | null {
  const target = tokens[at];
  if (isWord(target, 'NAMES', 'CHARACTER', 'CHARSET')) return OF_NAMES;
  if (target === undefined || !(isSign(tokens[at + 1], '=') || isSign(tokens[at + 1], ':'))) return null;
  if (target.kind === 'userVariable') return [];
  if (!('text' in target) || !/^\w+$/.test(target.text)) return null;
  const name = target.text.toLowerCase();
  return name === 'character_set_connection' ? [name, 'collation_connection'] : [name];
}
