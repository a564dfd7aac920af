// Opens every mysql2 connection that PhxSQL makes.

import { type Connection, type ConnectionOptions, createConnection } from 'mysql2/promise';

/** A connection that breaks while it is idle does not end the process. Its next statement reports the error. */
export async function connectToMysql(options: ConnectionOptions): Promise<Connection> {
  const connection = await createConnection({
    // Nothing is ever prepared. By default each connection attempt allocates half a MiB for 16,000 statements.
    maxPreparedStatements: 1,
    // By default mysql2 captures a stack trace for each statement, in case it fails.
    trace: false,
    ...options,
  });
  connection.on('error', () => {});
  return connection;
}
