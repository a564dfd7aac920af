import { describe, expect, test } from 'vitest';
import { adviceOf, PhxError } from '../../../../base/errors.ts';
import { Prng } from '../../../../base/prng.ts';
import {
  binlogFaults,
  copyFaults,
  gapFaults,
  positionFaults,
  type SourceFacts,
} from '../../../../migrate/source/source-faults.ts';
import { parseSourceUrl } from '../../../../migrate/source/source-url.ts';
import { GtidSet } from '../../../../mysql/gtid/gtid-set.ts';

describe("the source's URL", () => {
  test('names a server, or the nodes of a cluster', () => {
    expect(parseSourceUrl('mysql://a%40b@[::1]/?ssl-ca=/ca.pem')).toMatchObject({
      user: 'a@b',
      addresses: [{ host: '::1', port: 3306 }],
      sslMode: 'VERIFY_CA',
    });
    const { addresses, sqlAddresses } = parseSourceUrl('phxsql://db1,db2:54331?ssl-ca=/ca.pem');
    expect([sqlAddresses, addresses].map((list) => list.map(({ port }) => port))).toEqual([
      [54321, 54331],
      [6000, 6010],
    ]);
    expect(parseSourceUrl('phxsql://db1:3306?dump-port=3307&ssl-mode=REQUIRED').addresses).toEqual([
      { host: 'db1', port: 3307 },
    ]);
  });

  const refusal = (url: string): string => {
    try {
      return JSON.stringify(parseSourceUrl(url));
    } catch (error) {
      if (!(error instanceof PhxError)) throw error;
      return adviceOf(error);
    }
  };

  test.each([
    ['mysql://u:s3cr@t@h', 'holds a password'],
    ['mysql://u@h?password=s3cr', 'holds a password'],
    ['u:s3cr@h', 'is not valid'],
    ['mysql://h', 'names no user'],
    ['phxsql://u@h', 'takes no user'],
    ['mysql://u@h:70000', 'not between 1 and 65535'],
    ['phxsql://h:3306', 'dump-port'],
    ['mysql://u@h,', 'host that is not valid'],
    ['mysql://u@h?ssl-mode=verify_ca', 'go with ssl-ca'],
    ['mysql://u@h', 'ca.pem in its data directory'],
    ['phxsql://h', 'add ?ssl-ca=FILE'],
    ['mysql://u@h?tls=1', 'unknown option'],
  ])('%s is refused without being repeated', (url, why) => {
    expect(refusal(url)).toContain(why);
    expect(refusal(url)).not.toContain('s3cr');
  });

  test('any text is either accepted or refused with advice', () => {
    const random = new Prng(1);
    const pieces = [...'@:,/?=&%[]u1', 'ssl-mode', 'dump-port', '::1', '%zz', '\n'];
    for (let i = 0; i < 1000; i += 1) {
      const rest = Array.from({ length: random.below(8) }, () => pieces[random.below(pieces.length)]).join('');
      expect(refusal(`${i % 2 === 0 ? 'mysql' : 'phxsql'}://${rest}`)).toMatch(/^(\{"kind"|The source's URL)/);
    }
  });
});

describe('the faults of a source', () => {
  const facts = (variables: Record<string, string> = {}, more: Partial<SourceFacts> = {}): SourceFacts => ({
    variables: { version: '8.4.2-log', log_bin: 'ON', gtid_mode: 'ON', binlog_format: 'ROW', ...variables },
    account: "'m'@'%'",
    systemTables: [],
    grants: [
      'GRANT REPLICATION SLAVE, REPLICATION CLIENT ON *.* TO `m`@`%`',
      'GRANT AUDIT_ADMIN,BACKUP_ADMIN ON *.* TO `m`@`%`',
    ],
    plugins: ['mysql_clone.so'],
    foreignTables: [],
    filtersBinlog: false,
    isReplica: false,
    ...more,
  });
  const whats = (faults: readonly { what: string }[]): string => faults.map(({ what }) => what).join('; ');

  test.each([
    ['8.4.2-log', '8.4.3', /^$/],
    ['8.0.33', '8.0.33', /^$/],
    ['8.4.3', '8.4.2', /newer than the standby's 8\.4\.2/],
    ['9.7.4', '8.4.2', /newer than/],
    ['8.0.40', '8.4.2', /cannot clone it/],
    ['8.0.33', '8.0.40', /cannot clone it/],
    ['5.7.44', '8.0.40', /cannot clone it/],
    ['10.11.6-MariaDB', '8.4.2', /MariaDB/],
  ])('a source with MySQL %s is checked against a standby with %s', (version, ours, fault) => {
    expect(whats(copyFaults(facts({ version }), ours))).toMatch(fault);
  });

  test.each([
    [facts(), 'short', /^$/],
    [facts(), 'ä'.repeat(17), /more than 32 bytes/],
    [facts({ log_bin: 'OFF' }), 'short', /no binlog/],
    [facts({}, { filtersBinlog: true }), 'short', /leaves databases out/],
    [facts({ log_replica_updates: 'OFF' }, { isReplica: true }), 'short', /is a replica/],
    [facts({}, { grants: ['GRANT ALL PRIVILEGES ON `shop`.* TO `m`@`%`'] }), 'short', /lacks REPLICATION SLAVE/],
  ])('the binlog settings of the source are checked, case %#', (given, password, fault) => {
    expect(whats(binlogFaults(given, password))).toMatch(fault);
  });

  test('a source may lack the deprecated binlog_format', () => {
    const { binlog_format: _, ...variables } = facts().variables;
    expect(binlogFaults(facts({}, { variables }), 'secret')).toEqual([]);
  });

  test('the copy must continue where the binlog begins, and have no gap of its own', () => {
    const set = (numbers: string, digit = 'a'): GtidSet =>
      GtidSet.parse(`${digit}e11fa47-71ca-11e1-9e33-c80aa9429562:${numbers}`);
    expect(positionFaults(set('1-5'), set('1-9'), set('1-5'))).toEqual([]);
    expect(whats(positionFaults(set('1-5'), set('1-9'), set('1-7')))).toMatch(/purged \S+:6-7/);
    expect(whats(positionFaults(set('1-5'), set('1-9', 'b'), GtidSet.EMPTY))).toMatch(/no transaction in common/);
    expect(gapFaults(set('1-3:5'), set('1-3:5-9'))).toEqual([]);
    expect(whats(gapFaults(set('1-3:5'), set('1-9')))).toMatch(/lacks the GTIDs \S+:4,/);
  });
});
