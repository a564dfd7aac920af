import { createPool, createPoolCluster } from 'mariadb';
import type { Ports } from './sequelize.ts';

/**
 * Uses MariaDB's connector with the statement-aware port. One pool is enough, and every read sees the session's own
 * writes. Without TLS, the connector must be allowed to fetch the port's RSA key.
 */
export async function withMariadbConnector(
  ports: Omit<Ports, 'rw' | 'ro'> & Readonly<{ split: number }>,
): Promise<Readonly<{ mine: number; batch: number }>> {
  const { host, split, user, password, database } = ports;
  const pool = createPool({
    host,
    port: split,
    user,
    password,
    database,
    allowPublicKeyRetrieval: true,
    connectionLimit: 3,
  });
  try {
    const connection = await pool.getConnection();
    try {
      await connection.query(
        'CREATE TABLE IF NOT EXISTS mariadb_visit (id INT AUTO_INCREMENT PRIMARY KEY, page VARCHAR(20))',
      );
      await connection.query('DELETE FROM mariadb_visit');
      await connection.execute('INSERT INTO mariadb_visit (page) VALUES (?)', ['home']);
      const [row] = await connection.execute<{ n: bigint }[]>(
        'SELECT COUNT(*) AS n FROM mariadb_visit WHERE page = ?',
        ['home'],
      );
      await connection.batch('INSERT INTO mariadb_visit (page) VALUES (?)', [['a'], ['b'], ['c']]);
      const [all] = await connection.query<{ n: bigint }[]>('SELECT COUNT(*) AS n FROM mariadb_visit');
      return { mine: Number(row?.n), batch: Number(all?.n) };
    } finally {
      await connection.release();
    }
  } finally {
    await pool.end();
  }
}

/** Uses one pool for the read-write port and one for each read-only port. A read may miss a recent write. */
export async function withMariadbCluster(ports: Ports): Promise<Readonly<{ written: number; read: number }>> {
  const { host, rw, ro, user, password, database } = ports;
  const account = { host, user, password, database, allowPublicKeyRetrieval: true, connectionLimit: 3 };
  const cluster = createPoolCluster({ restoreNodeTimeout: 1000 });
  cluster.add('write', { ...account, port: rw });
  ro.forEach((port, i) => {
    cluster.add(`read${i + 1}`, { ...account, port });
  });
  const count = async (pools: string): Promise<number> => {
    const connection = await cluster.getConnection(pools, 'RR');
    try {
      const [row] = await connection.query<{ n: bigint }[]>('SELECT COUNT(*) AS n FROM mariadb_order');
      return Number(row?.n);
    } finally {
      await connection.release();
    }
  };
  try {
    const connection = await cluster.getConnection('write');
    await connection.query(
      'CREATE TABLE IF NOT EXISTS mariadb_order (id INT AUTO_INCREMENT PRIMARY KEY, item VARCHAR(20))',
    );
    await connection.beginTransaction();
    await connection.query('DELETE FROM mariadb_order');
    await connection.batch('INSERT INTO mariadb_order (item) VALUES (?)', [['a'], ['b'], ['c']]);
    await connection.commit();
    await connection.release();
    const written = await count('^write$');
    let read = -1;
    for (let tries = 0; tries < 200 && read !== written; tries += 1) read = await count('^read').catch(() => -1);
    return { written, read };
  } finally {
    await cluster.end();
  }
}
