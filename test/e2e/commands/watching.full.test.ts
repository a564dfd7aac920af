/** What an operator sees of a cluster through mysqld_exporter, `log search` and `events`. */
import { spawn } from 'node:child_process';
import { readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { findProgram } from '../../../node/process/launcher.ts';
import { kill, TestCluster } from '../../support/cluster.ts';
import { FULL } from '../../support/tier.ts';
import { eventually } from '../../support/wait.ts';

const EXPORTER = findProgram('prometheus-mysqld-exporter') ?? findProgram('mysqld_exporter');

function recipe() {
  const page = readFileSync(new URL('../../../docs/MONITORING.md', import.meta.url), 'utf8');
  const section = page.slice(page.indexOf('## mysqld_exporter')).split('\n## ')[0] ?? '';
  const block = (language: string) => new RegExp(`\`\`\`${language}\n(.*?)\`\`\``, 's').exec(section)?.[1] ?? '';
  return { sql: block('sql'), ini: block('ini'), flags: /`(--config\.my-cnf[^`]+)`/.exec(section)?.[1] ?? '' };
}

describe.runIf(FULL)('An operator watches a cluster.', () => {
  let cluster: TestCluster;
  const sql = async (text: string) => cluster.sql((await cluster.master()).rw, text);

  beforeAll(async () => {
    cluster = await TestCluster.start();
  });
  afterAll(() => cluster?.destroy());

  test.skipIf(EXPORTER === null)(
    'The recipe for mysqld_exporter works on every node, if it is installed.',
    async () => {
      const { sql: statements, ini, flags } = recipe();
      await sql(statements);
      await sql('CREATE DATABASE private; CREATE TABLE private.t (id INT PRIMARY KEY)');
      const { nodes, master } = await cluster.converged();
      for (const { id, mysql, http } of nodes) {
        const file = join(cluster.dir, 'exporter.cnf');
        writeFileSync(file, ini.replace('11111', String(mysql.port)), { mode: 0o600 });
        const address = `127.0.0.1:${http.port + 3}`;
        const args = [...flags.replace(/=\S+/, `=${file}`).split(' '), `--web.listen-address=${address}`];
        const exporter = spawn(EXPORTER as string, args, { stdio: ['ignore', 'ignore', 'pipe'] });
        let log = '';
        exporter.stderr.on('data', (chunk) => {
          log += chunk;
        });
        try {
          const metrics = await eventually('a scrape', async () => (await fetch(`http://${address}/metrics`)).text());
          expect(metrics, log).toMatch(/^mysql_up 1$/m);
          expect(metrics).toMatch(/^mysql_global_status_innodb_buffer_pool_reads \d/m);
          expect(metrics).toContain(`\nmysql_global_variables_read_only ${id === master ? 0 : 1}\n`);
          expect(log).not.toMatch(/level=error/i);
        } finally {
          exporter.kill();
        }
      }
      const [user = '', password = ''] = ['user', 'password'].map((key) => new RegExp(`${key} = (.*)`).exec(ini)?.[1]);
      const connection = await cluster.connect(nodes[0]!.rw, undefined, { user, password });
      await expect(connection.query('SELECT * FROM private.t')).rejects.toThrow(/denied/);
      connection.destroy();
    },
  );

  test('log search prints a statement of several lines on one line.', async () => {
    await sql('CREATE DATABASE shop; CREATE TABLE shop.lines (\r\n\tid INT PRIMARY KEY\n)');
    const found = await cluster.cli(['log', 'search', '--since', '1h', '--match', 'lines']);
    expect(found).toContain('CREATE TABLE shop.lines ( id INT PRIMARY KEY )');
  });

  test('A node that lost its disk does not record old elections again.', async () => {
    await cluster.cli(['switchover']);
    const { chosenIndex } = await cluster.converged();
    await eventually('the elections are old', async () => (await cluster.status()).chosenIndex > chosenIndex + 40);
    const elections = async (): Promise<{ at: string }[]> =>
      JSON.parse(await cluster.cli(['events', '--kind', 'election', '--json']));
    expect((await elections()).length).toBeGreaterThan(0);
    const { id } = (await cluster.replicas())[0]!;
    const lostAt = Date.now();
    kill(cluster.managerPid, 'SIGSTOP');
    try {
      await cluster.killNode(id);
      for (const name of ['mysql', 'store', 'log']) rmSync(join(cluster.nodeDir(id), name), { recursive: true });
    } finally {
      kill(cluster.managerPid, 'SIGCONT');
    }
    await cluster.converged(240_000);
    expect((await elections()).filter(({ at }) => !(new Date(at).getTime() < lostAt))).toEqual([]);
  });
});
