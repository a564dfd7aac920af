/** Every command runs once on a cluster that requires TLS, has a password policy, and is halfway through a rotation of its secret. */
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { Command } from 'commander';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import type { MysqlInstall } from '../../../base/mysql-install.ts';
import { buildProgram } from '../../../cli/program.ts';
import { nameOf } from '../../../cli/program-common.ts';
import { TestCluster } from '../../support/cluster.ts';
import { FULL } from '../../support/tier.ts';
import { CONFIG, ELSEWHERE, startInRotation, typeOn } from './hardened.ts';

/** These commands never log in to the MySQL of a running cluster. */
const NOT_RUN = ['completion', 'config example', 'shards config', 'watch'];

const leavesOf = (command: Command): Command[] =>
  command.commands.length === 0 ? [command] : command.commands.flatMap(leavesOf);

describe.runIf(FULL)('a hardened cluster', () => {
  let cluster: TestCluster;
  let home: string;
  const commands = leavesOf(buildProgram()).map(nameOf);
  const typed: string[] = ['cluster start', 'cluster stop', 'cluster destroy'];
  const file = (name: string, text: string): string => {
    writeFileSync(join(home, name), text, { mode: 0o600 });
    return join(home, name);
  };
  const replica = async (): Promise<number> => (await cluster.replicas())[0]!.id;

  async function type(...lines: readonly (string | readonly string[])[]): Promise<void> {
    for (const line of lines) {
      const words = typeof line === 'string' ? line.split(' ') : line;
      typed.push(words.join(' '));
      await typeOn(cluster, words);
    }
  }

  beforeAll(async () => {
    home = mkdtempSync(join(tmpdir(), 'phx-hardened-'));
    cluster = await TestCluster.start({ config: CONFIG, longLease: true });
    await cluster.cli(['cluster', 'stop']);
    await startInRotation(cluster);
  });
  afterAll(async () => {
    await cluster?.destroy();
    rmSync(home, { recursive: true, force: true });
  });

  test('loads data and is observed', async () => {
    const tables = ['t', 'u'].map((name) => `CREATE TABLE ${name} (id INT PRIMARY KEY); INSERT ${name} VALUES (1);`);
    const shards = `database = "shop"\nuser = "shop"\npassword_file = "p"\n[tables]\nt = "id"
[[shards]]\nname = "a"\ndir = "${cluster.dir}"\nmodulus = 1\nremainder = 0\n`;
    const config = `--config ${cluster.nodeDir(1)}/node.toml`;
    await type(
      `import ${file('dump.sql', tables.join('\n'))} --database shop`,
      ['sql', '-e', 'INSERT INTO shop.t VALUES (2)'],
      ...['status', 'cluster status', 'master', 'gtid', 'members', 'member list', 'events', 'logs', 'sessions'],
      ...['doctor', `doctor ${config}`, 'verify', `report --out ${home}/report.tar.gz`, 'log level info'],
      ...['log search --since 1h', 'disk show', 'disk free', 'disk truncate shop.u --yes', 'disk drop shop.u --yes'],
      ...[`config check ${config}`, `config show ${config}`, 'config list', 'ca show'],
      `shards status ${file('shards.toml', shards)}`,
    );
  });

  test('has its accounts changed', async () => {
    const password = `--password-file ${file('password', 'A-long-password-1\n')}`;
    await type(
      ...['account admin set', 'account admin restore', 'account replica set', 'account replica show'],
      'account http show',
      ...[`account cdc add reader ${password}`, 'account cdc list', 'account cdc hold reader'],
      ...['account cdc release reader', 'account cdc remove reader', 'account wildcards enable', 'scheduler resume'],
    );
  });

  test('is backed up and restored', async () => {
    const target = join(home, 'target');
    await type(
      ...[`backup create --to ${target}`, `backup archive --to ${target}`, `backup list --from ${target}`],
      ...[`backup verify --from ${target}`, `backup prune --from ${target} --keep 1`],
      `restore --from ${target} --table shop.t --into shop.past`,
    );
  });

  test('is checked for an upgrade', async () => {
    const { root, command } = JSON.parse(readFileSync(join(cluster.dir, 'mysql.json'), 'utf8')) as MysqlInstall;
    await type(`upgrade check --mysqld ${root ?? command.join('')}`, 'upgrade finalize');
  });

  test('takes the load of a chaos run', async () => {
    await type(`chaos --minutes 1 --faults switchover --out ${home}/chaos`);
  });

  test('is operated', async () => {
    await type('pause', 'resume', 'config set max_connections=300', 'config unset max_connections');
    await type('switchover --warm', `ca issue --admin --out ${home}/admin`, 'ca rotate');
    const id = await replica();
    await type(`maintenance on ${id}`, `maintenance off ${id}`, `member set ${id} --election prefer`);
    await type(`node restart ${id}`, `node stop ${id}`, `node start ${id}`);
    await type(`repair ${id} --from ${(await cluster.healthyMaster()).id} --yes`);
  });

  test('has its members changed', async () => {
    await type('learner add', 'learner remove 4 --delete-data', `member replace ${await replica()}`, 'member add');
    await type(`member remove ${(await cluster.status()).nodes.at(-1)!.id} --delete-data`);
  });

  test('ends the rotation', async () => {
    await type('secret rotate', 'config apply', 'verify');
  });

  test('has run all commands', () => {
    const isTyped = (name: string): boolean => typed.some((line) => `${line} `.startsWith(`${name} `));
    expect(commands.filter((name) => !isTyped(name)).sort()).toEqual([...NOT_RUN, ...ELSEWHERE].sort());
  });
});
