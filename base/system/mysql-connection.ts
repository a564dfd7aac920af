// Opens every mysql2 connection that PhxSQL makes.

import { type Connection, type ConnectionOptions, createConnection } from 'mysql2/promise';

const ER_ACCESS_DENIED_ERROR = 1045;
const ER_SECURE_TRANSPORT_REQUIRED = 3159;

export type Login = ConnectionOptions &
  Readonly<{
    /** These are tried if the password is refused, which happens while the cluster's secret is being replaced. */
    others?: readonly string[];
    /** Without this, a login without `ssl` is repeated with TLS if the server requires it, and accepts any certificate. */
    neverTls?: true;
  }>;

/** A connection that breaks while it is idle does not end the process. Its next statement reports the error. */
export async function connectToMysql(login: Login): Promise<Connection> {
  const { others = [], neverTls, ...options } = login;
  const connection = await createConnection({
    // Nothing is ever prepared. By default each connection attempt allocates half a MiB for 16,000 statements.
    maxPreparedStatements: 1,
    // By default mysql2 captures a stack trace for each statement, in case it fails.
    trace: false,
    // Without TLS, this is the only way to a first login with caching_sha2_password.
    allowPublicKeyRetrieval: true,
    ...options,
  }).catch((error: unknown) => {
    const { errno } = error as { errno?: number };
    if (errno === ER_SECURE_TRANSPORT_REQUIRED && options.ssl === undefined && !neverTls)
      return connectToMysql({ ...login, ssl: { rejectUnauthorized: false } });
    const [password, ...rest] = others;
    if (password === undefined || errno !== ER_ACCESS_DENIED_ERROR) throw error;
    return connectToMysql({ ...login, password, others: rest });
  });
  connection.on('error', () => {});
  return connection;
}
