// The example's database: its tables, its rows, and the file that spreads them over the shards.

export const DATABASE = 'shop';
export const ACCOUNTS = 200;
export const FIRST_BALANCE = 1000;
const ORDERS = 600;
const COUNTRIES = ['Brazil', 'China', 'France', 'Kenya', 'Norway'];

export const SHARDED = { accounts: 'id', orders: 'account_id', entries: 'account_id' } as const;

export const TABLES: readonly string[] = [
  'CREATE TABLE countries (id INT PRIMARY KEY, name VARCHAR(40) NOT NULL)',
  'CREATE TABLE accounts (id INT PRIMARY KEY, country_id INT NOT NULL, balance INT NOT NULL)',
  `CREATE TABLE orders (id INT PRIMARY KEY, account_id INT NOT NULL, seller_id INT NOT NULL, amount INT NOT NULL,
     KEY (account_id))`,
  // A transfer adds one entry for each of its two accounts.
  'CREATE TABLE entries (transfer INT, account_id INT, amount INT NOT NULL, PRIMARY KEY (transfer, account_id))',
];

const rows = (count: number, row: (id: number) => readonly (string | number)[]): string =>
  Array.from({ length: count }, (_, i) => `(${[i + 1, ...row(i + 1)].join(', ')})`).join(', ');

export const ROWS: readonly string[] = [
  `INSERT INTO countries (id, name) VALUES ${rows(COUNTRIES.length, (id) => [`'${COUNTRIES[id - 1]}'`])}`,
  `INSERT INTO accounts (id, country_id, balance)
     VALUES ${rows(ACCOUNTS, (id) => [(id % COUNTRIES.length) + 1, FIRST_BALANCE])}`,
  `INSERT INTO orders (id, account_id, seller_id, amount)
     VALUES ${rows(ORDERS, (id) => [((id * 7) % ACCOUNTS) + 1, ((id * id) % 37) + 1, (id * 131) % 997])}`,
];

export type Placement = Readonly<{ name: string; dir: string; modulus: number; remainder: number }>;

export function shardsToml(shards: readonly Placement[]): string {
  const tables = Object.entries(SHARDED).map(([table, key]) => `${table} = "${key}"`);
  const placements = shards.flatMap(({ name, dir, modulus, remainder }) => [
    '',
    '[[shards]]',
    `name = "${name}"`,
    `dir = ${JSON.stringify(dir)}`,
    `modulus = ${modulus}`,
    `remainder = ${remainder}`,
  ]);
  return [
    `database = "${DATABASE}"`,
    `user = "${DATABASE}"`,
    'password_file = "shop.password"',
    'reads = "replicas"',
    'copied = ["countries"]',
    'transaction_timeout_ms = 10000',
    '',
    '[tables]',
    ...tables,
    ...placements,
    '',
  ].join('\n');
}
