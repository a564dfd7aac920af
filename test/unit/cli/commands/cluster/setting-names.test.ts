import { expect, test } from 'vitest';
import { parseAssignments } from '../../../../../cli/commands/cluster/setting-names.ts';

test.each([
  ['MAX-CONNECTIONS = 5', 'mysqld.max_connections', '5'],
  ['mysqld.optimizer_switch="mrr=off"', 'mysqld.optimizer_switch', 'mrr=off'],
  ['sql_mode=', 'mysqld.sql_mode', ''],
  ['validate_password.length=12', 'mysqld.validate_password.length', '12'],
  ['mysql_native_password=ON', 'mysqld.mysql_native_password', 'ON'],
  ['log.keep_hours=2d', 'log.keep_hours', '2d'],
])('config set %s', (argument, name, value) => {
  expect(parseAssignments([argument])).toEqual([{ name, value }]);
});

test.each([
  [['max_connections'], /is not KEY=VALUE/],
  [['a; DROP DATABASE d=1'], /not the name of a setting/],
  [['gtid_mode=OFF'], /may not be set/],
  [['lower_case_table_names=1'], /fixes it when it creates/],
  [['report_password=x'], /is a password/],
  [['loose-authentication-ldap-simple-bind-root-pwd=x'], /is a password/],
  [['lease.lease_ms=4s'], /cannot be set for the whole cluster/],
  [['hooks.on_promote=/bin/true'], /cannot be set for the whole cluster/],
  [['log.keep_hour=1'], /no such setting/],
  [['keep_hours=1'], /not an option of mysqld/],
  [['back_log=1', 'loose-back-log=2'], /given twice/],
])('config set %j is refused', (args, message) => {
  expect(() => parseAssignments(args)).toThrow(message);
});
