// The interfaces through which the agent reaches mysqld's connections, processes and files.

import type { Space } from '../base/disk-budget.ts';
import type { GtidSet } from '../mysql/gtid/gtid-set.ts';
import type { UnloggedMark } from '../proto/binlogsvr-types.ts';
import type { DamageNotes } from './damage/damage-notes.ts';
import type { BinlogIndex } from './datadir/binlog-index.ts';
import type { TruncationPlan } from './datadir/binlog-truncation.ts';
import type { MysqldAdmin, Query } from './mysqld-admin.ts';
import type { MysqldExit, MysqldProcess } from './mysqld-host.ts';
import type { SiteFacts } from './site-facts.ts';
import type { Source } from './standby-source.ts';

/** The binlog files on disk. They are truncated or discarded only while no mysqld runs. */
export interface LocalBinlog {
  /** Where tails that were truncated are kept. */
  readonly truncatedDir: string;
  readonly deletions: BinlogDeletions;
  index(): Promise<BinlogIndex>;
  /**
   * The file of one index line in pieces, each valid until the next is asked for. Throws BINLOG_CORRUPT if it is not
   * there.
   */
  read(index: BinlogIndex, line: string): AsyncIterable<Buffer>;
  /** Returns a new server_uuid. */
  freshUuid(): string;
  /** Writes the plan to disk and carries it out (binlog-truncation.ts). */
  truncate(plan: TruncationPlan): Promise<void>;
  /** Finishes an interrupted truncation, and returns true if there was one. */
  finishTruncation(): Promise<boolean>;
  /** Returns the GTIDs that were truncated since the last forgetRemoved. Throws if the file cannot be read. */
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

/** 'renumbered' means that mysqld has rotated after a deletion, and has used a file number again. */
export type BinlogFileState = 'present' | 'deleted' | 'renumbered';

/** Finds and mends what is left when somebody has deleted binlog files (recovery/deleted-binlog.ts). */
export interface BinlogDeletions {
  /** Whether a dead mysqld has lost its newest file or its index. */
  isEndLost(): Promise<boolean>;
  /** Returns why a dead mysqld must not start without its binlog, with the way out, or null. */
  objectionToStart(): Promise<string | null>;
  /** Removes deleted files from the index of a dead mysqld, and returns their number. */
  pruneIndex(): Promise<number>;
  /**
   * Returns the state of the file that a running mysqld writes, which also counts as deleted if the index or the guard
   * (mysqld/host/files/binlog-guard.ts) is gone. An empty file is put in the place of a deleted one, to keep its number.
   */
  guardCurrentFile(pid: number | null): Promise<BinlogFileState>;
  /**
   * Puts back what is missing: the index with these names, an empty file for the last of them, and the guard.
   * `awaitRotation` resolves when mysqld has finished any rotation that it had begun.
   */
  restoreNames(names: readonly string[], awaitRotation: () => Promise<unknown>): Promise<void>;
}

/** The relay log of the channel that replicates from the log (applier/relay-log-watch.ts). */
export interface RelayLogFiles {
  /**
   * Returns the newest file, or null if files were deleted. An empty file is put in the place of a deleted newest one,
   * to keep its number. If mysqld has used a number again already, that is noted with the data.
   */
  inspect(): Promise<string | null>;
  /** Whether the data has that note. */
  mayHaveGap(): Promise<boolean>;
}

/** Records, for as long as the data exists, that something was written without going through the log. */
export interface UnloggedNotes {
  /** These three concern writes that have no GTID (tasks/watches/unlogged.ts). */
  read(): Promise<UnloggedMark | null>;
  write(why: string): Promise<void>;
  remove(): Promise<void>;
  /** Notes the errant transactions of data that is about to be set aside. */
  noteErrant(gtids: string): Promise<void>;
  /** Lists the folders that were set aside with such a note. */
  errantSetAside(): Promise<readonly Readonly<{ folder: string; gtids: string }>[]>;
}

export type Disk = Space & Readonly<{ path: string }>;

/** `serverUuid` replaces the server's present one. */
export type StartOptions = Readonly<{ logsReplicated: boolean; serverUuid?: string }>;

/** The skipped transactions whose changes the data does not contain (recovery/skips.ts). */
export interface SkippedNote {
  /** As last loaded or saved. */
  readonly gtids: string;
  load(): Promise<string>;
  save(gtids: string): Promise<void>;
}

/** The note that says from which history the data comes (base/history/data-note.ts). It is '' if there is none. */
export interface HistoryNote {
  /** As last loaded or saved. */
  readonly text: string;
  load(): Promise<string>;
  save(text: string): Promise<void>;
}

/** The durable note of a commit that a crashed master's redo log holds (recovery/unlisted-commits.ts). */
export interface LastCommitNote {
  /** Reads the redo log and notes the last commit of this server or of `otherUuids`. mysqld must be dead. */
  note(otherUuids?: readonly string[]): Promise<void>;
  /** Returns the noted GTID, or ''. */
  noted(): Promise<string>;
  forget(): Promise<void>;
  /** Keeps a warning with the data, until an operator removes it. */
  warn(text: string): Promise<void>;
  /** Returns that warning, or ''. */
  warning(): Promise<string>;
}

/** `mayBeStale` is set if release 0.4.0 or older wrote the note, which kept it when the master became a replica. */
export type FromLog = Readonly<{ gtids: GtidSet; mayBeStale: boolean }>;

/** What the master of a standby cluster needs (standby/follower.ts). */
export interface StandbyHost {
  seal(password: string): string;
  /** `isCurrent` is false if it was sealed with a secret that is being replaced. Throws CONFIG_INVALID. */
  unseal(sealed: string): Readonly<{ password: string; isCurrent: boolean }>;
  /** Writes the authority of the source to a file that mysqld can read, and returns its path. */
  writeAuthority(certificates: string): Promise<string>;
  /** The durable note of what mysqld had executed before it began to follow the source (recovery/source-tail.ts). */
  fromLog(): Promise<FromLog | null>;
  noteFromLog(gtids: string): Promise<void>;
  forgetFromLog(): Promise<void>;
  /** Connects to another site, which has one address here. Throws PhxError. */
  connect(site: Source): Promise<SiteConnection>;
  /** Returns the newest file of the source's relay log, or null if files were deleted. */
  inspectRelayLog(): Promise<string | null>;
  /** Copies the first of the `wanted` transactions from the source's relay log (standby/source-repair.ts). */
  copyRelayLog(wanted: GtidSet, edit: (events: readonly Buffer[]) => readonly Buffer[]): Promise<RelayLogCopy>;
}

/** `ask` returns null for a cluster of an older release. */
export type SiteConnection = Disposable & Readonly<{ ask: () => Promise<SiteFacts | null>; query: Query }>;

/** Once the channel is removed, `install` makes the copy its only relay log file, and returns that file's name. */
export type RelayLogCopy = Readonly<{ gtids: GtidSet; install: () => Promise<string> }>;

/** What has to happen between the start of mysqld and its first use (host/mysqld-startup.ts). */
export interface MysqldStartup {
  /** A new cluster is to run with partial_revokes ON. */
  readonly partialRevokes: boolean;
  /** The statements that undo a replica's settings when it is promoted. */
  readonly masterSettings: readonly string[];
  /** Throws RetryLaterError if another start may let the agent in. A standby's source may have changed its account. */
  loginFailed(error: unknown, isStandby?: boolean): void;
  /** Sets up components and resource groups. Throws RetryLaterError if mysqld has to be started again. */
  finish(isStandby?: boolean): Promise<void>;
  /** How the running mysqld differs from the [server] section. */
  warnings(): Promise<readonly string[]>;
}

/**
 * Everything on the node that the agent uses: mysqld's connections, processes and files. host/local-mysqld.ts
 * implements it, and so does the simulator. Nothing here retries. A failure that an operator can act on is a PhxError.
 */
export interface MysqldServer {
  readonly admin: MysqldAdmin;
  readonly processes: MysqldProcesses;
  readonly binlog: LocalBinlog;
  readonly relayLog: RelayLogFiles;
  readonly startup: MysqldStartup;
  readonly standby: StandbyHost;
  /** Where clients of this host (sync, proxy) reach mysqld. */
  readonly socket: string;
  /** The path of mysqld's error log, for messages. */
  readonly errorLog: string;
  /** Returns the first error of mysqld's last start, or ''. */
  complaint(): Promise<string>;

