/**
 * Measures how much longer `phxsql verify` takes when one replica is far away. It needs root and a C compiler, and
 * exits with 1 if that is more than twice as long.
 *
 *   node test/bench/probes/distant-verify.ts [--mb 1000] [--tables 1] [--round-trip 80] [--load 50,100]
 *
 * The command runs on the master's host. The rows are shaped like sysbench's.
 */
import { text } from 'node:stream/consumers';
import { parseArgs } from 'node:util';
import { configFileOf } from '../../../cli/local/cluster-dir.ts';
import { BIN } from '../../support/cluster.ts';
import { positive, positives, refuse } from '../flags.ts';
import { networkObstacle } from '../hosts/network.ts';
import { commitNow, loadAverage } from '../machine.ts';
import { Sites } from '../recovery/sites.ts';
import { table } from '../table.ts';

const RATIO_MAX = 2;
/** A row takes about 225 bytes in InnoDB. */
const ROWS_PER_MB = 4_500;
const ROWS_PER_INSERT = 20_000;
const LOAD_MS_MAX = 1_800_000;

const { values: flags } = parseArgs({
  options: {
    mb: { type: 'string', default: '1000' },
    tables: { type: 'string', default: '1' },
    'round-trip': { type: 'string', default: '80' },
    load: { type: 'string', default: '50,100' },
  },
});
const tables = positive('tables', flags.tables);
const rowsPerTable = Math.ceil((positive('mb', flags.mb) * ROWS_PER_MB) / tables);
const distanceMs = positive('round-trip', flags['round-trip']);
const loads = positives('load', flags.load);
const obstacle = networkObstacle();
if (obstacle !== null) refuse(`This benchmark cannot run here: ${obstacle}.`);

console.log(`${commitNow()}, load average before ${loadAverage()}`);
process.exit(Math.max(...(await ratios())) <= RATIO_MAX ? 0 : 1);

async function ratios(): Promise<readonly number[]> {
  // The settings of mysqld only make the loading quicker.
  const settings = `[check]\nenabled = false\n[mysqld]\ninnodb_redo_log_capacity = "1G"\ncte_max_recursion_depth = ${ROWS_PER_INSERT}\n`;
  await using sites = await Sites.start({ program: BIN, settings, logs: undefined });
  await fill(sites);
  // The first run would also pay for the pages that InnoDB is still writing.
  await secondsOfVerify(sites, 100, 0);
  const row = table('--load', 'no delay, s', `${distanceMs} ms away, s`, 'ratio', `at most ${RATIO_MAX}`);
  const results: number[] = [];
  for (const load of loads) {
    const near = await secondsOfVerify(sites, load, 0);
    const far = await secondsOfVerify(sites, load, distanceMs);
    const ratio = far / near;
    row(load, near.toFixed(1), far.toFixed(1), ratio.toFixed(2), ratio <= RATIO_MAX ? 'met' : 'MISSED');
    results.push(ratio);
  }
  return results;
}

async function fill(sites: Sites): Promise<void> {
  const began = performance.now();
  const connection = await sites.cluster.admin((await sites.roles()).master.id);
  await connection.query('CREATE DATABASE b');
  // The values repeat, so little has to go through the log.
  await connection.query('SET binlog_transaction_compression = ON, binlog_transaction_compression_level_zstd = 1');
  for (let i = 0; i < tables; i += 1) {
    await connection.query(`CREATE TABLE b.t${i} (id INT PRIMARY KEY, k INT, c CHAR(120), pad CHAR(60))`);
    for (let from = 0; from < rowsPerTable; from += ROWS_PER_INSERT) {
      const last = Math.min(rowsPerTable, from + ROWS_PER_INSERT) - 1;
      await connection.query(`INSERT INTO b.t${i}
        WITH RECURSIVE s (n) AS (SELECT ${from} UNION ALL SELECT n + 1 FROM s WHERE n < ${last})
        SELECT n, n, '${'c'.repeat(119)}', '${'p'.repeat(59)}' FROM s`);
    }
  }
  connection.destroy();
  await sites.cluster.converged(LOAD_MS_MAX);
  console.log(`Loaded ${tables * rowsPerTable} rows in ${((performance.now() - began) / 1000).toFixed(0)} s.`);
}

async function secondsOfVerify(sites: Sites, load: number, roundTripMs: number): Promise<number> {
  const { master, replicas } = await sites.roles();
  await sites.network.setRoundTrip(0);
  await sites.network.shape({ roundTripMs }, sites.hostOf(replicas[0]!.id));
  const args = ['verify', '--json', '--load', String(load), '--config', configFileOf(sites.cluster.dir, master.id)];
  const child = sites.hostOf(master.id).spawn([process.execPath, BIN, ...args], { stdio: ['ignore', 'pipe', 'pipe'] });
  const [output, said] = await Promise.all([text(child.stdout!), text(child.stderr!)]);
  const { rows, leftOut, differences, tookMs } = JSON.parse(output || '{}');
  if (rows !== tables * rowsPerTable || Object.keys(leftOut).length + differences.length > 0) {
    throw new Error(`verify did not find all rows equal on all nodes:\n${output}${said}`);
  }
  return tookMs / 1000;
}
