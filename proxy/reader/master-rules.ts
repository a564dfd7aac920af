/**
 * What a read-only connection may send while the master serves it. The master runs each statement with
 * transaction_read_only on, which stops writes inside of functions and views. This list stops what that variable does
 * not: administration, XA, and statements that could switch the variable off and write in one go.
 */

import { COMMAND } from '../../mysql/protocol/command.ts';
import { hasOnlyCertainComments, isSign, lex, type TextMode, type Token } from '../split/sql/lexer.ts';

export type Permission =
  | Readonly<{ kind: 'refused'; what: string }>
  /** The command may open tables or run stored functions. */
  | Readonly<{ kind: 'statement' }>
  /** The command runs nothing, or only asks about the statement before, which a statement of ours would disturb. */
  | Readonly<{ kind: 'inert' }>;

const STATEMENT: Permission = { kind: 'statement' };
const INERT: Permission = { kind: 'inert' };
const refused = (what: string): Permission => ({ kind: 'refused', what });

const INERT_COMMANDS: ReadonlySet<number> = new Set([
  COMMAND.PING,
  COMMAND.INIT_DB,
  COMMAND.STATISTICS,
  COMMAND.PROCESS_INFO,
  COMMAND.RESET_CONNECTION,
  COMMAND.STMT_RESET,
  COMMAND.STMT_FETCH,
]);

const words = (text: string): ReadonlySet<string> => new Set(text.split(' '));
const QUERIES = words('SELECT WITH TABLE VALUES DO EXPLAIN DESCRIBE DESC');
const HARMLESS = words('SHOW HELP USE BEGIN COMMIT ROLLBACK SAVEPOINT RELEASE UNLOCK CHECKSUM HANDLER');
const NOT_OF_THE_SESSION = words('GLOBAL PERSIST PERSIST_ONLY');
const DIAGNOSTIC_FUNCTIONS = words('FOUND_ROWS ROW_COUNT');

/** Judges a command that carries no SQL text. */
export function permissionOfCommand(type: number): Permission {
  if (INERT_COMMANDS.has(type)) return INERT;
  if (type === COMMAND.STMT_EXECUTE || type === COMMAND.FIELD_LIST) return STATEMENT;
  return refused(`command ${type}`);
}

/** Judges the text of a query or of a statement to prepare. The server must accept only one statement in a text. */
export function permissionOfText(sql: Buffer, mode: TextMode): Permission {
  const { tokens: all, doubt } = lex(sql, mode);
  const text = sql.toString('latin1');
  const certain = doubt === '' || (doubt === 'an executable comment' && hasOnlyCertainComments(text));
  if (!certain) {
    // Whatever follows, the server reads the first word as we do.
    const selects = /^[ \t\r\n(]*(SELECT|WITH)[ \t\r\n]/i.test(text) && !/OUTFILE|DUMPFILE/i.test(text);
    return selects ? STATEMENT : refused(`text with ${doubt}`);
  }
  const tokens = all.slice(0, all.findLastIndex((token) => !isSign(token, ';')) + 1);
  const first = wordOf(tokens.find((token) => !isSign(token, '(')));
  const permission = permissionOfStatement(first, tokens, text);
  const several = tokens.some((token) => isSign(token, ';'));
  return several && permission.kind !== 'refused' ? refused('several statements in one query') : permission;
}

function permissionOfStatement(first: string, tokens: readonly Token[], text: string): Permission {
  const second = wordOf(tokens[1]);
  const has = (word: string): boolean => tokens.some((token) => wordOf(token) === word);
  // Without backslashes and other bytes than ASCII, no sql_mode or character set can hide anything in a string.
  if (isDiagnostic(first, tokens)) return /[^\t\n\r -~]|\\/.test(text) ? STATEMENT : INERT;
  if (tokens.length === 0) return STATEMENT;
  if (QUERIES.has(first))
    return has('INTO') && (has('OUTFILE') || has('DUMPFILE')) ? refused('INTO OUTFILE') : STATEMENT;
  if (HARMLESS.has(first)) return STATEMENT;
  switch (first) {
    case 'START':
      if (second !== 'TRANSACTION') return refused(`START ${second}`);
      return has('WRITE') ? refused('START TRANSACTION READ WRITE') : STATEMENT;
    case 'LOCK':
      return /^TABLES?$/.test(second) && !has('WRITE') ? STATEMENT : refused('this kind of LOCK');
    case 'SET':
      if (['PASSWORD', 'DEFAULT', 'RESOURCE'].includes(second)) return refused(`SET ${second}`);
      // With gtid_next set, even an empty transaction is logged.
      if (/gtid_next/i.test(text)) return refused('SET gtid_next');
      return setsGlobal(tokens, text) ? refused('SET GLOBAL or SET PERSIST') : STATEMENT;
    default:
      return refused(/^\w{1,20}$/.test(first) ? first : 'this statement');
  }
}

/** True for a statement that asks about the one before, and that names no table and calls no other function. */
function isDiagnostic(first: string, tokens: readonly Token[]): boolean {
  if (first === 'GET') return true;
  if (first === 'SHOW') return ['WARNINGS', 'ERRORS', 'COUNT'].includes(wordOf(tokens[1]));
  if (first !== 'SELECT') return false;
  return tokens.every((token, i) => {
    // A word that begins with a digit may be a number with FROM attached.
    if (/^(\d.*)?(FROM|TABLE|INTO)$/.test(wordOf(token))) return false;
    return !isSign(token, '(') || (DIAGNOSTIC_FUNCTIONS.has(wordOf(tokens[i - 1])) && !isSign(tokens[i - 2], '.'));
  });
}

/** The tokens do not keep the scope of `@@GLOBAL.name`, so that form is looked for in the text. */
function setsGlobal(tokens: readonly Token[], text: string): boolean {
  const beginsSetting = (i: number): boolean => i === 1 || isSign(tokens[i - 1], ',');
  return tokens.some((token, i) => {
    if (!beginsSetting(i)) return false;
    if (token.kind !== 'systemVariable') return NOT_OF_THE_SESSION.has(wordOf(token));
    const assigned = !isSign(tokens[i + 1], ',') && !isSign(tokens[i + 1], ')');
    return assigned && (NOT_OF_THE_SESSION.has(token.text) || /@@(GLOBAL|PERSIST)/i.test(text));
  });
}

const wordOf = (token: Token | undefined): string => (token?.kind === 'word' ? token.text : '');