  /**
   * Creates a data directory if there is none, and calls `creating` before it does. One on which somebody else has
   * started a mysqld gets the mark of unlogged writes. One on a full disk loses its old binlogs.
   */
  ensureDatadir(creating: () => void): Promise<void>;
  /**
   * Writes my.cnf. With `logsReplicated` mysqld also logs what it replicates, and semi-sync is off until it is
   * promoted. Throws CONFIG_INVALID.
   */
  configure(options?: StartOptions): Promise<void>;
  /** Only called while `processes.current()` is null, after `configure`. Rejects with MYSQL_DOWN, TIMEOUT. */
  start(): Promise<MysqldProcess>;

  /**
   * Starts and stops mysqld with the same settings and an empty data directory, to tell whether the data is what keeps
   * it from starting. Rejects with the reason if that start fails too.
   */
  tryEmpty(): Promise<void>;

  /** Returns the epoch in which this process was opened for writes, or 0. The record outlives the agent, not mysqld. */
  openedFor(pid: number): Promise<number>;
  markOpened(pid: number, epoch: number): Promise<void>;
  forgetOpened(): Promise<void>;

  /**
   * Saves and reads, in the data directory, the GTIDs that the data holds durably. A restarted mysqld forgets some of
   * them (prefix-holes.ts), and the log cannot tell which once it has purged them.
   */
  note(gtids: string): Promise<void>;
  noted(): Promise<string>;

