/**
 * Compares `phxsql init --follow --logical` with `mysqldump | mysql` into a stock server, and measures our memory.
 *
 *   node test/bench/probes/logical-copy.ts [--mib 1024]
 *
 * The source has two tables like sysbench's, with a secondary index. Our time includes creating the data directory, and
 * the stock server's does not. That server has the same buffer pool as ours, and neither a binlog nor synced commits.
 */
import { mkdtempDisposableSync, statSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { parseArgs } from 'node:util';
import { shellWord } from '../../../base/text/wording.ts';
import { GTIDS, StockSource } from '../../e2e/standby/site.ts';
import { runToEnd, TestCluster } from '../../support/cluster.ts';
import { testMysqlInstall } from '../../support/mysqld.ts';
import { PlainServer } from '../../support/plain-server.ts';
import { setup } from '../../support/run/build.ts';
import { positive } from '../flags.ts';
import { measured } from '../measured-command.ts';
import { table } from '../table.ts';

const STEP_MS_MAX = 3_600_000;
const QUICK = ['--innodb-buffer-pool-size=512M', '--innodb-flush-log-at-trx-commit=0', '--innodb-redo-log-capacity=1G'];
const TABLES = ['a', 'b'];

const { values: flags } = parseArgs({ options: { mib: { type: 'string', default: '1024' } } });
const mib = positive('mib', flags.mib);
const row = table('data MiB', 'mysqldump | mysql s', 'logical copy s', 'ratio', 'peak MiB');

setup();
using work = mkdtempDisposableSync(join(tmpdir(), 'phx-bench-logical-'));
await using servers = new AsyncDisposableStack();
const source = servers.adopt(await StockSource.make(work.path), ({ server }) => server.kill());
await source.start([...GTIDS, ...QUICK]);
await source.populate();
await source.server.query('GRANT ALL ON *.* TO mover');
const sizeMib = (name: string): number => statSync(join(source.server.datadir, 'shop', `${name}.ibd`)).size / 2 ** 20;
await Promise.all(
  TABLES.map(async (name) => {
    const columns = 'id INT PRIMARY KEY AUTO_INCREMENT, k INT, c CHAR(120), pad CHAR(60), KEY (k)';
    await source.server.query(`CREATE TABLE shop.${name} (${columns})`);
    const insert = `INSERT INTO shop.${name} (k, c, pad) WITH RECURSIVE s (n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM s WHERE n < 256)
      SELECT RAND() * 1e6, HEX(RANDOM_BYTES(60)), HEX(RANDOM_BYTES(30)) FROM s AS x, s AS y`;
    while (sizeMib(name) < mib / TABLES.length) await source.server.query('SET sql_log_bin = 0', insert);
    await source.server.query(`ANALYZE TABLE shop.${name}`);
  }),
);

async function stockSeconds(): Promise<number> {
  const target = await PlainServer.make(join(work.path, 'target'));
  await target.start(['--skip-log-bin', ...QUICK]);
  const client = testMysqlInstall().client ?? ['mysql'];
  const command = (argv: readonly string[], socket: string): string =>
    [...argv, '--no-defaults', `--socket=${socket}`, '--user=root'].map(shellWord).join(' ');
  const dump = command(client.with(-1, `${client.at(-1)}dump`), source.server.socket);
  const pipe = `${dump} --single-transaction --set-gtid-purged=OFF --databases shop | ${command(client, target.socket)}`;
  const began = performance.now();
  await runToEnd('bash', ['-o', 'pipefail', '-c', pipe], STEP_MS_MAX).finally(() => target.kill());
  return (performance.now() - began) / 1000;
}

const theirs = await stockSeconds();
const where = ['--dir', join(work.path, 'standby'), '--port-offset', String(TestCluster.nextOffset())];
const ours = await measured(
  'init',
  '--follow',
  source.url,
  '--logical',
  '--password-file',
  source.passwordFile,
  ...where,
);
const total = TABLES.reduce((sum, name) => sum + sizeMib(name), 0);
row(
  Math.round(total),
  theirs.toFixed(1),
  ours.seconds.toFixed(1),
  (ours.seconds / theirs).toFixed(2),
  Math.round(ours.peakMib),
);
