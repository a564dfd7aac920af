import { isSign, isWord, type Token } from './lexer.ts';

/** Finds the user variables that one statement reads and sets. Names are in lower case, as MySQL ignores their case. */

export type UserVariables = Readonly<{ read: readonly string[]; set: readonly string[] }>;

export const NO_USER_VARIABLES: UserVariables = { read: [], set: [] };

/** In other statements a variable may be a target (CALL, LOAD DATA), or the host of an account. */
const WITH_EXPRESSIONS = ['SELECT', 'WITH', 'INSERT', 'REPLACE', 'UPDATE', 'DELETE', 'DO', 'SET'];
const PLAIN_NAME = /^@['"`]?([\w.$]{1,64})['"`]?$/;

/** A variable that the statement both reads and sets counts as set. Names with unusual characters are left out. */
export function userVariables(sql: Buffer, tokens: readonly Token[], first: string): UserVariables {
  const read = new Set<string>();
  const set = new Set<string>();
  const isSet = first === 'SET';
  const reads = WITH_EXPRESSIONS.includes(first) && !(isSet && isWord(tokens[1], 'PASSWORD', 'ROLE', 'DEFAULT'));
  let afterInto = false;
  tokens.forEach((token, i) => {
    if (token.kind !== 'userVariable') {
      if (!isSign(token, ',')) afterInto = isWord(token, 'INTO');
      return;
    }
    const name = PLAIN_NAME.exec(sql.toString('latin1', token.from, token.to))?.[1]?.toLowerCase();
    if (name === undefined) return;
    const assigned =
      isSign(tokens[i + 1], ':') || (isSet && isSign(tokens[i + 1], '=') && (i === 1 || isSign(tokens[i - 1], ',')));
    (reads && !assigned && !afterInto ? read : set).add(name);
  });
  return { read: [...read].filter((name) => !set.has(name)), set: [...set] };
}
