// The steps of `npm run bench:size` that measure the background check.

import { setTimeout as pause } from 'node:timers/promises';
import { countOf, PER_TENANT, range, SIZES } from '../../support/reference/shape.ts';
import { type Subject, secondsOf } from './subject.ts';
import type { Figures } from './targets.ts';

const DEFAULT_PERCENT = 5;
/** The check gets this many times its default share, and as many switchovers in ten minutes. */
const SPEEDUP = 5;
const TERM_MS = 600_000 / SPEEDUP;
const MIGRATED_TENANTS = 1_000 / PER_TENANT.tables;

async function onEachTable({ cluster }: Subject, tenants: readonly number[], sql: (table: string) => string) {
  const { rw } = await cluster.master();
  for (const tenant of tenants) {
    const statements = range(PER_TENANT.tables).map((n) => sql(`tenant${tenant}.t${n}`));
    await cluster.sql(rw, ['BEGIN', ...statements, 'COMMIT'].join(';'));
  }
}

async function progressOf({ cluster }: Subject) {
  const { pass, lastPass } = await cluster.untilCheck('a pass', (each) => (each.pass ?? each.lastPass) !== null);
  return { ...(lastPass ?? pass)!, at: Date.now(), endedAt: lastPass && Date.parse(lastPass.endedAt) };
}

/** The pass begins with the big table. When its rate there is known, that table is emptied, and the others follow. */
export async function check(subject: Subject): Promise<Figures> {
  const { cluster, size } = subject;
  if (size === 'empty') return {};
  await subject.closePools();
  await onEachTable(subject, range(SIZES[size]), (table) => `UPDATE ${table} SET amount = amount + 1`);
  await subject.run('config', 'set', 'check.enabled=true', `check.max_cpu_percent=${DEFAULT_PERCENT * SPEEDUP}`);
  const first = await progressOf(subject);
  const afterTwoTerms = async () => {
    for (const _ of range(2)) {
      await subject.run('switchover', '--yes');
      await pause(TERM_MS);
    }
    const progress = await progressOf(subject);
    console.log(`  The pass has compared ${progress.tables} tables and ${progress.rows} rows.`);
    return progress;
  };
  const big = await afterTwoTerms();
  const rowsLeft = big.tables > 0 ? 0 : countOf(size, 'bigRows') - big.rows;
  const bigLeftMs = rowsLeft && (rowsLeft * (big.at - first.at)) / (big.rows - first.rows);
  await cluster.sql((await cluster.master()).rw, 'TRUNCATE big.t');
  const small = big.endedAt === null ? await afterTwoTerms() : big;
  const msPerTable = (small.at - big.at) / (small.tables - big.tables);
  const endsAt = small.endedAt ?? small.at + (countOf(size, 'tables') - small.tables) * msPerTable;
  return {
    passRestarts: new Set([first, big, small].map(({ beganAt }) => beganAt)).size - 1,
    passHours: ((endsAt + bigLeftMs - first.at) * SPEEDUP) / 3_600_000,
  };
}

/** MySQL logs the emoji of this ENUM as a question mark. */
async function secondsToAlarm({ cluster }: Subject, name: string): Promise<number> {
  const { rw } = await cluster.master();
  await cluster.sql(rw, `CREATE TABLE ${name} (id INT PRIMARY KEY, vote ENUM('👍') NOT NULL) SELECT 1 AS id`);
  const seconds = await secondsOf(() =>
    cluster.untilCheck('the alarm', ({ differences }) => differences.some(({ table }) => table === name)),
  );
  console.log(`  The alarm for ${name} took ${seconds.toFixed(1)} s.`);
  return seconds;
}

/** The migration with the check runs between two without it. It takes the tables that the pass reaches last. */
export async function ddl(subject: Subject): Promise<Figures> {
  const { cluster, size } = subject;
  if (size !== 'large') return {};
  await subject.closePools();
  await cluster.keepDifferences(/^big\.saved/);
  const tenants = range(SIZES[size]).sort().slice(-MIGRATED_TENANTS);
  const enable = (on: boolean) =>
    subject.run('config', 'set', `check.enabled=${on}`, `check.max_cpu_percent=${DEFAULT_PERCENT}`);
  const migrate = async (column: string): Promise<number> => {
    const seconds = await secondsOf(() =>
      onEachTable(subject, tenants, (table) => `ALTER TABLE ${table} ADD ${column} INT`),
    );
    console.log(`  Adding the column ${column} took ${seconds.toFixed(1)} s.`);
    return seconds;
  };
  await enable(false);
  const before = await migrate('unchecked1');
  await enable(true);
  await cluster.untilCheck('the check runs', ({ off }) => off === null);
  const first = await secondsToAlarm(subject, 'big.saved1');
  const { tables } = await progressOf(subject);
  const checked = await migrate('checked');
  const [second] = await Promise.all([secondsToAlarm(subject, 'big.saved2'), pause(120_000)]);
  const tablesBesideMigration = (await progressOf(subject)).tables - tables;
  const falseAlarms = (await cluster.status()).check!.differences.length - 2;
  await enable(false);
  const migration = (2 * checked) / (before + (await migrate('unchecked2')));
  return { ddlAlarm: Math.max(first, second), migration, tablesBesideMigration, falseAlarms };
}
