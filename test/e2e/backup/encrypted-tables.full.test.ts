// Runs a node on a private copy of MySQL that has a keyring, and checks that its encrypted tables are reported.

import { cpSync, mkdtempDisposableSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, relative } from 'node:path';
import { expect, test, vi } from 'vitest';
import { TestCluster } from '../../support/cluster.ts';
import { testMysqlInstall } from '../../support/mysqld.ts';
import { canRun } from '../../support/tier.ts';
import { phxsql } from './commands.ts';

const { root, command, pluginDir } = testMysqlInstall();
const REPORT = 'encrypted tables, whose keys no backup holds: d.parts, d.words, tablespace shared';

/** MySQL loads a keyring only if a manifest beside its program names one. That program may be the dynamic loader. */
function copyWithKeyring(from: string, to: string): void {
  cpSync(from, to, { recursive: true, verbatimSymlinks: true });
  const write = (path: string, content: object) =>
    writeFileSync(join(to, relative(from, path)), JSON.stringify(content));
  for (const program of [command[0], command.at(-1)])
    write(`${program}.my`, { components: 'file://component_keyring_file' });
  write(join(pluginDir, 'component_keyring_file.cnf'), { path: join(to, 'keyring'), read_only: false });
}

/** Several nodes would overwrite each other's keys in the one file, and only a restore makes a cluster of one. */
async function startOneNode(home: string, mysql: string): Promise<TestCluster> {
  const seed = join(home, 'seed');
  {
    await using three = await TestCluster.start();
    await three.cli(['backup', 'create', '--to', seed]);
  }
  vi.stubEnv('PHXSQL_MYSQLD', mysql);
  const cluster = TestCluster.at(join(home, 'cluster'), TestCluster.nextOffset());
  vi.unstubAllEnvs();
  await cluster.cli(['restore', '--from', seed, '--port-offset', String(cluster.offset)]);
  await cluster.resume();
  return cluster;
}

test.runIf(canRun(root === null ? 'MySQL is installed in the system, so it cannot be copied' : null))(
  'backup create, backup verify and doctor report encrypted tables.',
  async () => {
    using home = mkdtempDisposableSync(join(tmpdir(), 'phx-keyring-'));
    const [mysql, target] = [join(home.path, 'mysql'), join(home.path, 'target')];
    copyWithKeyring(root as string, mysql);
    await using cluster = await startOneNode(home.path, mysql);
    const finding = async () =>
      JSON.parse((await phxsql('doctor', '--dir', cluster.dir, '--json')).stdout).find(
        ({ check }: { check: string }) => check === 'encryption',
      );
    expect(await finding()).toMatchObject({ level: 'ok' });
    await cluster.sql(
      (await cluster.master()).rw,
      `CREATE DATABASE d; CREATE TABLE d.plain (id INT PRIMARY KEY); CREATE TABLESPACE shared ENCRYPTION 'Y';
       CREATE TABLE d.words (id INT PRIMARY KEY, s TEXT, FULLTEXT (s)) ENCRYPTION 'Y';
       CREATE TABLE d.parts (id INT PRIMARY KEY) ENCRYPTION 'Y' PARTITION BY KEY () PARTITIONS 2`,
    );
    expect(JSON.stringify(await finding())).toContain(REPORT);

    const created = await phxsql('backup', 'create', '--to', target, '--dir', cluster.dir, '--json');
    expect(created).toMatchObject({ code: 0, stderr: expect.stringContaining(REPORT) });
    expect(JSON.parse(created.stdout).needsKeyring).toBe(true);

    const elsewhere = await phxsql('backup', 'verify', '--from', target);
    expect(elsewhere).toMatchObject({ code: 1, stderr: expect.stringContaining('mysqld needs the keyring') });
    vi.stubEnv('PHXSQL_MYSQLD', mysql);
    const here = await phxsql('backup', 'verify', '--from', target, '--json').finally(() => vi.unstubAllEnvs());
    expect(here).toMatchObject({ code: 0, stderr: expect.stringContaining(REPORT) });
    expect(JSON.parse(here.stdout).encrypted).toEqual(['d.parts', 'd.words', 'tablespace shared']);
  },
);
