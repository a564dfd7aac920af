// Recognises the statements that the dump port does not relay as they are.

import { type BinlogStatement, parseBinlogStatement } from '../../mysql/source/binlog-statements.ts';
import { parseKill } from '../split/sql/kill-statement.ts';
import { isSign, isWord, type Token } from '../split/sql/lexer.ts';

export type SourceStatement =
  | BinlogStatement
  /** SHOW GRANTS for the session's own account. */
  | Readonly<{ kind: 'grants' }>
  /** FLUSH TABLES WITH READ LOCK, with or without a list of tables. */
  | Readonly<{ kind: 'lock' }>
  | Readonly<{ kind: 'unlock' }>
  /** FLUSH TABLES without a lock, which tools send to shorten the wait for the lock. */
  | Readonly<{ kind: 'flush' }>
  /** START TRANSACTION WITH CONSISTENT SNAPSHOT. */
  | Readonly<{ kind: 'snapshot' }>
  | Readonly<{ kind: 'kill'; id: number }>;

/** Splits the tokens of a command at its semicolons. Empty statements are left out. */
export function statementsOf(tokens: readonly Token[]): Token[][] {
  const statements: Token[][] = [[]];
  for (const token of tokens) {
    if (isSign(token, ';')) statements.push([]);
    else statements.at(-1)?.push(token);
  }
  return statements.filter((each) => each.length > 0);
}

/** `tokens` are those of one statement in `sql`. Returns null for a statement that needs no special treatment. */
export function sourceStatementOf(sql: Buffer, tokens: readonly Token[]): SourceStatement | null {
  const [first] = tokens;
  if (!isWord(first, 'SHOW', 'FLUSH', 'UNLOCK', 'START', 'KILL')) return null;
  if (isWord(first, 'KILL')) {
    const id = parseKill(sql, tokens)?.id ?? null;
    return id === null ? null : { kind: 'kill', id };
  }
  const text = tokens.map(({ from, to }) => sql.toString('utf8', from, to)).join(' ');
  if (/^SHOW GRANTS( FOR CURRENT_USER( \( \))?)?$/i.test(text)) return { kind: 'grants' };
  if (/^UNLOCK TABLES?$/i.test(text)) return { kind: 'unlock' };
  if (/^START TRANSACTION .*WITH CONSISTENT SNAPSHOT/i.test(text)) return { kind: 'snapshot' };
  const flush = /^FLUSH (?:(?:LOCAL|NO_WRITE_TO_BINLOG) )?TABLES?( .*)?$/is.exec(text);
  if (flush === null) return parseBinlogStatement(text);
  if (flush[1] === undefined) return { kind: 'flush' };
  return / WITH READ LOCK$/i.test(text) ? { kind: 'lock' } : null;
}
