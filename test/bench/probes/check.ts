/**
 * Measures the background check on three nodes of this machine:
 *
 *   node test/bench/probes/check.ts load [--seconds 15] [--rounds 3]    its effect on throughput and latency
 *   node test/bench/probes/check.ts pass [--mb 1000]                    the time and the CPU share of a pass
 *   node test/bench/probes/check.ts find [--tables 0]                   how soon it finds a difference in 100 MB
 *
 * The tables are sysbench's. `find` keeps writing the table, and can create further tables first.
 */
import { setTimeout as pause } from 'node:timers/promises';
import { parseArgs } from 'node:util';
import { writeUnlogged } from '../../support/faults/unlogged.ts';
import { eventually } from '../../support/wait.ts';
import { commitNow, loadAverage } from '../machine.ts';
import { cpuBetween, usageOf } from '../proc-usage.ts';
import { startOurs } from '../rigs/ours.ts';
import { DATABASE } from '../rigs/rig.ts';
import { measure, prepare, type SysbenchResult } from '../sysbench.ts';
import { table } from '../table.ts';

const { values: flags, positionals } = parseArgs({
  allowPositionals: true,
  options: {
    seconds: { type: 'string', default: '15' },
    rounds: { type: 'string', default: '3' },
    mb: { type: 'string', default: '1000' },
    tables: { type: 'string', default: '0' },
  },
});
const PARTS = { load, pass, find };
const part = PARTS[positionals[0] as keyof typeof PARTS];
if (part === undefined) throw new Error(`name one of: ${Object.keys(PARTS).join(', ')}`);

/** A row of sysbench takes about 225 bytes in InnoDB. */
const ROWS_PER_MB = 4_500;
const TABLE = `${DATABASE}.sbtest1`;
const POLL_MS = 2_000;
const HOUR_MS = 3_600_000;

// Creating a file for each of thousands of tables would take most of the time.
const rig = await startOurs({ config: flags.tables === '0' ? '' : '[mysqld]\ninnodb_file_per_table = false\n' });
const { cluster, endpoint } = rig;
const sql = async (text: string): Promise<unknown> => cluster.sql((await cluster.master()).rw, text);
const set = (...settings: string[]): Promise<string> => cluster.cli(['config', 'set', ...settings]);
try {
  console.log(`${commitNow()}, load average before ${loadAverage()}`);
  await part();
} finally {
  await rig.down();
}
process.exit(0);

/** Fills one table. Copying rows within the server is several times faster than sysbench. */
async function fill(mb: number): Promise<Readonly<{ count: 1; rows: number }>> {
  const step = 10 * ROWS_PER_MB;
  await prepare(endpoint, { count: 1, rows: step });
  if (mb > 100) await sql(`ALTER TABLE ${TABLE} DROP INDEX k_1`);
  for (let rows = step; rows < mb * ROWS_PER_MB; rows += step) {
    await sql(`INSERT INTO ${TABLE} SELECT id + ${rows}, k, c, pad FROM ${TABLE} WHERE id <= ${step}`);
  }
  await cluster.converged(600_000);
  await sql(`ANALYZE TABLE ${TABLE}`);
  const size = await sql(`SELECT DATA_LENGTH AS bytes FROM information_schema.TABLES WHERE TABLE_NAME = 'sbtest1'`);
  console.log(`${mb * ROWS_PER_MB} rows in ${Math.round(((size as { bytes: number }[])[0]?.bytes ?? 0) / 1e6)} MB`);
  return { count: 1, rows: mb * ROWS_PER_MB };
}

