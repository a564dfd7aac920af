// A program that writes through the read-write port of each given host, and records when each write was acknowledged.
//
//   node timed-writer.ts RECORD_FILE PASSWORD_FILE HOST...
//
// Each line of the record is `TIME HOST MASTER`, where MASTER is the host whose mysqld ran the write.

import { appendFileSync, readFileSync } from 'node:fs';
import { setTimeout as pause } from 'node:timers/promises';
import type { RowDataPacket } from 'mysql2/promise';
import { createConnection } from '../mysql-client.ts';

const PAUSE_MS = 100;
const TIMEOUT_MS = 2000;
const [record = '', passwordFile = '', ...hosts] = process.argv.slice(2);
const password = readFileSync(passwordFile, 'utf8').trim();

async function writeUntilError(host: string): Promise<never> {
  const connection = await createConnection({ host, port: 54321, user: 'root', password, connectTimeout: TIMEOUT_MS });
  connection.on('error', () => {}); // The next statement fails too.
  const run = (sql: string) => connection.query<RowDataPacket[]>({ sql, timeout: TIMEOUT_MS });
  try {
    const [[server]] = await run('SELECT @@hostname AS name');
    await run('CREATE DATABASE IF NOT EXISTS timed');
    await run('CREATE TABLE IF NOT EXISTS timed.writes (id SERIAL PRIMARY KEY)');
    for (;;) {
      await run('INSERT INTO timed.writes VALUES ()');
      appendFileSync(record, `${Date.now()} ${host} ${server?.['name']}\n`);
      await pause(PAUSE_MS);
    }
  } finally {
    connection.destroy();
  }
}

console.log('writing');
await Promise.all(
  hosts.map(async (host) => {
    for (;;) await writeUntilError(host).catch(() => pause(PAUSE_MS));
  }),
);
