import { BATCH_USER, INTERNAL_ACCOUNTS, internalPassword } from '../../base/accounts.ts';
import { ruleHolds } from '../../base/rules.ts';
import type { Security } from '../../base/topology.ts';
import type { Channel } from './mysqld-admin.ts';
import { sqlText } from './sql-text.ts';

/**
 * Without it an applier writes its position into a table with each transaction, which nobody reads here. It comes only
 * with a check that refuses what was logged as a statement (manual, CHANGE REPLICATION SOURCE TO; since 8.0.27).
 */
const GTID_ONLY = ' /*!80027 , REQUIRE_ROW_FORMAT = 1, GTID_ONLY = 1 */';

/**
 * Statements that make mysqld a replica of its local binlogsvr. What it had before is thrown away each time: GTIDs say
 * where it is, and replicate_same_server_id makes kept positions a trap (docs/SCHEDULES.md 2). Retries for ever, each
 * second (docs/SCHEDULES.md 20). The source is on this host, so TLS would guard nothing.
 * `before`: the channel this one replaces. Whatever is in the log has to be executed: after one that an error stopped, nothing is checked.
 * `batchApply`: the channel asks for batches, unless it follows an applier error, or mysqld logs what it replicates.
 */
export function attachStatements(
  source: Readonly<{ host: string; port: number }>,
  security: Security,
  logsReplicated = false,
  before: Pick<Channel, 'receiver' | 'error' | 'applierFailed'> | null = null,
  batchApply = false,
): readonly string[] {
  const stopped = before !== null && before.error !== '' && before.receiver !== 'CONNECTING';
  const options = [
    `SOURCE_HOST = ${sqlText(source.host)}`,
    `SOURCE_PORT = ${source.port}`,
    'SOURCE_AUTO_POSITION = 1',
    'SOURCE_CONNECT_RETRY = 1',
    'SOURCE_RETRY_COUNT = 0',
    'SOURCE_HEARTBEAT_PERIOD = 0.5',
    'SOURCE_SSL = 0',
    'GET_SOURCE_PUBLIC_KEY = 1',
  ];
  const user = batchApply && before?.applierFailed !== true && !logsReplicated ? BATCH_USER : INTERNAL_ACCOUNTS.replica;
  return [
    'STOP REPLICA',
    'RESET REPLICA ALL',
    // A replica's commits need no redo flush: the log re-sends what an OS crash takes back (docs/SCHEDULES.md 9.18).
    // Not so what its own binlog holds: that counts as executed.
    `SET GLOBAL innodb_flush_log_at_trx_commit = ${logsReplicated && ruleHolds('logged-is-flushed') ? 1 : 2}`,
    `CHANGE REPLICATION SOURCE TO ${options.join(', ')}${stopped ? '' : GTID_ONLY}`,
    `START REPLICA ${loginAs(user, security)}`,
  ];
}

/** Statements that make a running channel ask for batches. They leave the applier alone, so they never wait for it. */
export function askForBatches(security: Security): readonly string[] {
  return ['STOP REPLICA IO_THREAD', `START REPLICA IO_THREAD ${loginAs(BATCH_USER, security)}`];
}

/** Given with START REPLICA, the password stays in mysqld's memory. CHANGE would write it to mysql.slave_master_info, which clients can read. */
function loginAs(user: string, security: Security): string {
  return `USER = ${sqlText(user)} PASSWORD = ${sqlText(internalPassword(security.clusterSecret, 'replica'))}`;
}

/** What is committed is on disk from here on, and what was committed before. LOCAL: not logged. */
export const FLUSH_EACH_COMMIT: readonly string[] = [
  'SET GLOBAL innodb_flush_log_at_trx_commit = 1',
  'FLUSH LOCAL ENGINE LOGS',
];

/** The way out of it, before promotion. */
export const DETACH_STATEMENTS: readonly string[] = [
  'STOP REPLICA',
  // Before the first write of its own: a binlog without the marker of an unsynced master must never hold what the redo log may lose (docs/SCHEDULES.md 9.18). The setting is of
  // what comes; a statement that got past super_read_only may be on its way into the binlog, where nobody sees it wait (found by the
  // simulator): what it wrote before is flushed here.
  ...FLUSH_EACH_COMMIT,
];

/** After it: nothing of a channel is left that somebody could start. */
export const FORGET_CHANNEL = 'RESET REPLICA ALL';

/**
 * One binlog file holds the transactions of one tenure: what other masters wrote in between would otherwise lie between two of
 * its own, and recovery compares file by file. A mysqld begins a file when it starts; one that was master, when it follows again.
 * Recovery looks into the last file only: what is in an older one must be on disk in the engine before that is closed, and a
 * replica's redo is not flushed at each commit (found by the simulator). LOCAL: not logged.
 */
export const FRESH_FILE: readonly string[] = ['FLUSH LOCAL ENGINE LOGS', 'FLUSH LOCAL BINARY LOGS'];
