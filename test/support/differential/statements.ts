// Generates random statements and transactions for the tables of schemas.ts.

import type { Prng } from '../../../base/prng.ts';

/** There are few keys, so that statements keep meeting the same rows. */
const KEYS = 8;
export const WORDS = ['apple', 'berry', 'cherry', 'damson'];

/** With `isKeyed`, every table has a primary key and keeps it. */
export type Tables = Readonly<{ tables: readonly string[]; isKeyed: boolean }>;

const key = (random: Prng): number => 1 + random.below(KEYS);
const text = (random: Prng): string => `'${random.pick(WORDS)} ${random.pick(WORDS)}'`;

/** Inserts the missing keys. With `isFirst` every column has every key once, so that any foreign key can be added. */
export function fill(random: Prng, table: string, isFirst: boolean): string {
  const [a, b] = [random.below(KEYS), random.below(KEYS)];
  const other = (id: number, shift: number) =>
    isFirst ? 1 + ((id + shift) % KEYS) : random.pick([key(random), key(random), id, 'NULL']);
  const rows = Array.from(
    { length: KEYS },
    (_, i) => `(${i + 1}, ${other(i + 1, a)}, ${other(i + 1, b)}, ${text(random)})`,
  );
  return `INSERT IGNORE INTO ${table} (id, a, b, s) VALUES ${rows.join(', ')}`;
}

/** Returns a statement that changes rows. A trigger passes the `values` of its row. */
export function change(random: Prng, tables: readonly string[], values: readonly string[] = []): string {
  const [t, u] = [random.pick(tables), random.pick(tables)];
  const column = () => random.pick(['id', 'id', 'a', 'b']);
  const value = () => (values.length > 0 && random.chance(2, 3) ? random.pick(values) : key(random));
  const nullable = () => (random.chance(1, 5) ? 'NULL' : value());
  const row = () => `(${value()}, ${nullable()}, ${nullable()}, ${text(random)})`;
  const rows = () => `${t} (id, a, b, s) VALUES ${Array.from({ length: 1 + random.below(4) }, row).join(', ')}`;
  const where = (alias = '') => `${alias}${column()} ${random.pick(['=', '=', '=', '<', '>'])} ${value()}`;
  const ignore = () => (random.chance(1, 4) ? ' IGNORE' : '');
  const joined = () =>
    `${t} x ${random.pick(['JOIN', 'STRAIGHT_JOIN', 'LEFT JOIN'])} ${u} y ON ${random.pick(['y.a = x.id', 'y.id = x.a', 'y.id = x.id', where('y.')])}`;
  const shift = (name: string) =>
    `UPDATE${ignore()} ${t} SET ${name} = ${name} ${random.pick([`+ 1 ORDER BY ${name} DESC`, `- 1 WHERE ${name} > 1 ORDER BY ${name}`])}`;
  const makers = [
    () => `INSERT${ignore()} INTO ${rows()}`,
    () => `INSERT IGNORE INTO ${rows()}`,
    () =>
      `INSERT INTO ${rows()} ON DUPLICATE KEY UPDATE ${random.pick(['b = VALUES(b)', 'a = VALUES(a)', 'id = id + 1', 's = VALUES(s)'])}`,
    () => `REPLACE INTO ${rows()}`,
    () => `UPDATE${ignore()} ${t} SET ${column()} = ${nullable()} WHERE ${where()}`,
    () => `UPDATE ${t} SET id = ${value()} WHERE id = ${value()}`,
    () => `UPDATE ${t} SET s = ${text(random)} WHERE ${where()}`,
    () => shift(column()),
    () => `DELETE${ignore()} FROM ${t} WHERE ${where()}`,
    () => `DELETE FROM ${t} WHERE id = ${value()}`,
    () => `DELETE${ignore()} ${random.pick(['x, y', 'y, x', 'y'])} FROM ${joined()} WHERE ${where('x.')}`,
    () =>
      `UPDATE${ignore()} ${joined()} SET x.${column()} = ${value()}, y.${column()} = ${nullable()} WHERE ${where('x.')}`,
    () => `INSERT IGNORE INTO ${t} (id, a, b, s) SELECT a, id, b, s FROM ${u} WHERE ${where()} LIMIT ${KEYS}`,
    () => fill(random, t, false),
    () => fill(random, t, false),
  ];
  return random.pick(makers)();
}

