import { createPoolCluster, type ResultSetHeader, type RowDataPacket } from 'mysql2/promise';
import type { Ports } from './sequelize.ts';

/**
 * Uses mysql2 with one pool for the read-write port and one for each read-only port. A read on a read-only port may
 * miss a recent write. Send reads that must not to the read-write pool, or use the statement-aware port for everything.
 */
export async function withMysql2(ports: Ports): Promise<Readonly<{ written: number; read: number; balance: number }>> {
  const { host, rw, ro, user, password, database } = ports;
  // A pool that could not connect is tried again after a second, because nodes come back.
  const cluster = createPoolCluster({ restoreNodeTimeout: 1000, removeNodeErrorCount: 3 });
  const account = { host, user, password, database, allowPublicKeyRetrieval: true, connectionLimit: 4 };
  cluster.add('write', { ...account, port: rw });
  ro.forEach((port, i) => {
    cluster.add(`read${i + 1}`, { ...account, port });
  });
  const [writes, reads] = [cluster.of('write'), cluster.of('read*', 'RR')];
  try {
    await writes.query('CREATE TABLE IF NOT EXISTS mysql2_account (id INT PRIMARY KEY, balance INT)');
    await writes.query('REPLACE INTO mysql2_account VALUES (1, 100), (2, 50)');
    const connection = await writes.getConnection();
    try {
      await connection.beginTransaction();
      await connection.execute('UPDATE mysql2_account SET balance = balance - ? WHERE id = ?', [30, 1]);
      const [moved] = await connection.execute<ResultSetHeader>(
        'UPDATE mysql2_account SET balance = balance + ? WHERE id = ?',
        [30, 2],
      );
      if (moved.affectedRows !== 1) throw new Error('account 2 is gone');
      await connection.commit();
    } finally {
      connection.release();
    }
    const sum = 'SELECT SUM(balance) AS sum, MAX(balance) AS most FROM mysql2_account';
    const [[written]] = await writes.query<RowDataPacket[]>(sum);
    let read: RowDataPacket | undefined;
    for (let tries = 0; tries < 200 && read?.['most'] !== written?.['most']; tries += 1) {
      [[read]] = await reads.query<RowDataPacket[]>(sum).catch((): [RowDataPacket[]] => [[]]);
    }
    return { written: Number(written?.['sum']), read: Number(read?.['sum']), balance: Number(read?.['most']) };
  } finally {
    await cluster.end();
  }
}
