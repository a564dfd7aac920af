// Holds the pooled connections of the reference database in a thread of their own (pools.ts).

import { setTimeout as pause } from 'node:timers/promises';
import { parentPort, workerData } from 'node:worker_threads';
import type { Connection } from 'mysql2/promise';
import { reasonOf } from '../../../base/errors.ts';
import { inParallel } from '../../../base/parallel.ts';
import type { HostPort } from '../cluster.ts';
import { createConnection } from '../mysql-client.ts';
import { withTimeout } from '../workloads/writers.ts';
import type { PoolCommand, PoolOptions } from './pools.ts';
import { ACCOUNT_PASSWORD, accountOf, countOf, PER_TENANT, range } from './shape.ts';

const REQUEST_MS_MAX = 120_000;
const RETRY_MS = 250;
const RETRIES_MS_MAX = 300_000;
/** Steady traffic is at most 50 requests a second, each with a read and a commit. */
const TRAFFIC = { callers: 10, pauseMs: 200 } as const;
/** mysql2 makes a costly TLS context for each such object, so all connections share one. */
const TLS = { rejectUnauthorized: false } as const;

// mysql2 warns of each error packet that an idle connection gets.
console.error = () => {};

const { size, ports } = workerData as PoolOptions;
const slots = range(countOf(size, 'connections'));
const held = new Map<number, Connection>();
let errors: Record<string, number> = {};
let hasTraffic = false;
let traffic: Promise<unknown> = Promise.resolve();

async function connect(slot: number): Promise<Connection> {
  const connection = await createConnection({
    ...(ports[slot % ports.length] as HostPort),
    ...accountOf(slot % countOf(size, 'accounts')),
    password: ACCOUNT_PASSWORD,
    connectTimeout: REQUEST_MS_MAX,
    ...(slot % 2 === 0 ? {} : { ssl: TLS }),
  });
  connection.on('error', () => {});
  held.set(slot, connection);
  return connection;
}

/** Returns whether the request succeeded. A connection that fails is replaced at its next use, as pools do. */
async function request(slot: number): Promise<boolean> {
  const table = `t${slot % PER_TENANT.tables}`;
  try {
    const connection = held.get(slot) ?? (await connect(slot));
    await withTimeout(connection.execute(`SELECT * FROM ${table} WHERE id = ?`, [1]), REQUEST_MS_MAX);
    await withTimeout(connection.execute(`UPDATE ${table} SET amount = amount + 1 WHERE id = ?`, [2]), REQUEST_MS_MAX);
    return true;
  } catch (error) {
    const reason = reasonOf(error).slice(0, 160);
    errors[reason] = (errors[reason] ?? 0) + 1;
    held.get(slot)?.destroy();
    held.delete(slot);
    return false;
  }
}

async function useAll(atOnce: number): Promise<void> {
  const end = performance.now() + RETRIES_MS_MAX;
  await inParallel(slots, atOnce, async (slot) => {
    while (!(await request(slot))) {
      if (performance.now() > end) throw new Error(`Connection ${slot} does not work: ${JSON.stringify(errors)}`);
      await pause(RETRY_MS);
    }
  });
}

async function keepCalling(caller: number): Promise<void> {
  for (let n = caller; hasTraffic && slots.length > 0; n += TRAFFIC.callers) {
    await request(n % slots.length);
    await pause(TRAFFIC.pauseMs);
  }
}

parentPort?.on('message', async (command: PoolCommand) => {
  hasTraffic = command.do === 'startTraffic';
  if (hasTraffic) traffic = Promise.all(range(TRAFFIC.callers).map(keepCalling));
  else await traffic;
  if (command.do === 'useAll') await useAll(command.atOnce);
  parentPort?.postMessage(errors);
  errors = {};
});
