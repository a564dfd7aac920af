// Opens every mysql2 connection that PhxSQL makes.

import { type Connection, type ConnectionOptions, createConnection } from 'mysql2/promise';

const ER_ACCESS_DENIED_ERROR = 1045;

/** `others` are tried if the password is refused, which happens while the cluster's secret is being replaced. */
type Login = ConnectionOptions & Readonly<{ others?: readonly string[] }>;

/** A connection that breaks while it is idle does not end the process. Its next statement reports the error. */
export async function connectToMysql({ others = [], ...options }: Login): Promise<Connection> {
  const connection = await createConnection({
    // Nothing is ever prepared. By default each connection attempt allocates half a MiB for 16,000 statements.
    maxPreparedStatements: 1,
    // By default mysql2 captures a stack trace for each statement, in case it fails.
    trace: false,
    ...options,
  }).catch((error: unknown) => {
    const [password, ...rest] = others;
    if (password === undefined || (error as { errno?: number }).errno !== ER_ACCESS_DENIED_ERROR) throw error;
    return connectToMysql({ ...options, password, others: rest });
  });
  connection.on('error', () => {});
  return connection;
}
