// Runs SQL on the engine or on a shard.

import { type Connection, createConnection } from 'mysql2/promise';

export type Login = Readonly<{ port: number; user: string; password: string; database?: string }>;
export type Row = Readonly<Record<string, unknown>>;

export async function connect(login: Login): Promise<Connection> {
  const connection = await createConnection({ host: '127.0.0.1', allowPublicKeyRetrieval: true, ...login });
  connection.on('error', () => {}); // The next statement reports a broken connection.
  return connection;
}

/** Runs the statements in a new session, and returns the rows of the last one. */
export async function sql(login: Login, ...statements: readonly string[]): Promise<readonly Row[]> {
  const connection = await connect(login);
  try {
    let rows: unknown = [];
    for (const statement of statements) [rows] = await connection.query(statement);
    return Array.isArray(rows) ? rows : [];
  } finally {
    connection.destroy();
  }
}
