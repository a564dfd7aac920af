/** The SQL for the replication channel through which the master of a standby cluster follows its source. */
import { describeApplierError } from '../../base/text/applier-text.ts';
import { GtidSet } from '../../mysql/gtid/gtid-set.ts';
import { quotedName } from '../../mysql/sql/quoted-name.ts';
import { parseApplierError } from '../../mysqld/applier/applier-errors.ts';
import type { Row } from '../../mysqld/mysqld-admin.ts';
import { sqlText } from '../../mysqld/sql-text.ts';
import type { Source } from '../../mysqld/standby-source.ts';
import type { ApplierError } from '../../proto/binlogsvr-types.ts';

/** On any mysqld but a standby's master, the agent removes this channel like any that a user has added. */
export const SOURCE_CHANNEL = 'phxsql_source';

const FOR_CHANNEL = `FOR CHANNEL '${SOURCE_CHANNEL}'`;
const OF_CHANNEL = `WHERE CHANNEL_NAME = '${SOURCE_CHANNEL}'`;
const ERROR_CHARS_MAX = 500;
const ER_CANNOT_READ_SOURCE_BINLOG = 13114;

export type SourceChannel = Readonly<{
  receiver: 'ON' | 'OFF' | 'CONNECTING';
  applier: boolean;
  /** Each error is '' if there is none. */
  receiverError: string;
  applierError: string;
  /** The details of `applierError`. */
  failure: ApplierError | null;
  /** The channel has no source, and applies a repaired file (source-repair.ts). */
  appliesFile: boolean;
  received: GtidSet;
  /** When the source last sent anything, in wall-clock milliseconds. It is 0 if the source has sent nothing. */
  heardAt: number;
  /** How long ago the source committed the oldest transaction that is being applied. It is 0 if none is. */
  lagMs: number;
  /** How old the last transaction was when it arrived. It is 0 if a heartbeat has followed it. */
  receiverLagMs: number;
  /** A transaction has begun to arrive, and is not complete yet. */
  isReceiving: boolean;
}>;

export const SOURCE_CHANNEL_SQL: readonly string[] = [
  `SELECT SERVICE_STATE AS state, LAST_ERROR_NUMBER AS number, LAST_ERROR_MESSAGE AS message,
          RECEIVED_TRANSACTION_SET AS received, UNIX_TIMESTAMP(LAST_HEARTBEAT_TIMESTAMP) AS heartbeat,
          UNIX_TIMESTAMP(LAST_QUEUED_TRANSACTION_END_QUEUE_TIMESTAMP) AS queued, AUTO_POSITION AS auto_position,
          UNIX_TIMESTAMP(LAST_QUEUED_TRANSACTION_IMMEDIATE_COMMIT_TIMESTAMP) AS committed, QUEUEING_TRANSACTION AS queueing
     FROM performance_schema.replication_connection_status
     JOIN performance_schema.replication_connection_configuration USING (CHANNEL_NAME) ${OF_CHANNEL}`,
  `SELECT SERVICE_STATE AS state FROM performance_schema.replication_applier_status ${OF_CHANNEL}`,
  // The earliest transaction comes first. The coordinator only repeats that a worker has failed.
  `SELECT LAST_ERROR_NUMBER AS number, LAST_ERROR_MESSAGE AS message, 0 AS coordinator,
          APPLYING_TRANSACTION_IMMEDIATE_COMMIT_TIMESTAMP AS committed
     FROM performance_schema.replication_applier_status_by_worker ${OF_CHANNEL} AND LAST_ERROR_NUMBER <> 0
   UNION ALL SELECT LAST_ERROR_NUMBER, LAST_ERROR_MESSAGE, 1, NULL
     FROM performance_schema.replication_applier_status_by_coordinator ${OF_CHANNEL} AND LAST_ERROR_NUMBER <> 0
    ORDER BY coordinator, committed LIMIT 1`,
  `SELECT MAX(TIMESTAMPDIFF(MICROSECOND, APPLYING_TRANSACTION_IMMEDIATE_COMMIT_TIMESTAMP, NOW(6))) DIV 1000 AS ms
     FROM performance_schema.replication_applier_status_by_worker ${OF_CHANNEL} 
      AND APPLYING_TRANSACTION <> '' AND SERVICE_STATE = 'ON'`,
];

