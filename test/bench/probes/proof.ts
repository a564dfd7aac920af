/**
 * Measures what the proof of the replicas costs a migration, and a switchover that follows it at once:
 *
 *   node test/bench/probes/proof.ts [--tables 1000] [--rounds 3]
 *
 * It starts three nodes on this machine. A migration changes the type of a column in each table of 100 rows, so that all
 * rows have to be compared. Migrations with and without the check take turns. It exits with status 1 if the median
 * migration is a tenth slower with the check, or if a switchover is delayed by a minute.
 */
import { parseArgs } from 'node:util';
import { startCluster } from '../start-cluster.ts';

const { values: flags } = parseArgs({
  options: { tables: { type: 'string', default: '1000' }, rounds: { type: 'string', default: '3' } },
});
const TABLES = Array.from({ length: Number(flags.tables) }, (_, i) => `bench.t${i}`);
const ROWS = `WITH RECURSIVE n (i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 100) SELECT i, i, UUID() FROM n`;

console.log('Starting three nodes.');
await using cluster = await startCluster();

async function secondsOf(work: () => Promise<unknown>): Promise<number> {
  const began = performance.now();
  await work();
  return (performance.now() - began) / 1000;
}

async function onEachTable(sql: (table: string) => string): Promise<void> {
  const connection = await cluster.connect((await cluster.master()).rw);
  for (const table of TABLES) await connection.query(sql(table));
  await connection.end();
}

async function migrate(isChecked: boolean, type: string) {
  await cluster.cli(['config', 'set', `check.enabled=${isChecked}`]);
  await cluster.untilCheck('the setting', ({ off }) => (off === null) === isChecked);
  // A switchover ends what is left to prove, and gives the check a new master that has used none of its share.
  await cluster.cli(['switchover', '--timeout', '600'], 600_000);
  await cluster.converged();
  const migration = await secondsOf(() => onEachTable((table) => `ALTER TABLE ${table} MODIFY n ${type}`));
  const switchover = await secondsOf(() =>
    cluster.cli(isChecked ? ['switchover'] : ['switchover', '--timeout', '600']),
  );
  console.log(
    `${isChecked ? 'With' : 'Without'} the check: migration ${migration.toFixed(1)} s, switchover ${switchover.toFixed(1)} s`,
  );
  return { migration, switchover };
}

await cluster.sql((await cluster.master()).rw, 'CREATE DATABASE bench');
await onEachTable(
  (table) =>
    `CREATE TABLE ${table} (id INT PRIMARY KEY, n INT, name VARCHAR(40), KEY (name)); INSERT INTO ${table} ${ROWS}`,
);
const [ratios, delays]: [number[], number[]] = [[], []];
for (let round = 0; round < Number(flags.rounds); round += 1) {
  const checkedFirst = round % 2 === 1;
  const [first, second] = [await migrate(checkedFirst, 'BIGINT'), await migrate(!checkedFirst, 'INT')];
  const [checked, unchecked] = checkedFirst ? [first, second] : [second, first];
  ratios.push(checked.migration / unchecked.migration);
  delays.push(checked.switchover - unchecked.switchover);
}
const [ratio, delay] = [ratios.toSorted((a, b) => a - b)[ratios.length >> 1] as number, Math.max(...delays)];
console.log(
  `The check makes the migration take ${ratio.toFixed(2)} times as long, and delays the switchover by up to ${delay.toFixed(1)} s.`,
);
process.exitCode = ratio < 1.1 && delay < 60 ? 0 : 1;
