/**
 * Measures what `distinct_connection_ids` costs clients that connect for each request:
 *
 *   node test/bench/probes/connects.ts
 *
 * One proxy worker stands before one mysqld. Each client connects to the read-write port, runs SELECT 1 and closes.
 * A step of 1 is the setting switched off, and the others are clusters of that many nodes. The figures are medians of
 * rounds that each measure all steps.
 */

import { fork } from 'node:child_process';
import { once } from 'node:events';
import type { MonoMs } from '../../../base/brands.ts';
import { systemClock } from '../../../base/system/system-clock.ts';
import { NO_VIEW, type ToProxy } from '../../../proxy/routing/view.ts';
import { createConnection } from '../../support/mysql-client.ts';
import { startTestMysqld } from '../../support/mysqld.ts';
import { machine } from '../machine.ts';
import { median } from '../matrix.ts';

const STEPS = [1, 3, 5];
const ROUNDS = 21;
/** Short runs in turn let other load on the machine affect all steps alike. */
const RUN_MS = 150;
const LEASE_MS = 3_600_000;

await using server = await startTestMysqld({ name: 'connects' });
await server.query(`SET GLOBAL rpl_semi_sync_source_enabled=OFF, super_read_only=0, read_only=0, offline_mode=0;
  CREATE USER app IDENTIFIED BY 'app'`);
const worker = fork(new URL('../../unit/proxy/worker-process.ts', import.meta.url));
const [{ rw: port }] = (await once(worker, 'message')) as [{ rw: number }];
let seq = 0;

async function setStep(idStep: number): Promise<void> {
  seq += 1;
  const lease = { readUntil: (systemClock.now() + LEASE_MS) as MonoMs, readUntilWall: Date.now() + LEASE_MS };
  const master = { node: 1, host: '127.0.0.1', port: server.port };
  const view = { ...NO_VIEW, ...lease, seq, epoch: 1, elected: 1, master, idStep };
  await new Promise((resolve) => worker.send({ kind: 'view', view } satisfies ToProxy, resolve));
}

async function connectsPerSecond(clients: number, tls: boolean): Promise<number> {
  const ssl = tls ? { ssl: { rejectUnauthorized: false } } : {};
  const began = performance.now();
  let connects = 0;
  const client = async (): Promise<void> => {
    while (performance.now() - began < RUN_MS) {
      const connection = await createConnection({ host: '127.0.0.1', port, user: 'app', password: 'app', ...ssl });
      await connection.query('SELECT 1');
      await connection.end();
      connects += 1;
    }
  };
  await Promise.all(Array.from({ length: clients }, client));
  return (1000 * connects) / (performance.now() - began);
}

try {
  console.log(machine());
  for (const tls of [false, true]) {
    for (const clients of [1, 8]) {
      const rates = STEPS.map((): number[] => []);
      for (let round = 0; round < ROUNDS; round += 1) {
        for (const [i, step] of STEPS.entries()) {
          await setStep(step);
          rates[i]!.push(await connectsPerSecond(clients, tls));
        }
      }
      const medians = rates.map((each) => median(each));
      const cells = medians.map(
        (rate, i) => `step ${STEPS[i]}: ${rate.toFixed(0)} (${(rate / medians[0]!).toFixed(2)})`,
      );
      console.log(`connects/s, ${clients} clients, ${tls ? 'TLS' : 'no TLS'}: ${cells.join(', ')}`);
    }
  }
} finally {
  worker.disconnect();
}
