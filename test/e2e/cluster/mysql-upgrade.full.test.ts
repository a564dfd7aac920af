/** Upgrades MySQL from 8.0 to 8.4 and to the default version under load, as UPGRADE.md says. The tests depend on their order. */
import { appendFileSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, test, vi } from 'vitest';
import type { MysqlInstall } from '../../../base/mysql-install.ts';
import { shellWord } from '../../../base/text/wording.ts';
import { seriesOfFile } from '../../../mysqld/host/files/file-header.ts';
import type { LastFailover } from '../../../observe/status/last-failover.ts';
import type { ClusterStatus } from '../../../observe/status/status.ts';
import { TestCluster } from '../../support/cluster.ts';
import { noOtherMysql, otherMysql } from '../../support/mysql-versions.ts';
import { testMysqlInstall } from '../../support/mysqld.ts';
import { FULL } from '../../support/tier.ts';
import { eventually } from '../../support/wait.ts';
import { Writers } from '../../support/workloads/writers.ts';
import { json, phxsql } from '../backup/commands.ts';

const HASHED = 'CREATE TABLE shop.hashed (id INT PRIMARY KEY, h CHAR(32) AS (MD5(id)) STORED)';

describe.runIf(FULL && noOtherMysql() === '')('MySQL from one long-term release to the next', () => {
  const newest = testMysqlInstall();
  let home = '';
  let middle: MysqlInstall & { root: string };
  let cluster: TestCluster;
  let writers: Writers;

  const sql = async (text: string) => cluster.sql((await cluster.master()).rw, text);
  const status = async () => (await cluster.status()) as unknown as ClusterStatus;
  const check = (install: MysqlInstall) => ['upgrade', 'check', '--mysqld', install.root ?? install.command.join('')];
  const backups = () => json<{ id: string; mysqlVersion: string }[]>('backup', 'list', '--dir', cluster.dir);

  beforeAll(async () => {
    home = mkdtempSync(join(tmpdir(), 'phx-e2e-mysql-upgrade-'));
    middle = await otherMysql('8.4.2');
    const config = `[backup]\ntarget = "${home}/target"\nschedule = "weekly"\n`;
    cluster = await TestCluster.start({ mysql: (await otherMysql('8.0.33')).root, config });
    writers = await Writers.start(
      cluster,
      3,
      (await cluster.healthy()).nodes.map(({ rw }) => rw),
      'shop.acked',
      30,
    );
    await eventually('the first backup', async () => (await status()).backup?.lastBackupAt);
  });
  afterAll(async () => {
    vi.unstubAllEnvs();
    await writers?.stop();
    await cluster?.destroy();
    rmSync(home, { recursive: true, force: true });
  });

  /** The node runs this server from its next start on. */
  function install(id: number, server: MysqlInstall): void {
    const [config, file] = [join(cluster.nodeDir(id), 'node.toml'), join(home, `mysql-${id}-${server.version}.json`)];
    writeFileSync(file, JSON.stringify(server));
    writeFileSync(
      config,
      readFileSync(config, 'utf8').replace(/^mysql_install_file = .*$/m, `mysql_install_file = "${file}"`),
    );
  }

  /** Puts this server at a path that is the same for every version, as a package does. */
  function asPackage(server: MysqlInstall): MysqlInstall {
    const path = join(home, 'mysqld');
    writeFileSync(path, `#!/bin/sh\nexec ${server.command.map(shellWord).join(' ')} "$@"\n`, { mode: 0o755 });
    return { ...server, command: [path] };
  }

  async function mastersLast(): Promise<number[]> {
    const { master } = await cluster.healthy();
    return [1, 2, 3].sort((a, b) => Number(a === master) - Number(b === master));
  }

  async function upgrade(server: MysqlInstall): Promise<void> {
    for (const id of await mastersLast()) {
      install(id, server);
      await cluster.cli(['node', 'restart', String(id), '--timeout', '600'], 660_000);
      await writers.firstAckAfter(Date.now(), 30_000);
    }
    // The last node of the old series cannot switch over. It steps down, so that nobody waits for its lease to expire.
    const { accounts }: LastFailover = JSON.parse(await cluster.cli(['status', '--last-failover', '--json']));
    const marks = Object.keys(accounts.find(({ side }) => side === 'next')?.ms ?? {});
    expect(marks.filter((mark) => ['released', 'expired'].includes(mark))).toEqual(['released']);
  }

  async function untilBackupOf({ version }: MysqlInstall): Promise<void> {
    await eventually('a backup of the new series', async () => {
      const { backup } = await status();
      return backup?.lacksSeries === null && backup.lastBackupAt !== null && backup.runningOn === null;
    });
    expect((await backups()).at(-1)?.mysqlVersion).toBe(version);
  }

  test('The cluster goes from 8.0 to 8.4, and doctor fails until there is a backup of 8.4.', async () => {
    await sql(`${HASHED}; CREATE USER old IDENTIFIED WITH mysql_native_password BY 'x'`);
    expect(await cluster.cli(check(middle))).toContain('MySQL 8.4.2 opens all 2 objects');
    await cluster.cli(['config', 'set', 'backup.schedule=off']);
    await cluster.cli(['switchover']);
    await upgrade(middle);
    expect(await cluster.refused('doctor')).toMatch(
      /error +backup: The master runs MySQL 8.4, but .* holds no backup of that series/,
    );
    await cluster.cli(['upgrade', 'finalize']);
    await cluster.cli(['config', 'unset', 'backup.schedule']);
    await untilBackupOf(middle);
  });

  test('The check names the table, the account and the setting that will not work on 9.7.', async () => {
    await cluster.cli(['config', 'set', 'mysqld.innodb_undo_tablespaces=2']);
    const said = await cluster.refused(...check(newest));
    expect(said).toMatch(/error: The table shop.hashed cannot be opened/);
    expect(said).toMatch(/error: MySQL \S+ lacks the plugin mysql_native_password, so old@% could not log in/);
    expect(said).toMatch(/error: mysqld.innodb_undo_tablespaces: /);
    await cluster.cli(['config', 'unset', 'mysqld.innodb_undo_tablespaces']);
    await sql('DROP USER old');
  });

  test('A node refuses to upgrade its data, and starts again with the old MySQL.', async () => {
    const [first = 0] = await mastersLast();
    install(first, newest);
    expect(await cluster.refused('node', 'restart', String(first))).toMatch(
      /would become unreadable: table shop.hashed/,
    );
    install(first, asPackage(middle));
    await cluster.cli(['node', 'start', String(first)]);
  });

  test('A package that is replaced under a running node does not upgrade the data when mysqld restarts.', async () => {
    const [first = 0] = await mastersLast();
    asPackage(newest);
    process.kill((await cluster.node(first)).pids.mysqld!, 'SIGTERM');
    await eventually('the refusal', async () =>
      (await cluster.node(first)).reason.includes(`has changed from MySQL 8.4.2 to ${newest.version}`),
    );
    expect(seriesOfFile(join(cluster.nodeDir(first), 'mysql', 'mysql.ibd'))).toBe('8.4');
    asPackage(middle);
    await cluster.healthy();
  });

  test('A node that is upgraded all the same reports the table, and the upgrade stops there.', async () => {
    const [first = 0, second = 0] = await mastersLast();
    cluster.expectDifferences(/hashed/);
    appendFileSync(join(cluster.nodeDir(first), 'node.toml'), '\n[server]\ncheck_upgrade = false\n');
    install(first, newest);
    expect(await cluster.refused('node', 'restart', String(first))).toMatch(
      /is back, but cannot read .*table shop.hashed/,
    );
    expect(await cluster.refused('node', 'restart', String(second))).toMatch(
      /may upgrade its MySQL.*shop.hashed.*--force/s,
    );
    expect(await cluster.refused('upgrade', 'finalize')).toMatch(/shop.hashed.*--force/);
    expect(await cluster.refused('doctor')).toMatch(/error +upgrade: Node \d cannot read/);
    install(first, middle);
    await cluster.cli(['node', 'restart', String(first), '--new-data']);
    await sql('ALTER TABLE shop.hashed MODIFY h CHAR(32)');
    expect(await cluster.cli(check(newest))).toContain('opens all 2 objects');
    // These nodes stand for other hosts, which do not know of the check.
    for (const id of [2, 3]) rmSync(join(cluster.nodeDir(id), 'run', 'upgrade-checked'));
    await cluster.cli(['backup', 'create']);
  });

  test('The cluster goes on to 9.7, and has every acknowledged row.', async () => {
    await upgrade(newest);
    await cluster.cli(['upgrade', 'finalize']);
    await writers.stop();
    await untilBackupOf(newest);
    for (const { id } of (await cluster.converged()).nodes)
      expect(await writers.check(id)).toEqual({ lost: [], invented: [] });
  });

  test('The backup of 8.4 restores to the end with 9.7, and older servers say beforehand how far they get.', async () => {
    const { gtid } = await cluster.converged();
    await cluster.cli(['backup', 'archive']);
    const [of80, withHash, of84] = await backups();
    await cluster.cli(['cluster', 'stop']);
    const verify = (id = '') => ['backup', 'verify', '--from', join(home, 'target'), '--backup', id];
    expect(await json(...verify(of84?.id))).toMatchObject({ gtidSet: gtid, problems: [] });
    expect((await phxsql(...verify(of80?.id))).stderr).toMatch(
      /MySQL 8.4 restores it with --before-gtid \S+. Anything later needs a newer/,
    );
    expect((await phxsql(...verify(withHash?.id))).stderr).toMatch(
      /cannot read the table shop.hashed.*MySQL 8.4 restores it with --before-gtid/s,
    );
    vi.stubEnv('PHXSQL_MYSQLD', middle.root);
    expect((await phxsql(...verify(of84?.id))).stderr).toMatch(
      /MySQL 8.4 restores it with --before-gtid \S+. MySQL 9.7 restores all of it/,
    );
  });
});
