/** Serves the requests of application.ts with the pools of mysql2. */
import { createInterface } from 'node:readline';
import { setTimeout as pause } from 'node:timers/promises';
import { createPool, type Pool, type PoolConnection } from 'mysql2/promise';

const { DB_PASSWORD: password = '', DB_NAME: database = '', INSERT = '', UPDATE = '', SELECT = '' } = process.env;
const pools = new Map<string, Pool>();

function poolFor(port: string, user: string): Pool {
  const ssl = user === 'tls' && { ssl: { rejectUnauthorized: false } };
  const pool =
    pools.get(port + user) ??
    createPool({
      host: '127.0.0.1',
      port: Number(port),
      user,
      password,
      database,
      connectionLimit: 2,
      allowPublicKeyRetrieval: true,
      ...ssl,
    });
  pools.set(port + user, pool);
  return pool;
}

async function serve([id = '', action, port = '', user = '']: readonly string[]): Promise<void> {
  let stage = 'connect';
  let connection: PoolConnection | undefined;
  try {
    connection = await poolFor(port, user).getConnection();
    stage = 'first';
    if (action === 'read') {
      const [rows] = await connection.execute(SELECT, [id]);
      console.log(id, 'ok', (rows as unknown[]).length);
      return;
    }
    await connection.beginTransaction();
    stage = 'later';
    await connection.execute(INSERT, [id]);
    await pause(50);
    await connection.execute(UPDATE, [id]);
    stage = 'commit';
    await connection.commit();
    console.log(id, 'ok');
  } catch (error) {
    console.log(id, stage, String(error));
    connection?.destroy();
  } finally {
    connection?.release();
  }
}

for await (const line of createInterface({ input: process.stdin })) void serve(line.split(' '));
process.exit(0);
