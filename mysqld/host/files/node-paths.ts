import { join } from 'node:path';
import { socketPathFor } from './socket-path.ts';

/** What the agent keeps in a node's directory. */
export type NodePaths = Readonly<{
  datadir: string;
  runDir: string;
  logDir: string;
  /** Temporary files of mysqld: large sorts and index builds. */
  tmpDir: string;
  /** Binlog tails that were truncated, kept for the operator. */
  truncatedDir: string;
  myCnf: string;
  authorities: string;
  socket: string;
  pidFile: string;
  errorLog: string;
  /** stdout and stderr of mysqld, for what it says before it opens its own log. */
  outputLog: string;
  binlogIndex: string;
  relayIndex: string;
  /** Exists if the applier may have skipped the transactions of a deleted relay log. */
  relayGap: string;
  autoCnf: string;
  ibdata: string;
  truncationPlan: string;
  /**
   * GTIDs that were truncated and that mysqld must not have executed. The file is in the data directory that it describes.
   */
  truncatedGtids: string;
  /**
   * The marker of a master that does not sync its commits. It is in the datadir, so a snapshot of the data includes it.
   */
  unsynced: string;
  /** GTIDs that were durable in this data some time ago, including XA PREPAREs that mysqld forgets. */
  noted: string;
  /** A GTID from the redo log of a crashed master, which mysqld must list when it is back. */
  lastCommit: string;
  /** The warning of a node that lost GTIDs in a crash and had no other node to clone from. */
  lostGtids: string;
  /** The skipped transactions whose changes this data does not contain. */
  skipped: string;
  /** Records that something was written to this data without going through the log. */
  unlogged: string;
  /** The GTIDs that this data has committed and the log lacks. It is written before the data is set aside. */
  errant: string;
  /** Records that a start of another mysqld on this data would show (agent/host/datadir/start-seal.ts). */
  sealed: string;
  /** What mysqld has found damaged in this data. */
  damage: string;
  /** The version of MySQL that has last opened all objects of this data. */
  checkedVersion: string;
  /** What mysqld had executed when it began to follow a standby's source. */
  fromLog: string;
  /** Exists if an operator has asked for this data to be replaced by a clone. */
  unwanted: string;
  /** Says from which history the data comes (base/history/data-note.ts). */
  history: string;
  /** The journal of a re-clone. */
  reprovision: string;
  /** Which process was opened for writes in which epoch. */
  openedMark: string;
  /** The disk probe's file. It is in the data directory, because that is the disk to check. */
  diskProbe: string;
}>;

export function nodePaths(dataDir: string): NodePaths {
  const datadir = join(dataDir, 'mysql');
  const runDir = join(dataDir, 'run');
  const logDir = join(dataDir, 'log');
  return {
    datadir,
    runDir,
    logDir,
    tmpDir: join(dataDir, 'tmp'),
    truncatedDir: join(dataDir, 'cut'),
    myCnf: join(runDir, 'my.cnf'),
    authorities: join(runDir, 'mysqld-ca.pem'),
    socket: socketPathFor(runDir),
    pidFile: join(runDir, 'mysqld.pid'),
    errorLog: join(logDir, 'mysqld.log'),
    outputLog: join(logDir, 'mysqld.out.log'),
    binlogIndex: join(datadir, 'binlog.index'),
    relayIndex: join(datadir, 'relay.index'),
    relayGap: join(datadir, 'phxsql_relay_gap'),
    autoCnf: join(datadir, 'auto.cnf'),
    ibdata: join(datadir, 'ibdata1'),
    truncationPlan: join(runDir, 'cut-plan.json'),
    truncatedGtids: join(datadir, 'phxsql_cut_gtids'),
    unsynced: join(datadir, 'phxsql_unsynced'),
    unlogged: join(datadir, 'phxsql_unlogged'),
    errant: join(datadir, 'phxsql_errant_gtids'),
    sealed: join(datadir, 'phxsql_sealed'),
    damage: join(datadir, 'phxsql_damage'),
    checkedVersion: join(datadir, 'phxsql_checked_version'),
    fromLog: join(datadir, 'phxsql_gtids_from_log'),
    unwanted: join(datadir, 'phxsql_unwanted'),
    noted: join(datadir, 'phxsql_noted_gtids'),
    lastCommit: join(datadir, 'phxsql_last_commit'),
    lostGtids: join(datadir, 'phxsql_lost_gtids'),
    skipped: join(datadir, 'phxsql_skipped_gtids'),
    history: join(datadir, 'phxsql_history'),
    reprovision: join(runDir, 'reprovision.json'),
    openedMark: join(runDir, 'opened.json'),
    diskProbe: join(datadir, 'phxsql_probe'),
  };
}
