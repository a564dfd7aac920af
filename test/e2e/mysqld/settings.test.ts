import { mkdtempDisposableSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { beforeAll, expect, test } from 'vitest';
import type { MysqlInstall } from '../../../base/mysql-install.ts';
import { silentLogger } from '../../../base/ports.ts';
import { runCommand } from '../../../base/system/run-command.ts';
import { findMysqld } from '../../../config/install/mysql-provision.ts';
import { fixedSettingFaults } from '../../../config/mysqld/fixed-settings.ts';
import { unsafeSettings } from '../../../config/mysqld/unsafe-settings.ts';
import { validateWithMysqld } from '../../../config/mysqld/validate.ts';
import { initialiseDatadir } from '../../../mysqld/host/offline/datadir.ts';
import { EXTRA } from '../../support/tier.ts';

let install: MysqlInstall;
beforeAll(async () => {
  install = await findMysqld({ env: process.env, progress: () => {} });
});

test('mysqld accepts the usual contents of a my.cnf, and tells what it adjusts', async () => {
  const verdict = await validateWithMysqld(install, {
    slow_query_log: 'ON',
    'skip-external-locking': true,
    innodb_buffer_pool_size: '1G',
    collation_server: 'latin1_swedish_ci',
    character_set_server: 'latin1',
    'loose_validate_password.length': 12,
    max_connections: 99_999_999,
  });
  expect(verdict).toEqual({
    faults: [],
    warnings: [
      expect.stringMatching(/validate_password.length: has no effect until/),
      expect.stringMatching(/max_connections: .*adjusted to 100000/),
    ],
  });
});

test('the variable of a component that the node installs gets no warning', async () => {
  const settings = { 'loose_validate_password.policy': 'LOW', 'loose_other.policy': 'LOW' };
  const { warnings } = await validateWithMysqld(install, settings, ['validate_password']);
  expect(warnings).toEqual([expect.stringMatching(/other.policy: has no effect until/)]);
});

test("every bad setting is named, with mysqld's reason, and no good one is blamed", async () => {
  const { faults } = await validateWithMysqld(install, {
    collation_server: 'latin1_swedish_ci',
    max_conections: 500,
    innodb_flush_method: 'fast',
    slow_query_log: 'maybe',
    plugin_load_add: 'missing.so',
    character_set_server: 'latin1',
  });
  expect(faults).toEqual([
    expect.stringMatching(/^mysqld.plugin_load_add: .*Can't open shared library/),
    expect.stringMatching(/^mysqld.max_conections: .*unknown variable .*did you mean max_connections\?/),
    expect.stringMatching(/^mysqld.innodb_flush_method: .*Error while setting value 'fast'/),
    expect.stringMatching(/^mysqld.slow_query_log: .*'maybe'/),
  ]);
});

test.each([
  ['innodb_flush_log_at_timeout', 600],
  ['innodb_flush_log_at_timeout', ['1', '11']],
  ['innodb_flush_method', 'nosync'],
  ['innodb_checksum_algorithm', 'none'],
  ['innodb_doublewrite', false],
  ['innodb_force_recovery', 1],
  ['innodb_redo_log_encrypt', true],
  ['tc_heuristic_recover', 'COMMIT'],
  ['replica_type_conversions', 'ALL_LOSSY'],
  ['slave_type_conversions', 'ALL_NON_LOSSY'],
  ['slave_sql_verify_checksum', 0],
  ['loose_sql_slave_skip_counter', 1],
  ['loose_rbr_exec_mode', 'IDEMPOTENT'],
  ['plugin_innodb_data_home_dir', '/elsewhere'],
])('%s = %s is refused', async (name, value) => {
  const { faults } = await validateWithMysqld(install, { max_connections: 5, [name]: value });
  expect(faults).toEqual([expect.stringContaining(`mysqld.${name}: may not have the value ${value}`)]);
});

test('safe values of the same options are accepted', async () => {
  const settings = {
    innodb_flush_log_at_timeout: 10,
    innodb_flush_method: 'O_DIRECT',
    innodb_doublewrite: true,
    innodb_checksum_algorithm: 'strict_crc32',
    replica_type_conversions: '',
  };
  expect((await validateWithMysqld(install, settings)).faults).toEqual([]);
});

const PREFIXES = [
  '',
  'loose-',
  'plugin-',
  'loose-plugin-',
  'skip-',
  'enable-',
  'disable-plugin-',
  'maximum-',
  'loose-a.',
];
test.each([
  ['innodb-flush-log-at-timeout', ['0', '11', '1K', '+600'], /^(\d|10)$/],
  ['innodb-flush-method', ['NoS', 'l', '2', '03'], /^(fsync|O_D\w+)$/],
  ['innodb-doublewrite', ['0', '1', 'OFF', 'detect_o'], /^(ON|TRUE)$/],
])('no spelling of %s gives mysqld an unsafe value', async (name, values, safe) => {
  let accepted = 0;
  for (const [option, value] of PREFIXES.flatMap((prefix) => values.map((each) => [prefix + name, each] as const))) {
    if (unsafeSettings({ [option]: value }).length > 0) continue;
    const argv = [
      ...install.command,
      '--no-defaults',
      ...install.baseArgs,
      `--${option}=${value}`,
      '--verbose',
      '--help',
    ];
    const { stdout } = await runCommand(argv, { env: process.env, timeoutMs: 60_000 });
    const taken = new RegExp(`^${name} +(\\S+)$`, 'm').exec(stdout)?.[1];
    if (taken === undefined) continue; // mysqld refuses it.
    expect(taken, `${option}=${value}`).toMatch(safe);
    accepted += 1;
  }
  expect(accepted).toBeGreaterThan(0);
});

test('the data files tell which fixed settings they were created with', EXTRA, async () => {
  using dir = mkdtempDisposableSync(join(tmpdir(), 'phx-fixed-'));
  const datadir = join(dir.path, 'mysql');
  const settings = { lower_case_table_names: 1, innodb_page_size: '8K' };
  expect(fixedSettingFaults({}, datadir, null)).toEqual([]);
  await initialiseDatadir({
    install,
    datadir,
    settings,
    templateDir: null,
    agentAccount: { user: 'a', password: 'a' },
    syncAccount: { user: 's', password: 's' },
    log: silentLogger,
  });
  expect(fixedSettingFaults({ 'lower-case-table-names': '1', innodb_page_size: 8192 }, datadir, null)).toEqual([]);
  expect(fixedSettingFaults({ innodb_data_file_path: 'ibdata1:1G' }, datadir, settings)).toEqual([
    expect.stringContaining('lower_case_table_names: cannot change from 1 to 0'),
    expect.stringContaining('innodb_page_size: cannot change from 8192 to 16384'),
    expect.stringContaining('innodb_data_file_path: cannot change'),
  ]);
});
