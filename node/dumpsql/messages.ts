/**
 * What binlogsvr and dumpsql say to each other. A client's bytes have a Unix socket of their own, called its link, and
 * all else goes over IPC. A binlogsvr may start the dumpsql of the next release, once a package has replaced the files.
 */

import type { ErrorCode } from '../../base/errors.ts';
import type { BinlogStatement } from '../../mysql/source/binlog-statements.ts';
import type { Introduction, LogAnswers, RelayedArrival } from '../../mysql/source/relay-interface.ts';
import type { Table, TableRow } from '../../mysql/source/table.ts';
import type { FromProxy, ToProxy } from '../../proxy/routing/view.ts';
import type { Replicas } from '../../proxy/source/snapshot-locks.ts';
import type { SessionsAnswer, SessionsQuestion } from '../process/worker-sessions.ts';

/** The first packet on a link. The calls of its session name `key`. */
export type LinkHead = Readonly<{ key: number; introduction: Introduction }>;

/** What a session may ask of binlogsvr. It has one call open at most. */
export interface SessionCalls extends Omit<LogAnswers, 'table' | 'dump'>, Pick<RelayedArrival, 'admit'> {
  openTable(statement: BinlogStatement): Promise<Table['columns']>;
  /** Returns the next piece of the table that was opened last, or null at its end. */
  nextRows(): Promise<readonly TableRow[] | null>;
  /** binlogsvr serves this dump command once the session has closed its link. */
  dumpAfterwards(command: Buffer, variables: ReadonlyMap<string, string>): Promise<void>;
}

/** `key` is null for a method of Replicas. */
export type Call = Readonly<{
  kind: 'call';
  /** It is unique, so that no process takes the answer to its predecessor for its own. */
  ticket: string;
  key: number | null;
  method: keyof SessionCalls | keyof Replicas;
  args: readonly unknown[];
}>;

/** An error that is no PhxError has no code. */
export type Answer = Readonly<{
  kind: 'answer';
  ticket: string;
  value?: unknown;
  error?: Readonly<{ code: ErrorCode | null; message: string }>;
}>;

export type ToDumpsql =
  | ToProxy
  | SessionsQuestion
  | Answer
  /** Somebody has deleted its socket. */
  | Readonly<{ kind: 'listen' }>;

export type FromDumpsql =
  | FromProxy
  | SessionsAnswer
  | Call
  /** It takes links at this path from now on. */
  | Readonly<{ kind: 'ready'; pid: number; path: string }>
  /** The session is over. Its link says so too, but only after the client has read all that came before. */
  | Readonly<{ kind: 'ended'; key: number }>;
