// Defines the reference database, which has the shape of a company's database with one schema for each tenant.

/** A size is a number of tenants. The small one is for CI. */
export const SIZES = { empty: 0, small: 2, usual: 20, large: 200 } as const;
export type Size = keyof typeof SIZES;

export const PER_TENANT = { tables: 50, accounts: 10, events: 2, connections: 25, bigRows: 25_000 } as const;
export const ACCOUNT_PASSWORD = 'tenant';

export const countOf = (size: Size, what: keyof typeof PER_TENANT): number => SIZES[size] * PER_TENANT[what];
export const range = (length: number): number[] => Array.from({ length }, (_, i) => i);

/** Returns the name of an account, and the schema that it may use. */
export const accountOf = (n: number): Readonly<{ user: string; database: string }> => ({
  user: `app${n}`,
  database: `tenant${Math.floor(n / PER_TENANT.accounts)}`,
});

export const BIG_TABLE_SQL: readonly string[] = [
  'CREATE DATABASE big',
  'CREATE TABLE big.t (id INT PRIMARY KEY, k INT, n INT, pad VARCHAR(200), KEY (k))',
];

/** Every tenth table has a foreign key, and the last one has partitions. */
function tableSql(n: number): string {
  const foreignKey = n % 10 === 1 ? `, FOREIGN KEY (parent) REFERENCES t${n - 1} (id) ON DELETE CASCADE` : '';
  const partitions = n === PER_TENANT.tables - 1 ? 'PARTITION BY HASH (id) PARTITIONS 4' : '';
  return `CREATE TABLE t${n} (id INT PRIMARY KEY, parent INT, name VARCHAR(80), mail VARCHAR(120),
    amount DECIMAL(12, 2), state TINYINT, note TEXT, changed DATETIME ${foreignKey}) ${partitions}`;
}

/** Returns the statements that add one tenant, with its accounts and its rows of the big table. */
export function tenantSql(tenant: number): readonly string[] {
  const { tables, accounts, events, bigRows } = PER_TENANT;
  const users = range(accounts).map((n) => accountOf(tenant * accounts + n).user);
  return [
    `CREATE DATABASE tenant${tenant}`,
    `USE tenant${tenant}`,
    ...range(tables).map(tableSql),
    ...range(tables).map((n) => `INSERT INTO t${n} (id, parent, name, amount) VALUES (1, 1, 'a', 0), (2, 1, 'b', 0)`),
    ...range(5).map((n) => `CREATE VIEW v${n} AS SELECT id, name, amount FROM t${n} WHERE state IS NULL`),
    ...range(5).map((n) => `CREATE TRIGGER g${n} BEFORE UPDATE ON t${n} FOR EACH ROW SET NEW.changed = NOW()`),
    ...range(2).map((n) => `CREATE PROCEDURE p${n} (who INT) UPDATE t0 SET state = ${n} WHERE id = who`),
    ...range(2).map((n) => `CREATE FUNCTION f${n} (x INT) RETURNS INT DETERMINISTIC RETURN x + ${n}`),
    ...range(events).map(
      (n) =>
        `CREATE EVENT e${n} ON SCHEDULE EVERY 1 DAY STARTS NOW() + INTERVAL 12 HOUR DO DELETE FROM t${n} WHERE state = 9`,
    ),
    `CREATE USER ${users.map((user) => `${user} IDENTIFIED BY '${ACCOUNT_PASSWORD}'`).join(', ')}`,
    `GRANT SELECT, INSERT, UPDATE, DELETE, EXECUTE ON tenant${tenant}.* TO ${users.join(', ')}`,
    `SET cte_max_recursion_depth = ${bigRows}`,
    `INSERT INTO big.t WITH RECURSIVE s (i) AS (
       SELECT ${tenant * bigRows + 1} UNION ALL SELECT i + 1 FROM s WHERE i < ${(tenant + 1) * bigRows})
     SELECT i, i DIV 10, 0, REPEAT(SHA2(i, 256), 2) FROM s`,
  ];
}
