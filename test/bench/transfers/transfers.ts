// The clients of main.ts with mysql2.

import { randomInt } from 'node:crypto';
import { setTimeout as pause } from 'node:timers/promises';
import type { Connection } from 'mysql2/promise';
import { createConnection } from '../../support/mysql-client.ts';

const { DB_PASSWORD: password = '', PAUSE_MS } = process.env;
const AFTER_ERROR_MS = 200;

async function transfer(connection: Connection, name: string, source: number, target: number): Promise<void> {
  await connection.beginTransaction();
  await connection.execute('UPDATE accounts SET balance = balance - 1 WHERE id = ?', [source]);
  await pause(Number(PAUSE_MS));
  await connection.execute('UPDATE accounts SET balance = balance + 1 WHERE id = ?', [target]);
  await connection.execute('INSERT INTO transfers (name, source, target) VALUES (?, ?, ?)', [name, source, target]);
  await connection.commit();
}

async function run([client, host = '', port]: readonly string[]): Promise<void> {
  let connection: Connection | null = null;
  for (let number = 1; ; number += 1) {
    const [name, began, source, target] = [`${client}-${number}`, Date.now(), randomInt(500), randomInt(500, 1000)];
    let [retries, outcome] = [0, ''];
    while (outcome === '') {
      try {
        connection ??= (
          await createConnection({ host, port: Number(port), user: 'app', password, database: 'bank' })
        ).on('error', () => {});
        await transfer(connection, name, source, target);
        outcome = 'ok';
      } catch (error) {
        if ((error as { errno?: number }).errno === 1213) {
          retries += 1;
          continue;
        }
        outcome = String(error);
        connection?.destroy();
        connection = null;
        await pause(AFTER_ERROR_MS);
      }
    }
    console.log(name, began, Date.now(), retries, outcome);
  }
}

await Promise.all(process.argv.slice(2).map((argument) => run(argument.split(/[@:]/))));