/** With the shortest pause the check never idles, which is its worst case. */
async function load(): Promise<void> {
  const tables = await fill(100);
  await set('check.pause_ms=1000');
  const row = table('threads', 'check', '     tps', 'p99, ms', 'max, ms');
  for (const threads of [1, 16]) {
    const results = new Map<boolean, SysbenchResult[]>();
    for (let round = 0; round < Number(flags.rounds); round += 1) {
      for (const enabled of round % 2 === 0 ? [false, true] : [true, false]) {
        await set(`check.enabled=${enabled}`);
        await eventually('the setting', async () => ((await cluster.status()).check?.off === null) === enabled);
        const result = await measure(endpoint, 'oltp_write_only', threads, Number(flags.seconds), tables);
        results.set(enabled, [...(results.get(enabled) ?? []), result]);
        await rig.catchUp();
      }
    }
    for (const [enabled, runs] of results) {
      const median = (of: (run: SysbenchResult) => number): number =>
        runs.map(of).sort((a, b) => a - b)[Math.floor(runs.length / 2)] ?? 0;
      const latencies = (['p99', 'max'] as const).map((key) => median(({ latencyMs }) => latencyMs[key]).toFixed(1));
      row(threads, enabled ? 'on' : 'off', median(({ tps }) => tps).toFixed(0), ...latencies);
      console.log(
        `         each run: ${runs.map(({ tps, latencyMs }) => `${tps.toFixed(0)}/s ${latencyMs.p99} ms`).join(', ')}`,
      );
    }
  }
}

/** The CPU share is what all processes of a node use beyond their share while the check is off. */
async function pass(): Promise<void> {
  await set('check.enabled=false');
  await fill(Number(flags.mb));
  const processes = await rig.processes();
  const shares = async (work: () => Promise<unknown>): Promise<readonly number[]> => {
    const [before, at] = [usageOf(processes), performance.now()];
    await work();
    const used = [...cpuBetween(before, usageOf(processes))];
    const of = (side: string): number => used.reduce((sum, [role, s]) => sum + (role.endsWith(side) ? s : 0), 0);
    return [of('master'), of('replicas') / 2].map((seconds) => (seconds * 100_000) / (performance.now() - at));
  };
  const poll = (since: number): Promise<unknown> =>
    eventually(
      'the pass',
      async () => {
        const { lastPass } = (await cluster.status()).check ?? {};
        if (lastPass && lastPass.rows > 0)
          console.log(
            `a pass: ${lastPass.rows} rows in ${(Date.parse(lastPass.endedAt) - Date.parse(lastPass.beganAt)) / 1000} s`,
          );
        return (lastPass?.rows ?? 0) > 0 || Date.now() > since;
      },
      { limitMs: HOUR_MS, everyMs: POLL_MS },
    );
  // InnoDB is still writing the new rows out.
  await pause(30_000);
  const idle = await shares(() => poll(Date.now() + 20_000));
  await set('check.enabled=true', 'check.pause_ms=1000');
  const busy = await shares(() => poll(Number.POSITIVE_INFINITY));
  for (const [i, name] of ['the master', 'a replica'].entries()) {
    const [on = 0, off = 0] = [busy[i], idle[i]];
    console.log(
      `${name}: ${on.toFixed(1)} % of a core, ${off.toFixed(1)} % without the check, so ${(on - off).toFixed(1)} %`,
    );
  }
}

/** All settings are the defaults. The difference is in the last row, which the check reaches last. */
async function find(): Promise<void> {
  await cluster.keepDifferences(/sbtest1/);
  const count = Number(flags.tables);
  await Promise.all(
    [0, 1, 2, 3].map(async (share) => {
      const connection = await cluster.connect((await cluster.master()).rw);
      await connection.query(`CREATE DATABASE many${share}`);
      for (let n = share; n < count; n += 4) {
        await connection.query(`CREATE TABLE many${share}.t${n} (id INT PRIMARY KEY, v INT)`);
      }
      connection.destroy();
    }),
  );
  const tables = await fill(100);
  const [replica] = await cluster.replicas();
  await writeUnlogged(cluster, replica?.id as number, `UPDATE ${TABLE} SET pad = 'planted' WHERE id = ${tables.rows}`);
  const began = performance.now();
  let transactions = 0;
  while ((await cluster.status()).check?.differences.length === 0 && performance.now() - began < HOUR_MS) {
    transactions += (await measure(endpoint, 'oltp_write_only', 4, 5, { count: 1, rows: tables.rows - 1 }))
      .transactions;
  }
  const seconds = (performance.now() - began) / 1000;
  console.log(`after ${seconds.toFixed(0)} s at ${(transactions / seconds).toFixed(0)} transactions a second:`);
  console.log(await cluster.cli(['status']));
}