  readonly lastCommit: LastCommitNote;
  readonly skipped: SkippedNote;
  readonly history: HistoryNote;
  readonly damage: DamageNotes;

  readonly unlogged: UnloggedNotes;

  /** The record that this version of MySQL has opened all objects of the data (tasks/watches/object-check.ts). */
  checkedVersion: Readonly<{ isCurrent: () => Promise<boolean>; save: () => Promise<void> }>;

  /** Whether an operator has asked for this data to be replaced (`phxsql node restart --new-data`). */
  unwanted(): Promise<boolean>;

  /** Measures the disk of the data, and then that of the store, which may be the same. */
  disks(): Promise<readonly Disk[]>;
  /** Writes one fresh block to the disk of the data directory and syncs it. */
  probeDisk(): Promise<void>;
  /** Returns a counter that grows with every write to that disk, or null if there is none. */
  diskWrites(): Promise<number | null>;
  /** Returns a digest of mysqld's certificate files, or '' if mysqld generates its own. */
  certificateStamp(): Promise<string>;
  /** Brings the file that mysqld has as ssl_ca up to date with those files. */
  writeAuthorities(): Promise<void>;
  /** Describes what was stored with SET PERSIST, which is never loaded (docs/SCHEDULES.md 9.15); '' if nothing was. */
  ignoredSettings(): Promise<string>;
  /** What root@'%' gets on the first master. Throws CONFIG_INVALID. */
  rootPassword(): Promise<string>;
}

/** Every mysqld of this data directory, whoever its parent is. */
export interface MysqldProcesses {
  /** The child that runs now. null means it was reaped: its locks and files are free. */
  current(): MysqldProcess | null;
  /** Calls `listener` at each exit of a child, and returns a function that removes it. */
  onExit(listener: (exit: MysqldExit) => void): () => void;
  /** Signals the child. */
  signal(pid: number, signal: 'SIGKILL' | 'SIGTERM'): void;
  /** Whether `pid` is a mysqld that was started with this node's option file. */
  isOurs(pid: number): Promise<boolean>;
  /** Returns all such pids: the child, and orphans of an earlier run (docs/SCHEDULES.md 12). */
  find(): Promise<readonly number[]>;
  /** SIGKILL for one that is not the child. */
  kill(pid: number): void;
  /** Returns the pids that hold the data directory's lock. mysqld holds it for as long as it may write there. */
  lockHolders(): Promise<readonly number[]>;
}
