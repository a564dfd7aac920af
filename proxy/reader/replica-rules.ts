/**
 * What a reader must not run on a replica. MySQL refuses writes there itself, so this is a list of exceptions: the
 * statements that super_read_only lets through although they change the server or are written to its binlog. Such an
 * event waits for an ack that never comes, and only a restart removes it (docs/SCHEDULES.md 14).
 */

import { textOf } from '../../mysql/sql/tokenizer.ts';
import { PreparedTexts } from './prepared-texts.ts';
import type { Reading, Word } from './statement-text.ts';

export const SET_GLOBAL = 'SET GLOBAL or SET PERSIST';

const TABLES = /^(LOCAL|NO_WRITE_TO_BINLOG|TABLES?)$/;
const REPLICATION = /^(REPLICA|SLAVE|MASTER|REPLICATION|GROUP_REPLICATION|BINARY|PERSIST)$/;
const EXTENSIONS = /^(PLUGIN|COMPONENT)$/;

/**
 * These verbs are refused. Inside a procedure they may also be names, so there they count only before one of the words
 * that are given here.
 */
const VERBS: ReadonlyMap<string, RegExp> = new Map([
  ['REPAIR', TABLES],
  ['ANALYZE', TABLES],
  ['OPTIMIZE', TABLES],
  [
    'FLUSH',
    /^(LOCAL|NO_WRITE_TO_BINLOG|TABLES?|STATUS|PRIVILEGES|USER_RESOURCES|OPTIMIZER_COSTS|HOSTS|LOGS|BINARY|ENGINE|ERROR|GENERAL|RELAY|SLOW)$/,
  ],
  ['XA', /^(START|BEGIN|END|PREPARE|COMMIT|ROLLBACK)$/],
  ['STOP', REPLICATION],
  ['START', REPLICATION],
  ['RESET', REPLICATION],
  ['CHANGE', REPLICATION],
  ['PURGE', REPLICATION],
  ['CLONE', /^(LOCAL|INSTANCE)$/],
  ['INSTALL', EXTENSIONS],
  ['UNINSTALL', EXTENSIONS],
  ['BINLOG', /^'$/],
  ['SHUTDOWN', /^;?$/],
  ['RESTART', /^;?$/],
]);
const OTHERS = /^(?:(?:ALTER|LOCK) INSTANCE|(?:CREATE|ALTER|DROP) RESOURCE GROUP|SET RESOURCE GROUP(?= \S+ FOR ))/;
/** Dump tools need these forms, which are not logged and leave the server as it is. */
const HARMLESS =
  /^(START TRANSACTION|XA RECOVER) |^FLUSH (LOCAL|NO_WRITE_TO_BINLOG) (?!.*LOGS)|^FLUSH TABLES? (.* )?(WITH READ LOCK|FOR EXPORT) $/;

/** In latin1 and its like, some bytes above 0x7f are blanks. */
const keysOf = (words: readonly Word[]): string[] =>
  words.flatMap(({ key }) => key.split(/[^\0-\x7f]+/)).filter((key) => key !== '');

/** Whether `refusalOf` needs more than the first word of a statement. */
export const needsReading = (first: string): boolean =>
  first !== 'SELECT' &&
  (VERBS.has(first) || !/^[A-Z]+$|^\($/.test(first) || /^(SET|ALTER|LOCK|CREATE|DROP)$/.test(first));

/** Returns what is refused about one statement, or null. */
export function refusalOf(sql: Buffer, words: readonly Word[]): string | null {
  const keys = keysOf(words);
  const [first = ''] = keys;
  // After two dashes and such a blank, the server would skip what looks like the statement.
  if (first === '-') return 'this statement';
  const text = `${keys.join(' ')} `;
  if (VERBS.has(first)) return HARMLESS.test(text) ? null : first;
  return OTHERS.exec(text)?.[0] ?? (first === 'SET' ? refusalOfSet(sql, words, text) : null);
}

function refusalOfSet(sql: Buffer, words: readonly Word[], text: string): string | null {
  if (/(^SET|,) (@ @ (GLOBAL|PERSIST|PERSIST_ONLY) \. [^,=]+=|(GLOBAL|PERSIST|PERSIST_ONLY) [\w`'])/.test(text))
    return SET_GLOBAL;
  // With gtid_next set, even an empty transaction is logged.
  const setsGtid = words.some(
    ({ from, to }, i) =>
      /^[`"]?gtid_next[`"]?$/i.test(sql.toString('latin1', from, to)) && /^[:=]$/.test(words[i + 1]?.key ?? ''),
  );
  return setsGtid ? 'SET gtid_next' : null;
}

/** Each character stands for one byte in `charset`. `schema` is null if the call does not name one. */
export type ProcedureName = Readonly<{ schema: string | null; name: string; charset: string }>;

/** Reads the name behind the CALL at `words[at]`. */
export function calledAt(sql: Buffer, words: readonly Word[], at: number, reading: Reading): ProcedureName {
  const nameAt = (i: number): string => {
    const word = words[i];
    if (word === undefined) return '';
    const isQuoted = word.key === '`' || word.key === "'";
    return textOf(sql, { ...word, kind: 'name', key: isQuoted ? '' : word.key }, reading);
  };
  return words[at + 2]?.key === '.'
    ? { schema: nameAt(at + 1), name: nameAt(at + 3), charset: reading.charset }
    : { schema: null, name: nameAt(at + 1), charset: reading.charset };
}

/** What a procedure's own text holds. `refusal` is null if only the procedures that it calls are left to judge. */
export type ProcedureFindings = Readonly<{ refusal: string | null; calls: readonly ProcedureName[] }>;

export function judgeProcedure(sql: Buffer, words: readonly Word[], reading: Reading): ProcedureFindings {
  const calls: ProcedureName[] = [];
  const texts = new PreparedTexts(sql, words);
  for (const [at, { key }] of words.entries()) {
    const [before = '', next = ''] = [words[at - 1]?.key, words[at + 1]?.key];
    if (before === '.' || before === '@') continue;
    if (key === 'CALL') calls.push(calledAt(sql, words, at, reading));
    let refusal: string | null = key === 'KILL' ? key : null;
    if (key === 'PREPARE' && words[at + 2]?.key === 'FROM' && !texts.beginsHarmlessly(at + 3)) {
      refusal = 'PREPARE of a text that does not visibly begin as a query';
    } else if (beginsStatement(key, before, next)) {
      const end = words.findIndex((word, i) => i > at && word.key === ';');
      refusal = refusalOf(sql, words.slice(at, end < 0 ? undefined : end));
    }
    if (refusal !== null) return { refusal, calls };
  }
  return { refusal: null, calls };
}

function beginsStatement(key: string, before: string, next: string): boolean {
  // These two have no second word, and a column may have their name.
  if (key === 'SHUTDOWN' || key === 'RESTART')
    return /^(;|BEGIN|THEN|ELSE|DO|LOOP|\))$/.test(before) && /^;?$/.test(next);
  if (key === 'SET') return true;
  return VERBS.get(key)?.test(next) ?? /^(INSTANCE|RESOURCE)$/.test(next);
}
