/** Reads the errors of MySQL's replication applier: what they say, and whether another attempt can help. */
import type { ApplierError } from '../../proto/binlogsvr-types.ts';
import type { Row } from '../mysqld-admin.ts';

/** A row is missing or duplicate, or a foreign key does not hold. */
export const ROW_CONFLICTS: readonly number[] = [1032, 1062, 1451, 1452];

/** The rows, tables or accounts that the transaction names are not what it expects. No retry can change that. */
const CONFLICTS: ReadonlySet<number> = new Set([
  ...[1007, 1008, 1049], // A database exists, or does not.
  ...[1050, 1051, 1146, 1304, 1305, 1359, 1360, 1537, 1539], // The same for a table, routine, trigger or event.
  ...[1054, 1060, 1061, 1091, 1176], // The same for a column or key.
  ...[1677, 13146], // A column has another type than on the master.
  ...[1812, 1814], // A tablespace is missing or discarded: IMPORT TABLESPACE reads a file that only the master has.
  ...ROW_CONFLICTS,
  ...[1396, 3162, 1141, 1269], // Accounts.
  ...[1397, 1440], // XA (docs/SCHEDULES.md 1).
]);

/** These may be over at the next attempt, or once somebody has made room. They say nothing about the data. */
const PASSING: ReadonlySet<number> = new Set([
  ...[1004, 1005, 1006, 1009, 1010, 1011, 1012, 1013, 1016, 1017, 1018, 1023, 1024, 1025, 1026, 1030, 1878], // Files.
  ...[1021, 1114, 3019, 135, 136], // Space.
  ...[1037, 1038, 1041, 1135, 1436, 3015, 128], // Memory, threads, stack.
  ...[1040, 1042, 1043, 1053, 1152, 1158, 1159, 1160, 1161, 1203, 1226, 2002, 2003, 2006, 2013], // Connections.
  ...[1205, 1206, 1213, 1223, 1613, 1614, 1637, 3572, 146, 147, 149], // Locks, and too many transactions at once.
  ...[1180, 1290, 1317, 1792, 1836, 1874, 3024, 3169], // The applier was killed, stopped or made read-only.
  ...[1594, 1872, 13117, 13121, 13122, 13124], // The relay log, or the start of the applier's threads.
  ...[1756, 3030], // Another worker has failed, and its error is the one that counts.
]);
/** Lower numbers are errors of the operating system. The storage engine's errors begin here. */
const FIRST_MYSQL_ERROR = 120;
/** From here on the numbers belong to messages of the error log, most of which are not about a transaction. */
const FIRST_LOG_MESSAGE = 10_000;

/**
 * 'conflict': only other data can cure it. 'refusal': the same, once it has come several times in a row. 'passing':
 * the agent keeps trying, and reports the error for as long as it lasts.
 */
export function kindOfApplierError({ errno, gtid }: ApplierError): 'conflict' | 'refusal' | 'passing' {
  if (CONFLICTS.has(errno)) return 'conflict';
  if (errno < FIRST_MYSQL_ERROR || PASSING.has(errno)) return 'passing';
  return errno < FIRST_LOG_MESSAGE || gtid !== '' ? 'refusal' : 'passing';
}

/** MySQL's text for these errors quotes only the names of objects, never a value or a part of a statement. */
const QUOTES_ONLY_NAMES: ReadonlySet<number> = new Set([
  ...[1007, 1008, 1032, 1049, 1050, 1051, 1054, 1060, 1061, 1091, 1114, 1146, 1176, 1451, 1452, 1677, 1812, 1814],
  13146,
]);
const MESSAGE_CHARS_MAX = 300;

const FAILED_TRANSACTION = /^[^']*\btransaction '([0-9a-f-]{36}:(?:\w+:)?\d+)'/i;
/** Everything up to MySQL's own words about the error. */
const WORKER_PREFIX = /^Worker \d+ failed executing transaction .*?, end_log_pos \d+; /s;
const ROW_ERROR = /^Could not execute (\w+) event on table (.+?); (.*?)(?:, Error_code: \d+;.*)?$/s;
const QUERY_ERROR = /^Error '(.*?)' on query\. (?:Default database: '(.*?)'\. )?Query: '(.*)$/s;
const TABLE_IN_MESSAGE = /\btable ['`]([^'`]+)(?:`\.`([^`]+))?['`]/i;
const NAME = '(`[^`]+`|[\\w$]+)';
const TABLE_IN_STATEMENT = new RegExp(
  `^\\s*(?:(?:ALTER|CREATE|DROP|RENAME|TRUNCATE|OPTIMIZE|ANALYZE)\\s+TABLE(?:\\s+IF(?:\\s+NOT)?\\s+EXISTS)?|(?:CREATE|DROP)\\s+(?:\\w+\\s+)?INDEX\\s+\\S+\\s+ON)\\s+${NAME}(?:\\.${NAME})?`,
  'i',
);

/**
 * Reads one error as performance_schema shows it. MySQL's text quotes rows and whole statements, and everybody who may
 * ask for the status reads the result, so values and statements are left out. The agent's log has the full text.
 */
export function parseApplierError(row: Row): ApplierError {
  const errno = Number(row['number']);
  const full = String(row['message'] ?? '');
  const { event, table, text } = partsOf(full.replace(WORKER_PREFIX, ''));
  // A value may itself contain quotes, so nothing after the first opening quote can be trusted.
  const message = QUOTES_ONLY_NAMES.has(errno) ? text : text.replace(/(?<!\w)['"].*/s, "'…'");
  const gtid = FAILED_TRANSACTION.exec(full)?.[1]?.toLowerCase() ?? '';
  return { gtid, table, event, errno, message: message.trim().slice(0, MESSAGE_CHARS_MAX) };
}

function partsOf(message: string): Readonly<{ event: string; table: string; text: string }> {
  const [, event, table, rowText] = ROW_ERROR.exec(message) ?? [];
  if (event !== undefined && table !== undefined) return { event, table, text: rowText ?? '' };
  const [, text = message, schema = '', statement = ''] = QUERY_ERROR.exec(message) ?? [];
  const [, first, second] = TABLE_IN_STATEMENT.exec(statement) ?? TABLE_IN_MESSAGE.exec(text) ?? [];
  if (first === undefined) return { event: '', table: '', text };
  const parts = second === undefined ? [first.includes('.') ? '' : schema, first] : [first, second];
  const name = parts.filter((part) => part !== '').join('.');
  return { event: '', table: name.replaceAll('`', ''), text };
}
