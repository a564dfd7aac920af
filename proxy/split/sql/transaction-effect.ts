// Tells from the words of one statement what it can do to a transaction.

import { isSign, isWord, type Token } from './lexer.ts';

/**
 * All but 'other' change nothing outside the session except by a commit, so the log shows whether they took effect.
 *
 *   inside     It runs within the open transaction and cannot commit that. With autocommit it may be one itself.
 *   begin      It commits the open transaction, and begins another.
 *   set        It is a SET for the session, which commits the open transaction if it switches autocommit on.
 *   commit     It is a COMMIT without CHAIN or RELEASE.
 *   rollback   It is a ROLLBACK of the whole transaction.
 *   other      It is anything else, such as DDL, CALL, XA or several statements.
 */
export type TransactionEffect = 'inside' | 'begin' | 'set' | 'commit' | 'rollback' | 'other';

/** MySQL lets no trigger or stored function commit. */
const INSIDE: ReadonlySet<string> = new Set([
  ...['SELECT', 'WITH', 'TABLE', 'VALUES', 'INSERT', 'REPLACE', 'UPDATE', 'DELETE', 'DO'],
  ...['SAVEPOINT', 'RELEASE', 'SHOW', 'EXPLAIN', 'DESCRIBE', 'DESC', 'USE'],
]);
const BEYOND_THE_SESSION = ['GLOBAL', 'PERSIST', 'PERSIST_ONLY', 'PASSWORD', 'ROLE', 'RESOURCE'];

/** `first` is the first word after any opening parentheses. */
export function transactionEffect(sql: Buffer, first: string, tokens: readonly Token[]): TransactionEffect {
  if (INSIDE.has(first)) return writesFile(first, tokens) ? 'other' : 'inside';
  const words = tokens.filter((token) => !isWord(token, 'WORK'));
  switch (first) {
    case 'COMMIT':
      return words.length === 1 ? 'commit' : 'other';
    case 'ROLLBACK':
      return isWord(words[1], 'TO') ? 'inside' : 'rollback';
    case 'BEGIN':
      return 'begin';
    case 'START':
      return isWord(tokens[1], 'TRANSACTION') ? 'begin' : 'other';
    case 'SET':
      return tokens.some((token, i) => reachesFurther(sql, token, tokens[i - 1])) ? 'other' : 'set';
    default:
      return 'other';
  }
}

function writesFile(first: string, tokens: readonly Token[]): boolean {
  if (first === 'INSERT' || first === 'UPDATE') return false;
  return tokens.some((token) => token.kind === 'word' && (token.text === 'OUTFILE' || token.text === 'DUMPFILE'));
}

function reachesFurther(sql: Buffer, token: Token, before: Token | undefined): boolean {
  if (token.kind !== 'systemVariable') return isWord(token, ...BEYOND_THE_SESSION);
  const isTarget = isWord(before, 'SET') || isSign(before, ',');
  return isTarget && /^@@(global|persist)/i.test(sql.toString('latin1', token.from, token.to));
}
