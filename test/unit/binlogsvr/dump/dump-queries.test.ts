import { expect, test } from 'vitest';
import { answerQuery, type DumpFacts, heartbeatMsOf, VALUES_MAX } from '../../../../binlogsvr/dump/dump-queries.ts';
import { GtidSet } from '../../../../mysql/gtid/gtid-set.ts';

const facts: DumpFacts = {
  serverId: 7,
  serverUuid: 'uuid',
  serverVersion: '9.7.4',
  newUuid: 'new',
  gtidSet: GtidSet.parse('3e11fa47-71ca-11e1-9e33-c80aa9429562:1-5'),
  purged: GtidSet.parse('3e11fa47-71ca-11e1-9e33-c80aa9429562:1-3'),
  settings: { binlog_row_image: 'minimal', lower_case_table_names: '1', read_only: '0' },
  nowWallMs: 1_700_000_000_123,
};

function rows(sql: string, variables = new Map<string, string>()): unknown {
  const answer = answerQuery(sql, variables, facts);
  return answer.kind === 'rows' ? answer.rows : answer;
}

test('the queries of a 9.7 replica are answered', () => {
  const variables = new Map<string, string>();
  expect(rows('SELECT UNIX_TIMESTAMP()')).toEqual([['1700000000']]);
  expect(rows('SELECT @@GLOBAL.SERVER_ID')).toEqual([['7']]);
  expect(rows('SET @master_heartbeat_period = 500000256, @source_heartbeat_period = 500000256', variables)).toEqual({
    kind: 'ok',
  });
  expect(variables.get('source_heartbeat_period')).toBe('500000256');
  rows('SET @source_binlog_checksum = @@global.binlog_checksum', variables);
  expect(rows('SELECT @source_binlog_checksum', variables)).toEqual([['CRC32']]);
  expect(rows('SELECT @@GLOBAL.GTID_MODE')).toEqual([['ON']]);
  expect(rows('SELECT @@GLOBAL.SERVER_UUID')).toEqual([['uuid']]);
  rows("SET @slave_uuid = 'abc', @replica_uuid = 'abc'", variables);
  expect(variables.get('replica_uuid')).toBe('abc');
});

test('the queries of CDC clients are answered', () => {
  expect(rows("SHOW GLOBAL VARIABLES LIKE 'binlog_format'")).toEqual([['binlog_format', 'ROW']]);
  expect(rows('show variables where variable_name = "gtid_mode";')).toEqual([['gtid_mode', 'ON']]);
  expect(rows("SHOW VARIABLES LIKE 'log_bin'")).toEqual([['log_bin', 'ON']]);
  expect(rows('SELECT @@global.server_id, @@global.binlog_format')).toEqual([['7', 'ROW']]);
  expect(rows('SELECT @@log_bin')).toEqual([['1']]);
  expect(rows('SELECT @@version AS v, 1')).toEqual([['9.7.4', '1']]);
});

test("answers are those of the node's mysqld and of its log", () => {
  expect(
    rows('SELECT @@global.binlog_row_image, @@lower_case_table_names, @@binlog_row_metadata, @@read_only'),
  ).toEqual([['MINIMAL', '1', 'MINIMAL', '1']]);
  expect(rows("SHOW VARIABLES LIKE 'gtid_purged'")).toEqual([['gtid_purged', facts.purged.toString()]]);
});

test('a client that names itself with UUID() gets a new UUID, and not that text', () => {
  const variables = new Map<string, string>();
  rows('SET @slave_uuid=uuid()', variables);
  expect(variables.get('slave_uuid')).toBe('new');
});

test('any other query is refused with an error that names it', () => {
  expect(answerQuery('DROP TABLE t', new Map(), facts)).toMatchObject({ kind: 'error', errno: 1235 });
  expect(answerQuery('SELECT @@nonsense', new Map(), facts)).toMatchObject({ kind: 'error', errno: 1193 });
});

test.each([
  'SET GLOBAL read_only = 0',
  'set persist x = 1',
  'SET @@GLOBAL.read_only=0',
  'SET sql_mode = 1, GLOBAL x = 2',
])('%s is refused: there is no server here', (sql) => {
  expect(answerQuery(sql, new Map(), facts)).toMatchObject({ kind: 'error', errno: 1235 });
});

test.each([
  'SET @source_binlog_checksum = @@global.binlog_checksum',
  'SET @master_binlog_checksum=@@GLOBAL.binlog_checksum',
  'SET NAMES utf8mb4',
  "SET @x = 'global y', @y = 1",
])('%s is what a replica says', (sql) => {
  expect(answerQuery(sql, new Map(), facts)).toMatchObject({ kind: 'ok' });
});

test('a session cannot collect variables, or multiply a value by columns, without end', () => {
  const variables = new Map<string, string>();
  for (let i = 0; i < VALUES_MAX; i += 1) expect(rows(`SET @v${i} = 1`, variables)).toEqual({ kind: 'ok' });
  expect(rows('SET @more = 1', variables)).toMatchObject({ errno: 1235 });
  expect(rows('SET @v0 = 2', variables)).toEqual({ kind: 'ok' });
  expect(rows(`SELECT 1${',@@gtid_executed'.repeat(VALUES_MAX)}`)).toMatchObject({ errno: 1235 });
});

// A pattern that tries each place anew would need hours for these.
test.each(['/* ', ';', ' ', ' as', ' limit 1'])('a long run of "%s" is refused like any unknown query', (part) => {
  expect(rows(`SELECT x${part.repeat(1_000_000)} x y`)).toMatchObject({ errno: 1235 });
});

test.each([
  ['500000000', 500],
  ['1', 10],
  ['0', Number.POSITIVE_INFINITY],
  ['soon', Number.POSITIVE_INFINITY],
])('a heartbeat period of %s ns gives %s ms', (asked, ms) => {
  expect(heartbeatMsOf(new Map([['master_heartbeat_period', asked]]))).toBe(ms);
});
