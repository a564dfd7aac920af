/** Answers the requests of driver.ts with a pool of mysql2, using compression. */
import { createRequire } from 'node:module';
import { createInterface } from 'node:readline';
import { createPool, type Pool, type PoolConnection, type ResultSetHeader } from 'mysql2/promise';

const pools = new Map<string, Pool>();
let transaction: PoolConnection | null = null;

function newPool(port: string): Pool {
  const { DB_USER: user = '', DB_PASSWORD: password = '', DB_NAME: database = '' } = process.env;
  const options = { connectionLimit: 1, rowsAsArray: true, dateStrings: true, compress: true };
  return createPool({
    host: '127.0.0.1',
    port: Number(port),
    user,
    password,
    database,
    allowPublicKeyRetrieval: true,
    ...options,
  });
}

async function answer([port = '', action, sql = '', ...parameters]: readonly string[]): Promise<readonly unknown[]> {
  const pool = pools.get(port) ?? newPool(port);
  pools.set(port, pool);
  if (action === 'version') return ['rows', createRequire(import.meta.url)('mysql2/package.json').version];
  if (action === 'begin') {
    transaction = await pool.getConnection();
    await transaction.beginTransaction();
  } else if (action === 'commit' || action === 'rollback') {
    await transaction?.[action]();
    transaction?.release();
    transaction = null;
  } else {
    const session = transaction ?? pool;
    const [result] = await (action === 'query' ? session.query(sql, parameters) : session.execute(sql, parameters));
    if (!Array.isArray(result)) return ['ok', result.affectedRows, (result as ResultSetHeader).insertId];
    return ['rows', ...(result as unknown[][]).map((row) => row.map((cell) => cell ?? 'NULL').join('|'))];
  }
  return ['ok', 0, 0];
}

for await (const line of createInterface({ input: process.stdin })) {
  const reply = await answer(line.split('\t')).catch((error) => ['error', error.errno ?? 0, error.message]);
  console.log(reply.join('\t'));
}
