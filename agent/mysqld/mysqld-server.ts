import type { GtidSet } from '../../mysql/gtid/gtid-set.ts';
import type { BinlogIndex } from '../recovery/binlog-index.ts';
import type { CutPlan } from '../recovery/binlog-truncation.ts';
import type { MysqldAdmin } from './mysqld-admin.ts';
import type { MysqldExit, MysqldProcess } from './mysqld-host.ts';

/** The binlog as it lies on disk. It is cut or discarded only while no mysqld runs. */
export interface LocalBinlog {
  /** Where tails that were cut off are kept. */
  readonly cutDir: string;
  index(): Promise<BinlogIndex>;
  /** The file of one index line in pieces, each valid until the next is asked for. Throws BINLOG_CORRUPT if it is not there. */
  read(index: BinlogIndex, line: string): AsyncIterable<Buffer>;
  /** A server_uuid nobody has had. */
  freshUuid(): string;
  /** Cuts: a plan that is not on disk yet (binlog-truncation.ts). */
  cut(plan: CutPlan): Promise<void>;
  /** Finishes a cut that was begun and not ended. True if there was one. */
  finishCut(): Promise<boolean>;
  /** What cuts of this data directory took away since the last forgetRemoved. Throws if the note cannot be read. */
  removed(): Promise<GtidSet>;
  forgetRemoved(): Promise<void>;

  /** Whether the durable marker of an unsynced master is there (recovery/unsynced-master.ts). */
  isUnsynced(): Promise<boolean>;
  markUnsynced(): Promise<void>;
  /** Removes the marker. */
  markSynced(): Promise<void>;
  /** Syncs the file that mysqld is writing. */
  syncNewest(): Promise<void>;
  /** Gives the server `serverUuid` unless that is null, takes all binlog files away, and then removes the marker. */
  discard(serverUuid: string | null): Promise<void>;
}

/** The skipped transactions whose changes the data does not contain (applier/skips.ts). */
export interface SkippedNote {
  /** As last loaded or saved. */
  readonly gtids: string;
  load(): Promise<string>;
  save(gtids: string): Promise<void>;
}

/** What has to happen between the start of mysqld and its first use (host/mysqld-startup.ts). */
export interface MysqldStartup {
  /** A new cluster is to run with partial_revokes ON. */
  readonly partialRevokes: boolean;
  /** The statements that undo a replica's settings when it is promoted. */
  readonly masterSettings: readonly string[];
  /** Throws RetryLaterError if another start may let the agent in. */
  loginFailed(error: unknown): void;
  /** Sets up components and resource groups. Throws RetryLaterError if mysqld has to be started again. */
  finish(): Promise<void>;
  /** How the running mysqld differs from the [server] section. */
  warnings(): Promise<readonly string[]>;
}

/**
 * All that the agent touches of its node: mysqld's connections, its processes, its files. The agent decides, this does;
 * the real one is host/local-mysqld.ts, a simulator has another. What fails is rejected, as PhxError where somebody can act
 * on it; nothing here retries.
 */
export interface MysqldServer {
  readonly admin: MysqldAdmin;
  readonly processes: MysqldProcesses;
  readonly binlog: LocalBinlog;
  readonly startup?: MysqldStartup;
  /** Where clients of this host (sync, proxy) reach mysqld. */
  readonly socket: string;
  /** Where mysqld says what is wrong with it; for messages. */
  readonly errorLog: string;
  /** What the last mysqld said there it could not do; '' if nothing. Absent: as ''. */
  complaint?(): Promise<string>;

  /** A data directory is there; if not, `creating` is called and a fresh one is made. */
  ensureDatadir(creating: () => void): Promise<void>;
  /**
   * Writes what mysqld is started with. `logsReplicated`: what it replicates goes to its binlog too, without waiting for acks
   * (semi-sync is off until it is promoted). Throws CONFIG_INVALID.
   */
  configure(options?: Readonly<{ logsReplicated: boolean }>): Promise<void>;
  /** Only called while `processes.current()` is null, after `configure`. Rejects with MYSQL_DOWN, TIMEOUT. */
  start(): Promise<MysqldProcess>;

  /**
   * Starts and ends mysqld with the same settings and an empty data directory of its own: where that works, it is the data mysqld does
   * not start with. Rejects with why it does not. Absent: cannot be tried.
   */
  tryEmpty?(): Promise<void>;

  /** The epoch `pid` (this very process) was opened for writes in, 0 if it was not. Outlives the agent, not mysqld. */
  openedFor(pid: number): Promise<number>;
  markOpened(pid: number, epoch: number): Promise<void>;
  forgetOpened(): Promise<void>;

  /**
   * Writes down, with the data, which GTIDs it holds for good; and reads that, '' if there is nothing. A mysqld that is started again has
   * forgotten some (prefix-holes.ts), and of what was purged the log cannot tell which. Absent: nothing is kept.
   */
  note?(gtids: string): Promise<void>;
  noted?(): Promise<string>;

  /** Absent: this server cannot follow a skip. */
  readonly skipped?: SkippedNote;

  /** That something was written around the log, as long as the data it was written into is there. Absent: nothing is kept. */
  unlogged?: Readonly<{ file: string; read: () => Promise<string>; write: (found: string) => Promise<void> }>;

  /** Somebody asked for another node's data instead of this (`phxsql node restart --new-data`). Absent: nobody can. */
  unwanted?(): Promise<boolean>;

  /** Writes one fresh block to the disk of the data directory and syncs it. */
  probeDisk(): Promise<void>;
  /** A count that grows with whatever is written to that disk; null, or absent: cannot be told. */
  diskWrites?(): Promise<number | null>;
  /** Tells the certificate files mysqld is given apart; '' where it makes its own. Absent: as ''. */
  certificateStamp?(): Promise<string>;
  /** What somebody stored with SET PERSIST, in words; '' if nothing. It is never loaded (docs/SCHEDULES.md 9.15). */
  ignoredSettings(): Promise<string>;
  /** What root@'%' gets on the first master. Throws CONFIG_INVALID. */
  rootPassword(): Promise<string>;
}

/** Every mysqld of this data directory, whoever its parent is. */
export interface MysqldProcesses {
  /** The child that runs now. null means it was reaped: its locks and files are free. */
  current(): MysqldProcess | null;
  /** `listener` hears of each end of a child; the result stops that. */
  onExit(listener: (exit: MysqldExit) => void): () => void;
  /** Signals the child. */
  signal(pid: number, signal: 'SIGKILL' | 'SIGTERM'): void;
  /** `pid` is a mysqld that was started as ours is. */
  isOurs(pid: number): Promise<boolean>;
  /** Pids of all that were: the child, and orphans of an earlier run (docs/SCHEDULES.md 12). */
  find(): Promise<readonly number[]>;
  /** SIGKILL for one that is not the child. */
  kill(pid: number): void;
  /** Pids of whoever holds the lock mysqld holds for as long as it may write to the data directory. */
  lockHolders(): Promise<readonly number[]>;
}
