// The application in the test. It runs in a pod, inserts rows through the Service, and prints each acknowledged one.

import { readFileSync } from 'node:fs';
import { setTimeout as pause } from 'node:timers/promises';
import { createConnection } from '../support/mysql-client.ts';

const PAUSE_MS = 25;
/** A dead machine answers nothing, so the writer gives up and tries again, as a connection pool would. */
const SILENT_MS_MAX = 5000;

async function write(): Promise<never> {
  const { HOST: host = '', PASSWORD: password = '' } = process.env;
  const ssl = { ca: readFileSync('/tls/ca.crt'), verifyIdentity: true };
  const options = { host, user: 'app', password, database: 'my_shop', ssl, connectTimeout: SILENT_MS_MAX };
  // An id is never sent twice, so a row whose outcome is unknown does no harm.
  for (let id = Date.now() * 1000; ; await pause(PAUSE_MS)) {
    const connection = await createConnection(options).catch(report);
    if (connection === undefined) continue;
    connection.on('error', () => {});
    try {
      for (; ; await pause(PAUSE_MS)) {
        id += 1;
        await connection.query({ sql: `INSERT INTO ledger VALUES (${id})`, timeout: SILENT_MS_MAX });
        console.log(`${Date.now()} ${id}`);
      }
    } catch (error) {
      report(error);
      connection.destroy();
    }
  }
}

function report(error: unknown): undefined {
  console.log(`${Date.now()} error ${String(error).replaceAll('\n', ' ')}`);
  return undefined;
}

process.stdout.on('error', () => process.exit(0));
void write();
