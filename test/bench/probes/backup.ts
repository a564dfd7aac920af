/**
 * Compares `phxsql backup create` with a plain CLONE to a local directory followed by `tar | zstd -T0`, and measures
 * the memory of the backup and of the restore.
 *
 *   node test/bench/probes/backup.ts [--mib 1024[,10240]] [--rounds 3]
 *
 * Both copy the same replica of an idle cluster, and both sync what they write. The data grows from one size to the
 * next. zstd runs at its default level and the backup at level 1, so the last two columns give the sizes.
 * It needs eight times the largest size of disk, and tar and zstd.
 */
import { mkdtempDisposableSync, rmSync, statSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { parseArgs } from 'node:util';
import { listBackups } from '../../../backup/catalog.ts';
import { openTarget } from '../../../backup/target/open-target.ts';
import { runToEnd, TestCluster } from '../../support/cluster.ts';
import { setup } from '../../support/run/build.ts';
import { median } from '../../support/workloads/writers.ts';
import { positive, positives } from '../flags.ts';
import { type Cost, measured } from '../measured-command.ts';
import { startCluster } from '../start-cluster.ts';
import { table } from '../table.ts';

const MIB = 1024 * 1024;
const STEP_MS_MAX = 3_600_000;
const SETTINGS = '[mysqld]\ninnodb_redo_log_capacity = "1G"\nbinlog_expire_logs_seconds = 60\n[log]\nkeep_gib = 1\n';
/** Half of each row is random hexadecimal text, so the data compresses to about a quarter. */
const INSERT = `INSERT INTO b.t (k, body) WITH RECURSIVE s (n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM s WHERE n < 64)
  SELECT x.n * y.n, CONCAT(HEX(RANDOM_BYTES(250)), REPEAT(CONCAT('customer ', x.n + 10, ' item ', y.n + 10, ' '), 24))
  FROM s AS x, s AS y`;

const { values: flags } = parseArgs({
  options: { mib: { type: 'string', default: '1024' }, rounds: { type: 'string', default: '3' } },
});
const sizes = positives('mib', flags.mib).toSorted((a, b) => a - b);
const rounds = positive('rounds', flags.rounds);

setup();
using work = mkdtempDisposableSync(join(tmpdir(), 'phx-bench-backup-'));
await using cluster = await startCluster({
  config: SETTINGS,
  program: process.env['PHXSQL_TEST_PROGRAM'] as string,
});
const master = await cluster.master();
const replica = (await cluster.replicas())[0]?.id as number;
await cluster.sql(
  master.rw,
  'CREATE DATABASE b; CREATE TABLE b.t (id BIGINT PRIMARY KEY AUTO_INCREMENT, k INT, body TEXT)',
);
const [target, copy, restored] = ['target', 'copy', 'restored'].map((name) => join(work.path, name)) as [
  string,
  string,
  string,
];
const remove = (...paths: readonly string[]): void => {
  for (const path of paths) rmSync(path, { recursive: true, force: true });
};

let plainMib = 0;

async function plainSeconds(): Promise<number> {
  const began = performance.now();
  await cluster.adminQuery(replica, `CLONE LOCAL DATA DIRECTORY = '${copy}'`);
  const pack = 'tar -C "$0" -cf - . | zstd -q -3 -T0 -o "$0.zst" && sync "$0.zst" && rm -r "$0"';
  await runToEnd('bash', ['-o', 'pipefail', '-c', pack, copy], STEP_MS_MAX);
  const seconds = (performance.now() - began) / 1000;
  plainMib = statSync(`${copy}.zst`).size / MIB;
  remove(`${copy}.zst`);
  return seconds;
}

const row = table(
  'data MiB',
  'CLONE + zstd s',
  'backup s',
  'ratio',
  's per GiB',
  'peak MiB',
  'restore s',
  'peak MiB',
  'zstd MiB',
  'backup MiB',
);
for (const mib of sizes) {
  const tableMib = (): number => statSync(join(cluster.nodeDir(master.id), 'mysql', 'b', 't.ibd')).size / MIB;
  while (tableMib() < mib) await cluster.sql(master.rw, INSERT);
  await cluster.converged(STEP_MS_MAX);
  // The first copy also flushes what the load has left dirty.
  await plainSeconds();
  const plain: number[] = [];
  const ours: Cost[] = [];
  for (let round = 0; round < rounds; round++) {
    remove(target);
    plain.push(await plainSeconds());
    ours.push(await measured('backup', 'create', '--to', target, '--dir', cluster.dir, '--node', String(replica)));
  }
  const ports = ['--port-offset', String(TestCluster.nextOffset())];
  const restore = await measured('restore', '--from', target, '--dir', restored, ...ports);
  const { complete } = await listBackups(await openTarget(target));
  remove(target, restored);
  const [theirs, seconds] = [median(plain), median(ours.map((cost) => cost.seconds))];
  const peakMib = Math.max(...ours.map((cost) => cost.peakMib));
  row(
    ...[Math.round(tableMib()), theirs.toFixed(1), seconds.toFixed(1), (seconds / theirs).toFixed(2)],
    ...[((seconds * 1024) / tableMib()).toFixed(1), Math.round(peakMib)],
    ...[restore.seconds.toFixed(1), Math.round(restore.peakMib)],
    ...[plainMib, (complete[0]?.storedBytes ?? 0) / MIB].map(Math.round),
  );
}
