import { DataTypes, type Model, Sequelize } from 'sequelize';

/**
 * Uses Sequelize's own read/write splitting. Writes and transactions go to the read-write port, and reads go to the
 * read-only ports. A read may miss a recent write. Where it must not, pass `useMaster: true`, or use the statement-
 * aware port without `replication`.
 */
export type Ports = Readonly<{
  host: string;
  rw: number;
  ro: readonly number[];
  user: string;
  password: string;
  database: string;
}>;

export async function withSequelize(
  ports: Ports,
): Promise<Readonly<{ written: number; read: number; inTransaction: number }>> {
  const { host, rw, ro, user, password, database } = ports;
  const sequelize = new Sequelize(database, '', '', {
    dialect: 'mysql',
    dialectOptions: { allowPublicKeyRetrieval: true },
    logging: false,
    replication: {
      write: { host, port: String(rw), username: user, password },
      read: ro.map((port) => ({ host, port: String(port), username: user, password })),
    },
    // The query is retried on another connection if its node cannot be reached.
    retry: { max: 3, match: [/ECONNREFUSED/, /ETIMEDOUT/] },
  });
  try {
    const Account = sequelize.define<Model<{ id?: number; owner: string; balance: number }>>(
      'sequelize_account',
      { owner: DataTypes.STRING, balance: DataTypes.INTEGER },
      { timestamps: false },
    );
    await sequelize.sync({ force: true });
    await Account.bulkCreate([
      { owner: 'a', balance: 100 },
      { owner: 'b', balance: 50 },
    ]);
    await sequelize.transaction(async (transaction) => {
      await Account.increment({ balance: -10 }, { where: { owner: 'a' }, transaction });
      await Account.increment({ balance: 10 }, { where: { owner: 'b' }, transaction });
    });
    const written = await Account.sum('balance', { useMaster: true });
    const inTransaction = await sequelize.transaction((transaction) => Account.count({ transaction }));
    let read = 0;
    for (let tries = 0; tries < 200 && read !== written; tries += 1)
      read = (await Account.sum('balance').catch(() => 0)) ?? 0;
    return { written, read, inTransaction };
  } finally {
    await sequelize.close();
  }
}
