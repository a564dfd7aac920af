/**
 * Measures what the restore of a table of 20 MB fetches from a large backup, and how much scratch space it takes.
 *
 *   node test/bench/probes/restore-table.ts [--mb 5000]
 *
 * One plain mysqld is filled and backed up, and then changes all tables for the archive. The other tables lie before,
 * between and after MySQL's own files, so that the fetched pieces hold much that is not needed. The last step of the
 * command, which copies the rows into a cluster, is left out. It needs 2.5 times the size of disk, and exits with 1
 * unless it fetches less than 5 % and takes less than 1 GB.
 */
import { deepStrictEqual } from 'node:assert';
import { globSync, mkdtempDisposableSync, rmSync, statSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { parseArgs } from 'node:util';
import { planRestore } from '../../../backup/restore/plan.ts';
import { withScratchTables } from '../../../backup/restore/scratch-restore.ts';
import { DirectoryTarget } from '../../../backup/target/directory-target.ts';
import { archiveBinlogs, binlogsIn, LIKE_A_MASTER, logFacts } from '../../support/fixtures/archive-binlogs.ts';
import { backUpPlainServer, executedBy, WITH_CLONE } from '../../support/fixtures/plain-backup.ts';
import { testMysqlInstall } from '../../support/mysqld.ts';
import { PlainServer } from '../../support/plain-server.ts';
import { positive } from '../flags.ts';
import { table } from '../table.ts';

const MB = 1_000_000;
const SAMPLE_MS = 50;
const OTHERS = ['app.t', 'logs.t', 'shop.items', 'shop.payments', 'tracking.t', 'web.t'];
const CHECKSUM = 'CHECKSUM TABLE shop.orders';
const FAST_LOAD = ['--innodb-doublewrite=OFF', '--innodb-redo-log-capacity=512M'];

class CountingTarget extends DirectoryTarget {
  fetchedBytes = 0;

  override async *get(name: string, signal?: AbortSignal): AsyncGenerator<Buffer> {
    for await (const chunk of super.get(name, signal)) {
      this.fetchedBytes += chunk.length;
      yield chunk;
    }
  }
}

/** Each statement adds 5 MB, in rows of which a fifth is random. */
async function fill(server: PlainServer, name: string, mb: number): Promise<void> {
  const insert = `INSERT INTO ${name} (body) WITH RECURSIVE s (n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM s WHERE n < 1000)
    SELECT CONCAT(RANDOM_BYTES(1000), SPACE(4000)) FROM s`;
  await server.query(
    'SET sql_log_bin = 0',
    `CREATE DATABASE IF NOT EXISTS ${name.split('.')[0]}`,
    `CREATE TABLE ${name} (id INT PRIMARY KEY AUTO_INCREMENT, k INT, body VARBINARY(5000))`,
    ...Array.from({ length: Math.ceil(mb / 5) }, () => insert),
  );
}

const bytesUnder = (dir: string): number =>
  globSync(join(dir, '**')).reduce((sum, path) => sum + (statSync(path, { throwIfNoEntry: false })?.size ?? 0), 0);

const mb = positive('mb', parseArgs({ options: { mb: { type: 'string', default: '5000' } } }).values.mb);
console.error(`Loading ${mb} MB.`);
using work = mkdtempDisposableSync(join(tmpdir(), 'phx-bench-table-'));
const [copy, scratch] = [join(work.path, 'copy'), join(work.path, 'scratch')];
const target = new CountingTarget(join(work.path, 'target'));

const master = await PlainServer.make(join(work.path, 'master'));
await master.start([...LIKE_A_MASTER, WITH_CLONE, ...FAST_LOAD]);
await master.query('ALTER INSTANCE DISABLE INNODB REDO_LOG');
await fill(master, 'shop.orders', 20);
for (const name of OTHERS) await fill(master, name, mb / OTHERS.length);
await master.query('ALTER INSTANCE ENABLE INNODB REDO_LOG');
const { dataBytes, storedBytes } = await backUpPlainServer(master, { target, datadir: copy });
rmSync(copy, { recursive: true });
for (const name of ['shop.orders', ...OTHERS]) await master.query(`UPDATE ${name} SET k = id WHERE id <= 100`);
await archiveBinlogs({ target, key: null }, binlogsIn(master.datadir), logFacts(String(await executedBy(master))));
const expected = await master.query(CHECKSUM);
await master.kill();

target.fetchedBytes = 0;
let peakBytes = 0;
const sampler = setInterval(() => {
  peakBytes = Math.max(peakBytes, bytesUnder(scratch));
}, SAMPLE_MS);
const plan = await planRestore({ target, key: null, stop: { kind: 'end' } });
const wanted = [{ schema: 'shop', table: 'orders' }];
await withScratchTables(plan, wanted, testMysqlInstall(), scratch, { say: console.error }, async (server) =>
  deepStrictEqual(await server.query(CHECKSUM), expected),
).finally(() => clearInterval(sampler));

const percent = (100 * target.fetchedBytes) / storedBytes;
const row = table('data MB', 'stored MB', 'fetched MB', 'scratch MB', 'fetched %');
row(
  ...[dataBytes, storedBytes, target.fetchedBytes, peakBytes].map((bytes) => Math.round(bytes / MB)),
  percent.toFixed(1),
);
if (percent >= 5 || peakBytes >= 1000 * MB) process.exitCode = 1;
