/** Answers the queries of driver.ts with the library that the first argument names, on one connection. */
import { createInterface } from 'node:readline';

type Query = (sql: string) => Promise<unknown>;

const { DB_USER: user = '', DB_PASSWORD: password = '', DB_NAME: database = '' } = process.env;
const host = '127.0.0.1';

async function connect(port: number): Promise<Query> {
  if (process.argv[2] === 'mariadb') {
    const { createConnection } = await import('mariadb');
    const connection = await createConnection({ host, port, user, password, database, allowPublicKeyRetrieval: true });
    return (sql) => connection.query(sql);
  }
  if (process.argv[2] === 'sequelize') {
    const { Sequelize } = await import('sequelize');
    // The pool would close its idle connection during the test.
    const pool = { min: 1, max: 1 };
    const sequelize = new Sequelize(database, user, password, {
      dialect: 'mysql',
      dialectOptions: { allowPublicKeyRetrieval: true },
      host,
      port,
      logging: false,
      pool,
    });
    return async (sql) => (await sequelize.query(sql))[0];
  }
  const { DataSource } = await import('typeorm');
  const source = await new DataSource({
    type: 'mysql',
    extra: { allowPublicKeyRetrieval: true },
    host,
    port,
    username: user,
    password,
    database,
  }).initialize();
  return (sql) => source.query(sql);
}

let query: Query | undefined;
for await (const line of createInterface({ input: process.stdin })) {
  const [port, , sql = ''] = line.split('\t');
  query ??= await connect(Number(port));
  const result = await query(sql);
  console.log(['rows', ...(Array.isArray(result) ? result.map((row) => Object.values(row)[0]) : [])].join('\t'));
}
