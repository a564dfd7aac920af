// The interface through which the agent probes its mysqld and runs SQL on it.

import type { MonoMs } from '../base/brands.ts';
import type { ApplierError } from '../proto/binlogsvr-types.ts';
import type { BusyWriter } from './stalls/busy-writers.ts';

/** What mysqld reports about itself. Reading it needs no lock that a waiting commit holds. */
export type Probe = Readonly<{
  /** When the question left and when the answer came. */
  askedAt: MonoMs;
  answeredAt: MonoMs;
  /** MysqldWatch adds `batchHoles` to what mysqld said. */
  gtidExecuted: string;
  /** Members of batches that mysqld has committed and does not list yet; absent: none. */
  batchHoles?: string;
  superReadOnly: boolean;
  /** read_only is on; absent: no. */
  readOnly?: boolean;
  offlineMode: boolean;
  semiSync: SemiSync;
  /** Describes the pinned settings that have wrong values; '' if there are none. */
  pinned: string;
  /**
   * The prepared XA transactions (named by mysql/binlog/xa.ts), read after `gtidExecuted` and only with
   * `superReadOnly`.
   */
  prepared?: readonly string[];
  /** It was started with log_replica_updates=ON; absent: no. */
  logsReplicated?: boolean;
  /** Whether InnoDB flushes its redo log at each commit; absent: yes. */
  flushes?: boolean;
  /** The value of sync_binlog; absent: 1. */
  syncBinlog?: number;
  /** The sessions that are in a write or a commit; absent if the probe did not ask for them. */
  writers?: readonly BusyWriter[];
}>;

export type SemiSync = Readonly<{
  /** Commits wait for acks. */
  on: boolean;
  clients: number;
  /** Commits that wait now. */
  waiting: number;
  /** Commits acked so far. */
  acked: number;
}>;

/** The one replication channel. */
export type Channel = Readonly<{
  receiver: 'ON' | 'OFF' | 'CONNECTING';
  applier: boolean;
  /** The last error of the receiver or the applier; '' if there is none. */
  error: string;
  /** An applier error that shows that the data is not what the transaction expects; '' or absent: none. */
  conflict?: string;
  /** An applier error that does not look temporary, and is retried only a few times; '' or absent: none. */
  refusal?: string;
  /** Whether `error` includes an applier error. */
  applierFailed?: boolean;
  /** The error that stopped the applier. In a stream with batches its GTID names the last member of a batch. */
  applierError?: ApplierError;
  /** Its stream may hold batches; absent: no. */
  batched?: boolean;
  /** The name of a channel that is not ours; '' or absent: there is none. */
  foreign?: string;
  /** The lock an applier waits for, in mysqld's words; '' or absent: none that shows. */
  blocked?: string;
}>;

export type Waiter = Readonly<{ user: string; host: string; statement: string }>;

/** One row of a result: column name to value. */
export type Row = Readonly<Record<string, unknown>>;

/** Runs one statement, and returns its rows. */
export type Query = (sql: string) => Promise<readonly Row[]>;

/**
 * The agent's SQL access to the local mysqld. Each call has its own deadline. Calls reject with MYSQL_DOWN
 * (unreachable, or connection lost), MYSQL_AUTH, TIMEOUT, BUSY (the previous call has not ended), or mysqld's own
 * error.
 */
export interface MysqldAdmin {
  /** Opens every connection; rejects while mysqld does not take logins yet. */
  connect(): Promise<void>;
  /** From now on every deadline is multiplied by `slowdown`. */
  allowFor(slowdown: () => number): void;
  /** Drops all connections after mysqld has ended. */
  reset(): void;
  probe(): Promise<Probe>;
  /** Does the work of `probe` and `channel` in one round trip. It returns `known` if the channel was not read. */
  regularProbe(withChannel: boolean, known: Channel | null): Promise<readonly [Probe, Channel | null]>;
  /** Calls `listener` when mysqld seems to have stopped listening. Returns a function that unsubscribes. */
  onStopsListening(listener: () => void): () => void;
  /** Runs the cheapest possible read on its own connection. Unlike a probe, it never waits for another session. */
  ping(): Promise<void>;
  /**
   * Reads the channel for a probe, and returns null if none is configured. A channel beside ours is an error of its own
   * (docs/SCHEDULES.md 9.17). Rejects with BUSY while the previous read is running.
   */
  channel(): Promise<Channel | null>;
  /** Reads the channel on the connection of `work`, so that a probe that is under way cannot make it fail. */
  channelForWork(deadlineMs: number): Promise<Channel | null>;
  /** Runs the statements of a role change in one round trip. A missed deadline drops the connection. */
  work(statements: readonly string[], deadlineMs: number): Promise<readonly (readonly Row[])[]>;
  /**
   * Runs background statements on their own connection. Rejects with BUSY while the previous ones are running.
   * Statements that miss their deadline are killed, and are refused until they have ended.
   */
  runInBackground(statements: readonly string[], deadlineMs: number): Promise<readonly (readonly Row[])[]>;
  /** Returns a further connection of that kind, for a long query or a lock. It logs in at its first statement. */
  ownConnection(): OwnConnection;
  /** Whether somebody new can log in, within `deadlineMs`. */
  canLogIn(deadlineMs: number): Promise<boolean>;
  /** Lists the sessions whose commits wait, for the journal. */
  waiters(): Promise<readonly Waiter[]>;
}

export type OwnConnection = Readonly<{ run: MysqldAdmin['work']; destroy(): void }>;

/** Returns the error number if the server itself sent the error, and null otherwise. */
export function sqlErrno(error: unknown): number | null {
  const { errno, sqlState } = (error ?? {}) as { errno?: unknown; sqlState?: unknown };
  return typeof errno === 'number' && typeof sqlState === 'string' ? errno : null;
}

const ER_NO_SUCH_TABLE = 1146;

/**
 * Rethrows any error but "no such table", for which it returns no results. A missing grant table must not make the
 * agent kill mysqld, because mysqld could not start again without it.
 */
export function unlessTableIsMissing(error: unknown): readonly (readonly Row[])[] {
  if (sqlErrno(error) !== ER_NO_SUCH_TABLE) throw error;
  return [];
}