/** Reads the answers to SOURCE_CHANNEL_SQL. Returns null if the channel does not exist. */
export function sourceChannelIn(results: readonly (readonly Row[])[]): SourceChannel | null {
  const [receiver, applier, failed, applying] = results.map(([row]) => row);
  if (receiver === undefined) return null;
  const state = receiver['state'];
  const failure = failed === undefined ? null : parseApplierError(failed);
  const timeOf = (column: string): number => Math.round(1000 * Number(receiver[column] ?? 0));
  const [heartbeatAt, queuedAt, committedAt] = [timeOf('heartbeat'), timeOf('queued'), timeOf('committed')];
  return {
    receiver: state === 'ON' || state === 'CONNECTING' ? state : 'OFF',
    applier: applier?.['state'] === 'ON',
    receiverError: receiverErrorIn(receiver),
    applierError: failure === null ? '' : describeApplierError(failure),
    failure,
    appliesFile: String(receiver['auto_position']) === '0',
    received: GtidSet.parse(String(receiver['received'] ?? '').replaceAll(/\s/g, '')),
    heardAt: Math.max(heartbeatAt, queuedAt),
    receiverLagMs: queuedAt > heartbeatAt && committedAt > 0 ? Math.max(0, queuedAt - committedAt) : 0,
    isReceiving: Boolean(receiver['queueing']),
    // The source's clock may be ahead of ours.
    lagMs: (applying?.['ms'] ?? null) === null ? 0 : Math.max(1, Number(applying?.['ms'])),
  };
}

function receiverErrorIn(row: Row): string {
  const [number, message] = [Number(row['number']), String(row['message']).replaceAll(/\s+/g, ' ')];
  if (number === 0) return '';
  if (number === ER_CANNOT_READ_SOURCE_BINLOG && /purged/i.test(message)) {
    return 'the source has purged transactions that this cluster lacks; make a new standby with phxsql init --follow';
  }
  // The count of attempts would make every report differ.
  return `receiver error ${number}: ${message.replace(/ This was attempt .*? attempts\./, '').slice(0, ERROR_CHARS_MAX)}`;
}

/**
 * Returns the statements that point the channel at `address` and start it. They stop only the receiver, so they never
 * wait for a transaction. Given with START REPLICA, the password is neither stored nor logged by mysqld.
 */
export function connectStatements(
  source: Source,
  address: Source['addresses'][number],
  password: string,
  exists: boolean,
): readonly string[] {
  const { sslMode, sslCa, user } = source;
  const options = [
    `SOURCE_HOST = ${sqlText(address.host)}`,
    `SOURCE_PORT = ${address.port}`,
    ...(exists ? [] : ['SOURCE_AUTO_POSITION = 1']),
    'SOURCE_CONNECT_RETRY = 1',
    'SOURCE_RETRY_COUNT = 0',
    'SOURCE_HEARTBEAT_PERIOD = 1',
    `SOURCE_SSL = ${sslMode === 'DISABLED' ? 0 : 1}`,
    `SOURCE_SSL_CA = ${sqlText(sslCa)}`,
    `SOURCE_SSL_VERIFY_SERVER_CERT = ${sslMode === 'VERIFY_IDENTITY' ? 1 : 0}`,
    'GET_SOURCE_PUBLIC_KEY = 1',
  ];
  return [
    ...(exists ? [`STOP REPLICA IO_THREAD ${FOR_CHANNEL}`] : []),
    `CHANGE REPLICATION SOURCE TO ${options.join(', ')} ${FOR_CHANNEL}`,
    ...(exists ? [] : filterStatements(source)),
    `START REPLICA USER = ${sqlText(user)} PASSWORD = ${sqlText(password)} ${FOR_CHANNEL}`,
  ];
}

/** A transaction on these tables alone is logged as an empty one. The filter ends with the channel. */
function filterStatements({ ignoredTables = [] }: Source): readonly string[] {
  const names = ignoredTables.map((name) => `mysql.${quotedName(name)}`);
  return names.length === 0
    ? []
    : [`CHANGE REPLICATION FILTER REPLICATE_IGNORE_TABLE = (${names.join(', ')}) ${FOR_CHANNEL}`];
}

/** MySQL wants a host for every channel. Nothing connects to it, because the receiver is not started. */
export const applyFileStatements = (file: string, source: Source): readonly string[] => [
  `CHANGE REPLICATION SOURCE TO SOURCE_HOST = 'localhost', RELAY_LOG_FILE = ${sqlText(file)}, RELAY_LOG_POS = 4 ${FOR_CHANNEL}`,
  ...filterStatements(source),
  `START REPLICA SQL_THREAD ${FOR_CHANNEL}`,
];

export const REMOVE_SOURCE_CHANNEL = `RESET REPLICA ALL ${FOR_CHANNEL}`;

/** A master has no other channel, and without a name this also works if the channel does not exist. */
export const STOP_FOLLOWING = 'STOP REPLICA';