function ddl(random: Prng, { tables, isKeyed }: Tables, name: string): string {
  const [t, u] = [random.pick(tables), random.pick(tables)];
  return random.pick([
    `ALTER TABLE ${t} ADD KEY extra (b, id)`,
    `ALTER TABLE ${t} DROP KEY extra`,
    // Without FORCE, a second such index makes InnoDB lose rows, each server other ones (docs/LIMITS.md).
    `ALTER TABLE ${t} ADD FULLTEXT words (s), FORCE`,
    `ALTER TABLE ${t} ADD COLUMN c INT DEFAULT 7 AFTER id`,
    `ALTER TABLE ${t} DROP COLUMN c`,
    isKeyed ? `OPTIMIZE TABLE ${t}` : `ALTER TABLE ${t} DROP PRIMARY KEY`,
    `ALTER TABLE ${t} ADD FOREIGN KEY (a) REFERENCES ${u} (id) ON DELETE CASCADE`,
    `ALTER TABLE ${t} FORCE`,
    `TRUNCATE TABLE ${t}`,
    `RENAME TABLE ${t} TO ${name}, ${u} TO ${t}, ${name} TO ${u}`,
    `CREATE TABLE ${name} AS SELECT id, a, b, s FROM ${t}`,
  ]);
}

/** Session settings that change what is logged or how it is applied. */
const SETTINGS: readonly (readonly [name: string, value: string, usual?: string])[] = [
  // For these two, DEFAULT would mean 0.
  ['foreign_key_checks', '0', '1'],
  ['foreign_key_checks', '0', '1'],
  ['unique_checks', '0', '1'],
  ['transaction_isolation', "'READ-COMMITTED'"],
  ['transaction_isolation', "'READ-COMMITTED'"],
  ['binlog_row_image', "'MINIMAL'"],
  ['binlog_rows_query_log_events', 'ON'],
  ['binlog_transaction_compression', 'ON'],
  ['sql_mode', "''"],
];

/**
 * Returns the statements of one transaction. `name` is unique. Only `isPlain` transactions can be joined into batches,
 * which need 17 of them in a row.
 */
export function transaction(random: Prng, schema: Tables, name: string, isPlain: boolean): string[] {
  const { tables, isKeyed } = schema;
  const changes = () => Array.from({ length: 1 + random.below(3) }, () => change(random, tables));
  const plain = () => (random.chance(1, 2) ? [change(random, tables)] : ['BEGIN', ...changes(), 'COMMIT']);
  if (isPlain) return plain();
  if (random.chance(1, 12)) return [ddl(random, schema, name)];
  const xa = (...end: string[]) => [`XA START '${name}'`, ...changes(), `XA END '${name}'`, ...end];
  const onePhase = () => xa(`XA COMMIT '${name}' ONE PHASE`);
  const twoPhases = () =>
    xa(`XA PREPARE '${name}'`, 'DO SLEEP(0.01)', `XA ${random.pick(['COMMIT', 'COMMIT', 'ROLLBACK'])} '${name}'`);
  const statements = random.pick([
    plain,
    plain,
    plain,
    () => ['BEGIN', ...changes(), 'SAVEPOINT p', ...changes(), 'ROLLBACK TO p', ...changes(), 'COMMIT'],
    onePhase,
    // Beside a prepared transaction, a change of a table without a primary key can block a replica (mysql/REPLICATION-FAULTS.md).
    isKeyed ? twoPhases : onePhase,
  ])();
  if (random.chance(1, 2)) return statements;
  const [setting, value, usual = 'DEFAULT'] = random.pick(SETTINGS);
  return [`SET ${setting} = ${value}`, ...statements, `SET ${setting} = ${usual}`];
}
