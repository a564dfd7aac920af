// Makes a scenario from a seed, runs it on a master, and shrinks one that fails.

import type { Connection } from 'mysql2/promise';
import { Prng } from '../../../base/prng.ts';
import { hasRing, randomSchema } from './schemas.ts';
import { transaction } from './statements.ts';

type Transaction = readonly string[];
/** `sessions` take the transactions from one queue. With one session, a scenario always does the same. */
export type Scenario = Readonly<{
  setup: readonly string[];
  transactions: readonly Transaction[];
  sessions: number;
  /** Each transaction is a session of its own, and any of its statements may fail (wide/wide-scenario.ts). */
  isWide?: true;
}>;

/** A scenario consists of stretches of this many transactions. In a plain one, all of them can be batched. */
export const STRETCH = 100;
const IS_PLAIN = [true, true, false, false, true];
const ER_PARSE_ERROR = 1064;

/** `applier` is the oldest MySQL version that has to apply the changes, if that is not the one under test. */
export function scenarioOf(seed: number, applier?: string): Scenario {
  const random = new Prng(seed);
  const schema = randomSchema(random, applier);
  const transactions = IS_PLAIN.flatMap((isPlain, stretch) =>
    Array.from({ length: STRETCH }, (_, i) => transaction(random, schema, `x${seed}_${stretch}_${i}`, isPlain)),
  );
  if (!hasRing(schema.setup)) return { setup: schema.setup, transactions, sessions: 4 };
  // No order of deletes lets a replica remove two rows that cascade to each other (mysql/REPLICATION-FAULTS.md).
  const fromOneTable = (sql: string): string => sql.replaceAll(/ (x, y|y, x) FROM /g, ' y FROM ');
  return {
    setup: schema.setup.map(fromOneTable),
    transactions: transactions.map((each) => each.map(fromOneTable)),
    sessions: 4,
  };
}

/** Refusals and deadlocks are part of the workload. Returns the number of rows that the statement changed. */
async function attempt(connection: Connection, sql: string): Promise<number> {
  try {
    const [result] = await connection.query(sql);
    return (result as { affectedRows?: number }).affectedRows ?? 0;
  } catch (error) {
    const { errno, fatal } = error as { errno?: number; fatal?: boolean };
    if (fatal || errno === undefined || errno === ER_PARSE_ERROR) throw new Error(`${sql}: ${error}`, { cause: error });
    // After a deadlock, an XA transaction takes no other statement.
    const xid = /^XA (?:END|PREPARE|COMMIT) ('\w+')/.exec(sql)?.[1];
    if (xid !== undefined) await attempt(connection, `XA ROLLBACK ${xid}`);
    return 0;
  }
}

type Connect = () => Promise<Connection>;

export async function runSetup(connect: Connect, schema: string, { setup }: Scenario): Promise<void> {
  const connection = await connect();
  try {
    await connection.query(`CREATE DATABASE ${schema}`);
    await connection.query(`USE ${schema}`);
    for (const sql of setup) await attempt(connection, sql);
  } finally {
    connection.destroy();
  }
}

/** Returns the transactions in the order in which they ended, and the number of rows that they changed. */
export async function runTransactions(connect: Connect, schema: string, { transactions, sessions, isWide }: Scenario) {
  if (isWide) return await runSessions(connect, schema, transactions);
  const queue = transactions.values();
  const ended: Transaction[] = [];
  let rows = 0;
  const session = async () => {
    const connection = await connect();
    try {
      await connection.query(`USE ${schema}`);
      // InnoDB does not detect a deadlock that runs through a metadata lock.
      await connection.query('SET innodb_lock_wait_timeout = 1, lock_wait_timeout = 1');
      for (const statements of queue) {
        for (const sql of statements) {
          const changed = await attempt(connection, sql);
          rows += changed;
        }
        ended.push(statements);
      }
    } finally {
      connection.destroy();
    }
  };
  await Promise.all(Array.from({ length: sessions }, session));
  return { ended, rows };
}

async function runSessions(connect: Connect, schema: string, sessions: readonly Transaction[]) {
  let rows = 0;
  for (const statements of sessions) {
    const connection = await connect();
    connection.on('error', () => {});
    await connection.query(`USE ${schema}`);
    // A setting such as completion_type may end the session.
    for (const sql of statements) rows += await attempt(connection, sql).catch(() => 0);
    connection.destroy();
  }
  return { ended: sessions, rows };
}

type Fails = (scenario: Scenario) => Promise<boolean>;

/** Removes ever smaller runs of `items` for as long as the rest still fails. */
export async function fewest<T>(
  items: readonly T[],
  fails: (kept: readonly T[]) => Promise<boolean>,
): Promise<readonly T[]> {
  let kept = items;
  for (let size = Math.ceil(items.length / 2); size >= 1; size = size === 1 ? 0 : Math.ceil(size / 2)) {
    for (let end = kept.length; end > 0; end -= size) {
      const rest = [...kept.slice(0, Math.max(0, end - size)), ...kept.slice(end)];
      if (await fails(rest)) kept = rest;
    }
  }
  return kept;
}

const IS_CHANGE = /^(INSERT|UPDATE|DELETE|REPLACE|SET SESSION|CALL|ALTER|CREATE)/;

/** Returns a small scenario that still fails. It has one session if the failure does not need several. */
export async function shrink(failing: Scenario, fails: Fails): Promise<Scenario> {
  const alone = { ...failing, sessions: 1 };
  let best = (await fails(alone)) ? alone : failing;
  const transactions = await fewest(best.transactions, (kept) => fails({ ...best, transactions: kept }));
  best = { ...best, transactions };
  // The statements that begin and end a transaction stay.
  const changes = transactions.flatMap((each, i) =>
    each.flatMap((sql, k) => (IS_CHANGE.test(sql) ? [`${i} ${k}`] : [])),
  );
  const withChanges = (kept: readonly string[]): Scenario => ({
    ...best,
    transactions: transactions.map((each, i) =>
      each.filter((sql, k) => !IS_CHANGE.test(sql) || kept.includes(`${i} ${k}`)),
    ),
  });
  best = withChanges(await fewest(changes, (kept) => fails(withChanges(kept))));
  return { ...best, setup: await fewest(best.setup, (setup) => fails({ ...best, setup })) };
}

export function scenarioText({ setup, transactions, sessions }: Scenario): string {
  const lines = [...setup, ...transactions.map((each) => each.join('; '))].map((sql) => `${sql.replace(/\s+/g, ' ')};`);
  return [`-- ${sessions} session(s)`, ...lines].join('\n');
}
