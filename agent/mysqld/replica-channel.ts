// The SQL that attaches mysqld to its node's dump port as a replica.

import { BATCH_USER, INTERNAL_ACCOUNTS, internalPassword } from '../../base/accounts.ts';
import { ruleHolds } from '../../base/rules.ts';
import type { Security } from '../../base/topology.ts';
import type { Channel } from '../../mysqld/mysqld-admin.ts';
import { sqlText } from '../../mysqld/sql-text.ts';

/**
 * Without GTID_ONLY an applier writes its position to a table with each transaction, which nothing here reads. It
 * requires REQUIRE_ROW_FORMAT, which refuses whatever was logged as a statement (CHANGE REPLICATION SOURCE TO, since
 * 8.0.27).
 */
const GTID_ONLY = ' /*!80027 , REQUIRE_ROW_FORMAT = 1, GTID_ONLY = 1 */';

/**
 * Returns the statements that make mysqld a replica of its local binlogsvr. The old channel is always reset: GTIDs give
 * the position, and stored positions are unsafe with replicate_same_server_id (docs/SCHEDULES.md 2). The receiver
 * retries every second for ever (docs/SCHEDULES.md 20). The source is on this host, so TLS would protect nothing.
 *
 * `before` is the channel that is replaced. If an error stopped it, the row format is no longer required, because
 * everything in the log has to be executed. With `batchApply` the channel asks for batches, unless it follows an
 * applier error or mysqld logs what it replicates.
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
    // A replica's commits need no redo flush, because the log resends what an OS crash takes back (docs/SCHEDULES.md
    // 9.18). They do need it if it logs them, because whatever its binlog holds counts as executed.
    `SET GLOBAL innodb_flush_log_at_trx_commit = ${logsReplicated && ruleHolds('logged-is-flushed') ? 1 : 2}`,
    `CHANGE REPLICATION SOURCE TO ${options.join(', ')}${stopped ? '' : GTID_ONLY}`,
    `START REPLICA ${loginAs(user, security)}`,
  ];
}

/** Statements that make a running channel ask for batches. They leave the applier alone, so they never wait for it. */
export function askForBatches(security: Security): readonly string[] {
  return ['STOP REPLICA IO_THREAD', `START REPLICA IO_THREAD ${loginAs(BATCH_USER, security)}`];
}

/**
 * Given with START REPLICA, the password stays in mysqld's memory. CHANGE would write it to mysql.slave_master_info,
 * which clients can read.
 */
function loginAs(user: string, security: Security): string {
  return `USER = ${sqlText(user)} PASSWORD = ${sqlText(internalPassword(security.clusterSecret, 'replica'))}`;
}

/** Makes all past and future commits durable in InnoDB. LOCAL keeps the FLUSH out of the binlog. */
export const FLUSH_EACH_COMMIT: readonly string[] = [
  'SET GLOBAL innodb_flush_log_at_trx_commit = 1',
  'FLUSH LOCAL ENGINE LOGS',
];

/** Stops replication before a promotion. */
export const DETACH_STATEMENTS: readonly string[] = [
  'STOP REPLICA',
  // A binlog without the marker of an unsynced master must never hold what the redo log may lose (docs/SCHEDULES.md
  // 9.18). The setting covers only future commits. A statement that got past super_read_only may already be on its way
  // into the binlog, unseen, so what it has written is flushed too.
  ...FLUSH_EACH_COMMIT,
];

/** Removes the channel after a promotion, so that nobody can start it. */
export const FORGET_CHANNEL = 'RESET REPLICA ALL';

/**
 * Starts a new binlog file, so that each file holds one term as master. Recovery compares file by file, and other
 * masters' transactions would otherwise lie between two in one file. mysqld begins a file at its start, and a former
 * master begins one when it becomes a replica.
 *
 * Recovery reads only the last file, and a replica does not flush its redo log at each commit. So InnoDB is flushed
 * before the old file is closed. LOCAL keeps both statements out of the binlog.
 */
export const FRESH_FILE: readonly string[] = ['FLUSH LOCAL ENGINE LOGS', 'FLUSH LOCAL BINARY LOGS'];
