// What the rules of this folder get and return.

import { type TextMode, type Token, textOf } from '../../../mysql/sql/tokenizer.ts';

/** A single statement that MySQL has refused. It has done nothing, except that a SET has computed some of its values. */
export type Refused = Readonly<{
  sql: Buffer;
  tokens: readonly Token[];
  mode: TextMode;
  errno: number;
  /** Runs a query that changes nothing in the client's session, and returns its rows. */
  ask: (sql: string) => Promise<readonly (readonly (string | null)[])[]>;
}>;

export type Warning = Readonly<{ errno: number; message: string }>;

/** A CALL of one of our procedures. `undo` is the CALL that takes it back if a later part of the equivalent fails. */
export type Call = Readonly<{ sql: string; undo?: string }>;

export type Equivalent = Readonly<{
  /** These run first, and the client does not see their answers. Running them twice must do no harm. */
  calls?: readonly Call[];
  /** The calls change nothing in the session, so another session of the same account can run them. */
  needsNoSession?: true;
  /** The client gets the answer to this statement. */
  sql: Buffer | string;
  warning?: Warning;
}>;

/** The statement has no equivalent, so the client gets MySQL's error with this sentence behind it. */
export type Remedy = Readonly<{ remedy: string }>;

/** With null, the client gets MySQL's error as it is. */
export type Verdict = Equivalent | Remedy | null;

export const NOTHING = 'DO 0';

/** SHOW WARNINGS shows 128 characters of it. */
export const ownWarning = (text: string): Warning => ({ errno: 1105, message: `phxsql: ${text}` });

/** Returns the words and signs with blanks between them, and `'` for each quoted text. */
export const keysOf = (tokens: readonly Token[]): string => tokens.map(({ key }) => key || "'").join(' ');

/** Returns a word, name or string without its quotes. */
export const unquoted = ({ sql, mode }: Refused, token: Token | undefined): string => textOf(sql, token, mode);
