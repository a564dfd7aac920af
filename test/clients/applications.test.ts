// Installs real applications by their own guides, uses them across a switchover and a crash, and runs the usual tools.

import { mkdtempSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { TestCluster } from '../support/cluster.ts';
import { startTestMysqld } from '../support/mysqld.ts';
import { installGitea } from './applications/gitea.ts';
import { installMediaWiki } from './applications/mediawiki.ts';
import { asRoot, type Installed, runWith, type Site } from './applications/site.ts';
import { installZabbix } from './applications/zabbix.ts';
import { pythonWith, source, unpackDebian } from './install.ts';

describe.skipIf(process.env['PHXSQL_CLIENTS'] === 'short')('real applications', { timeout: 900_000 }, () => {
  let cluster: TestCluster;
  let client: readonly string[];
  const installed: Installed[] = [];

  beforeAll(async () => {
    cluster = await TestCluster.start({ config: '[split]\nreads = "replicas"\n' });
    client = JSON.parse(readFileSync(join(cluster.dir, 'mysql.json'), 'utf8')).client;
  });
  afterAll(() => cluster?.destroy());

  const at = (port: number) => ['--no-defaults', '-h127.0.0.1', `-P${port}`];
  const siteAt = (port: number): Site => ({
    dir: mkdtempSync(join(cluster.dir, 'site-')),
    port,
    rootPassword: readFileSync(join(cluster.dir, 'root.password'), 'utf8').trim(),
    mysql: [...client, ...at(port)],
  });
  const site = async (port: 'rw' | 'split') => siteAt((await cluster.node(1))[port]!.port);

  describe('that keep running', () => {
    afterAll(() => {
      for (const each of installed) each[Symbol.dispose]();
    });

    test.each([
      ['MediaWiki', 'split', installMediaWiki],
      ['Zabbix', 'split', installZabbix],
      ['Gitea', 'rw', installGitea],
    ] as const)('%s installs through port %s', async (_, port, install) => {
      installed.push(await install(await site(port)));
      await installed.at(-1)!.use('Installed');
    });

    test('they work after a switchover and after a crash', async () => {
      await cluster.converged(300_000);
      await cluster.cli(['switchover']);
      for (const each of installed) await each.use('Switched');
      const { epoch, master } = await cluster.healthy();
      await cluster.killMysqld(master!);
      await expect.poll(async () => (await cluster.healthy()).epoch).toBeGreaterThan(epoch);
      for (const each of installed) await each.use('Crashed');
    });
  });

  test('mysqldump and mydumper copy a schema from a plain server into the cluster, and back', async () => {
    await using server = await startTestMysqld({ name: 'plain', cnfOverrides: ['disabled_storage_engines=""'] });
    const [plain, ours] = [siteAt(server.port), await site('split')];
    await server.query(`SET GLOBAL rpl_semi_sync_source_enabled = 0, read_only = 0, offline_mode = 0;
      CREATE USER root IDENTIFIED BY '${plain.rootPassword}'; GRANT ALL ON *.* TO root`);
    const env = { MYSQL_PWD: ours.rootPassword };
    const tools = join(await unpackDebian('mydumper'), 'usr/bin');
    const login = ({ port }: Site) => ['-h', '127.0.0.1', '-P', `${port}`, '-u', 'root', '-p', ours.rootPassword];
    const copiers = {
      dumped: async (from: Site, to: Site) => {
        const mysqldump = [...client.with(-1, `${client.at(-1)}dump`), ...at(from.port)];
        await asRoot(to, await runWith([...mysqldump, '-uroot', '--databases', 'dumped'], '', env));
      },
      loaded: async (from: Site, to: Site) => {
        await runWith([join(tools, 'mydumper'), ...login(from), '-B', 'loaded', '-o', from.dir]);
        await runWith([join(tools, 'myloader'), ...login(to), '-o', '-d', from.dir]);
      },
    };
    for (const [name, copy] of Object.entries(copiers)) {
      await asRoot(
        plain,
        `CREATE DATABASE ${name}; USE ${name}; CREATE TABLE t (a INT PRIMARY KEY) ENGINE=MyISAM;
         INSERT INTO t VALUES (1); CREATE VIEW v AS SELECT SUM(a) AS a FROM t`,
      );
      await copy(plain, ours);
      await asRoot(ours, `INSERT INTO ${name}.t VALUES (2)`);
      await copy(ours, plain);
      expect(await asRoot(plain, `SELECT a FROM ${name}.v`)).toBe('3\n');
    }
  });

  test("Ansible's MySQL modules work", async () => {
    const python = await pythonWith('ansible', 'applications/requirements-ansible.txt');
    const ours = await site('split');
    const env = { DB_PORT: `${ours.port}`, DB_PASSWORD: ours.rootPassword, HOME: ours.dir, LC_ALL: 'C.UTF-8' };
    await runWith([...python, '-m', 'ansible', 'playbook', source('applications/playbook.yml')], '', env);
    expect(await asRoot(ours, 'SHOW GRANTS FOR deployer')).toContain('CREATE USER');
  });

  test('all nodes have the same data', async () => {
    await cluster.converged();
    await expect(cluster.cli(['verify'], 600_000)).resolves.toBeDefined();
  });
});
