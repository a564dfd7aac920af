// The application of docs/TUTORIAL.md. It stores 300 orders in about half a minute, each exactly once, across failovers.

import { setTimeout } from 'node:timers/promises';
import { createPoolCluster, type QueryError } from 'mysql2/promise';

const ORDERS = 300;
const ATTEMPTS_MAX = 20;
const PAUSE_MS = 100;
const DUPLICATE_KEY = 1062;
/** The master is changing (1053), or has just become read-only (1290). */
const MASTER_CHANGES: readonly unknown[] = [1053, 1290];

// Each node's read-write port leads to the master. With all three, the application also survives the loss of a node.
const nodes = createPoolCluster({ restoreNodeTimeout: 1000 });
for (const port of [54321, 54331, 54341]) {
  nodes.add({
    host: '127.0.0.1',
    port,
    user: 'app',
    password: 'tutorial',
    database: 'shop',
    allowPublicKeyRetrieval: true,
  });
}
const master = nodes.of('*', 'ORDER');

/** An INSERT whose connection was lost may have committed. The application chooses the key, so it can safely repeat it. */
async function store(id: number): Promise<void> {
  for (let attempt = 1; ; attempt += 1) {
    try {
      await master.query('INSERT INTO orders (id, item) VALUES (?, ?)', [id, 'book']);
      return;
    } catch (error) {
      const { errno, fatal, message } = error as QueryError;
      if (errno === DUPLICATE_KEY && attempt > 1) return;
      if (attempt === ATTEMPTS_MAX || !(fatal || MASTER_CHANGES.includes(errno))) throw error;
      console.log(`Repeating order ${id}: ${message}`);
      await setTimeout(PAUSE_MS);
    }
  }
}

try {
  let slowestMs = 0;
  for (let id = 1; id <= ORDERS; id += 1) {
    const began = performance.now();
    await store(id);
    slowestMs = Math.max(slowestMs, performance.now() - began);
    await setTimeout(PAUSE_MS);
  }
  console.log(`Stored ${ORDERS} orders. The slowest took ${Math.round(slowestMs)} ms.`);
} finally {
  await nodes.end();
}
