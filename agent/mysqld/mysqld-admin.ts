import type { MonoMs } from '../../base/brands.ts';
import type { ApplierError } from '../../proto/binlogsvr-types.ts';

/** What mysqld says about itself, without touching anything that a waiting commit holds. */
export type Probe = Readonly<{
  /** When the question left and when the answer came. */
  askedAt: MonoMs;
  answeredAt: MonoMs;
  /** MysqldWatch adds `batchHoles` to what mysqld said. */
  gtidExecuted: string;
  /** Members of batches that mysqld has committed and does not list yet; absent: none. */
  batchHoles?: string;
  superReadOnly: boolean;
  offlineMode: boolean;
  semiSync: SemiSync;
  /** What deviates of the pinned settings, in words; '' if nothing does. */
  pinned: string;
  /** XA transactions prepared after `gtidExecuted` was read (mysql/binlog/xa.ts names them); absent: none. Not looked at without `superReadOnly`. */
  prepared?: readonly string[];
  /** It was started with log_replica_updates=ON; absent: no. */
  logsReplicated?: boolean;
  /** Each commit is on disk in the engine before it counts; absent: yes. */
  flushes?: boolean;
  /** The value of sync_binlog; absent: 1. */
  syncBinlog?: number;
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
  /** Last error of either, in words; '' if none. */
  error: string;
  /** What the applier found to be other than the log's transactions left it, in words; '' or absent: nothing. */
  conflict?: string;
  /** What the applier does not take of the log for a reason that is none of the moment, in words; '' or absent: nothing. */
  refusal?: string;
  /** `error` includes one of the applier; absent: no. */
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

/**
 * What the agent asks of the local mysqld, as the account that may do everything. Each question has its own deadline.
 * Errors: MYSQL_DOWN (cannot be reached, connection lost), MYSQL_AUTH, TIMEOUT, BUSY (the question before has not ended);
 * what mysqld itself refuses is rejected as it came.
 */
export interface MysqldAdmin {
  /** Opens every connection; rejects while mysqld does not take logins yet. */
  connect(): Promise<void>;
  /** After mysqld ended: nothing of the old process is used again. */
  reset(): void;
  probe(): Promise<Probe>;
  /** The cheapest read there is, on a connection of its own: it waits for no other session, as a probe may. */
  ping(): Promise<void>;
  /** null: no channel is configured. A channel beside ours is an error of its own (docs/SCHEDULES.md 9.17). */
  channel(): Promise<Channel | null>;
  /** Statements of a role change, in one round trip; rows of each. A missed deadline gives the connection up. */
  work(statements: readonly string[], deadlineMs: number): Promise<readonly (readonly Row[])[]>;
  /** Statements beside all that, on a connection of their own; rows of each. Rejects with BUSY while those before have not ended. */
  aside(statements: readonly string[], deadlineMs: number): Promise<readonly (readonly Row[])[]>;
  /** Whether somebody new can log in, within `deadlineMs`. */
  canLogIn(deadlineMs: number): Promise<boolean>;
  /** Whose commits wait, for the journal. */
  waiters(): Promise<readonly Waiter[]>;
}

/** Number of an error the server itself sent, else null. */
export function sqlErrno(error: unknown): number | null {
  const { errno, sqlState } = (error ?? {}) as { errno?: unknown; sqlState?: unknown };
  return typeof errno === 'number' && typeof sqlState === 'string' ? errno : null;
}
