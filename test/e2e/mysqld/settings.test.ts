import { mkdtempDisposableSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { beforeAll, expect, test } from 'vitest';
import { initialiseDatadir } from '../../../agent/host/datadir/datadir.ts';
import type { MysqlInstall } from '../../../base/mysql-install.ts';
import { silentLogger } from '../../../base/ports.ts';
import { fixedSettingFaults } from '../../../node/config/mysqld/fixed-settings.ts';
import { validateWithMysqld } from '../../../node/config/mysqld/validate.ts';
import { findMysqld } from '../../../node/install/mysql-provision.ts';
import { FULL } from '../../support/tier.ts';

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

test.runIf(FULL)('the data files tell which fixed settings they were created with', async () => {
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
