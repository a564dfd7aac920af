// Opens mysql2's connections so that a login without TLS fetches the server's RSA key, as most tests need.

import * as mysql from 'mysql2/promise';

export const createConnection = (options: mysql.ConnectionOptions): Promise<mysql.Connection> =>
  mysql.createConnection({ allowPublicKeyRetrieval: true, ...options });

export const createPool = (options: mysql.PoolOptions): mysql.Pool =>
  mysql.createPool({ allowPublicKeyRetrieval: true, ...options });
