// Makes a scenario of many short sessions, whose settings, engines, functions and options come from the server's lists.

import { Prng } from '../../../../base/prng.ts';
import type { Scenario } from '../scenario.ts';
import { WORDS } from '../statements.ts';
import { KNOWN_DIFFERENCES } from './known-differences.ts';
import type { ServerLists } from './server-lists.ts';

const SESSIONS = 150;
const TABLES = ['t0', 't1', 't2'];
const IDS = 12;
const COLUMNS = ['a', 'b', 's', 'd', 'ts', 'x'];
const BASE = `id INT NOT NULL, a INT, b INT, s VARCHAR(40), d DATETIME(2), ts TIMESTAMP NOT NULL, x DECIMAL(8, 3)`;
const RESULT_TYPES = ['VARBINARY(200)', 'VARCHAR(100)', 'DOUBLE', 'DECIMAL(30, 12)', 'BIGINT'];
const TYPES = [
  'INT',
  'BIGINT',
  'VARCHAR(60)',
  'CHAR(30) CHARSET latin1',
  'DATETIME',
  'TIMESTAMP',
  'TIMESTAMP NULL',
  'DOUBLE',
];
const CHARSETS = ['latin1', 'utf8mb4', 'utf8mb4 COLLATE utf8mb4_bin'];

class Generator {
  readonly #random: Prng;
  readonly #lists: ServerLists;

  constructor(random: Prng, lists: ServerLists) {
    this.#random = random;
    this.#lists = lists;
  }

  #expression(depth = 1): string {
    const random = this.#random;
    const argument = (): string =>
      depth > 0 && random.chance(1, 4)
        ? this.#expression(depth - 1)
        : random.pick([...COLUMNS, ...COLUMNS, '3', "'é'"]);
    // The operators and casts are at the start of the list, and are what people mostly use.
    const calls = random.chance(1, 3) ? this.#lists.functions.slice(0, 32) : this.#lists.functions;
    return random.pick(calls).replaceAll('?', argument);
  }

  #kept(): string {
    return `(/*(*/ ${this.#expression()} /*)*/)`;
  }

  #engine(): string {
    return this.#random.chance(1, 2) ? '' : ` ENGINE = ${this.#random.pick(this.#lists.engines)}`;
  }

  table(name: string): string {
    const partitions = this.#random.chance(1, 4) ? ' PARTITION BY HASH (id) PARTITIONS 2' : '';
    return `CREATE TABLE ${name} (${BASE}, PRIMARY KEY (id))${partitions || this.#engine()}`;
  }

  /** Returns one clause of each kind. The few names make later clauses meet what earlier ones have added. */
  clauses(): string[] {
    const pick = <T>(items: readonly T[]): T => this.#random.pick(items);
    const [column, other, index, check] = [
      pick(['c0', 'c1', 'c2']),
      pick(['c0', 'c1']),
      pick(['x0', 'x1']),
      pick(['k0', 'k1']),
    ];
    const [table, partition, base] = [pick(TABLES), pick(['p0', 'p1']), pick(COLUMNS)];
    const place = pick(['', '', ' FIRST', ' AFTER a']);
    const generated = (kind: string): string => `ADD COLUMN ${column} ${pick(RESULT_TYPES)} AS ${this.#kept()} ${kind}`;
    const range = (name: string, limit: unknown): string => `PARTITION ${name} VALUES LESS THAN (${limit})`;
    return [
      `ADD COLUMN ${column} ${pick(TYPES)}${place}`,
      `ADD COLUMN (${column} ${pick(TYPES)} DEFAULT ${pick(['NULL', "'2001'", 'NOW()'])})`,
      `ADD COLUMN ${column} ${pick(RESULT_TYPES)} DEFAULT ${this.#kept()}`,
      `ADD COLUMN ${column} INT AUTO_INCREMENT UNIQUE`,
      ...['STORED', 'STORED', 'STORED', `VIRTUAL, ADD KEY ${index} (${column})`].map(generated),
      `ADD INDEX ${index} (${this.#kept()})`,
      `ADD KEY ${index} (${this.#kept()}${pick(['', ' DESC'])}, id)`,
      `ADD KEY ${index} (${pick([base, column])})`,
      `ADD FULLTEXT words (s), FORCE`,
      'ADD g POINT AS (POINT(id, id)) STORED NOT NULL SRID 0, ADD SPATIAL KEY (g)',
      `DROP PRIMARY KEY, ADD PRIMARY KEY (id${pick(['', ' DESC', ', ts'])})`,
      `ADD UNIQUE ${index} (${base}, id)`,
      `ADD FOREIGN KEY f (b) REFERENCES ${table} (id) ON DELETE CASCADE`,
      `DROP FOREIGN KEY ${table}_ibfk_1`,
      `ADD CHECK (${this.#kept()} IS NOT NULL OR id > 6)`,
      `ADD CONSTRAINT ${check} CHECK (${this.#kept()} <> 7) ${pick(['', 'NOT ENFORCED'])}`,
      ...['CHECK', 'CONSTRAINT'].flatMap((word) => [
        `DROP ${word} ${check}`,
        `ALTER ${word} ${check} ${pick(['', 'NOT'])} ENFORCED`,
      ]),
      `ALTER COLUMN ${column} ${pick(['SET DEFAULT 5', `SET DEFAULT ${this.#kept()}`, 'DROP DEFAULT', 'SET INVISIBLE', 'SET VISIBLE'])}`,
      `ALTER INDEX ${index} ${pick(['VISIBLE', 'INVISIBLE'])}`,
      `CHANGE ${column} ${other} ${pick(TYPES)}${place}`,
      `MODIFY ${column} ${pick(TYPES)}${place}`,
      `MODIFY ${pick(['a BIGINT', 's VARCHAR(50)', 'd DATETIME', 'd DATETIME(3)', 'x DECIMAL(9, 1)', 'ts TIMESTAMP(1) NOT NULL'])}`,
      `CHARACTER SET ${pick(CHARSETS)}`,
      `CONVERT TO CHARACTER SET ${pick(CHARSETS)}`,
      ...['DISABLE KEYS', 'ENABLE KEYS', 'DISCARD TABLESPACE', 'IMPORT TABLESPACE', 'FORCE', 'ORDER BY a'],
      ...[`DROP COLUMN ${column}`, `DROP COLUMN ${other}`, `DROP INDEX ${index}`, `DROP KEY ${index}`],
      `RENAME COLUMN ${column} TO ${other}`,
      ...['INDEX', 'KEY'].map((word) => `RENAME ${word} ${index} TO x2`),
      `RENAME TO ${table}_renamed`,
      ...['WITH', 'WITHOUT'].map((word) => `ADD COLUMN ${column} INT AS (a + 1), ${word} VALIDATION`),
      `ALGORITHM = ${pick(['INSTANT', 'INPLACE', 'COPY'])}, LOCK = ${pick(['DEFAULT', 'DEFAULT', 'SHARED'])}, ADD ${column} INT`,
      ...[pick(this.#lists.tableOptions), pick(this.#lists.tableOptions), `ENGINE = ${pick(this.#lists.engines)}`],
      `PARTITION BY RANGE (id) (${range('p0', 5)}, ${range('p1', 50)})`,
      `ADD PARTITION (${range('p2', 60)})`,
      `REORGANIZE PARTITION p1 INTO (${range('p1', 9)}, ${range('p3', 50)})`,
      `EXCHANGE PARTITION ${partition} WITH TABLE ${table}`,
      ...['DROP', 'TRUNCATE', 'ANALYZE', 'CHECK', 'OPTIMIZE', 'REBUILD', 'REPAIR'].map(
        (word) => `${word} PARTITION ${partition}`,
      ),
      ...['DISCARD', 'IMPORT'].map((word) => `${word} PARTITION ${partition} TABLESPACE`),
      ...['COALESCE PARTITION 1', 'REMOVE PARTITIONING'],
    ];
  }

  ddl(name: string): string[] {
    const random = this.#random;
    const [table, other] = [random.pick(TABLES), random.pick(TABLES)];
    if (random.chance(4, 5)) return [`ALTER TABLE ${table} ${random.pick(this.clauses())}`];
    return random.pick([
      [`DROP TABLE IF EXISTS ${table}`, this.table(table), ...this.fill(table)],
      [this.table(name), ...this.fill(name)],
      [
        `CREATE TABLE ${name} (PRIMARY KEY (id))${this.#engine()} SELECT *, ${this.#expression()} AS made FROM ${table}`,
      ],
      [`CREATE TABLE ${name} LIKE ${table}`, ...this.fill(name)],
      [`CREATE INDEX x1 ON ${table} (${this.#kept()})`],
      [`DROP INDEX x1 ON ${table}`],
      [`OPTIMIZE TABLE ${table}`],
      [`RENAME TABLE ${table} TO ${name}, ${other} TO ${table}, ${name} TO ${other}`],
    ]);
  }

  #row(id: number): string {
    const random = this.#random;
    const time = (): string =>
      `'202${random.below(5)}-0${1 + random.below(2)}-0${1 + random.below(7)} 0${random.below(9)}:10:20.555'`;
    const text = `'${random.pick(WORDS)} ${random.pick(['é', '12 ', 'Z'])}'`;
    return `(${id}, ${random.below(40) - 9}, ${random.pick([id, 'NULL'])}, ${text}, ${time()}, ${time()}, ${random.below(9000) / 7})`;
  }

  #insert(verb: string, table: string, ids: readonly number[]): string {
    return `${verb} INTO ${table} (id, ${COLUMNS.join(', ')}) VALUES ${ids.map((id) => this.#row(id)).join(', ')}`;
  }

  /** The first statement makes sure that the table exists, whatever became of it. */
  fill(table: string): string[] {
    const ids = Array.from({ length: IDS / 2 }, (_, i) => 2 * i + 1);
    return [
      `CREATE TABLE IF NOT EXISTS ${table} (${BASE}, PRIMARY KEY (id))`,
      this.#insert('INSERT IGNORE', table, ids),
    ];
  }

  change(): string {
    const random = this.#random;
    const [table, id] = [random.pick(TABLES), 1 + random.below(IDS)];
    return random.pick([
      this.#insert('REPLACE', table, [id]),
      this.#insert('INSERT IGNORE', table, [id, id + 1]),
      `UPDATE ${table} SET a = a + 1, x = x + 0.5 WHERE id > ${id}`,
      `UPDATE ${table} SET d = d + INTERVAL 5 HOUR, ts = ts + INTERVAL 7 HOUR WHERE id < ${id}`,
      `DELETE FROM ${table} WHERE id = ${id}`,
    ]);
  }
}

/** Returns a clause of each kind, for the test that compares them with MySQL's grammar. */
export const allClauses = (lists: ServerLists): readonly string[] => new Generator(new Prng(1), lists).clauses();

export function wideScenarioOf(seed: number, lists: ServerLists): Scenario {
  const random = new Prng(seed);
  const generator = new Generator(random, lists);
  const {
    statements = [],
    settings = [],
    apart = [],
  } = Object.groupBy(KNOWN_DIFFERENCES, ({ setting, besideStatement }) =>
    besideStatement ? 'apart' : setting === undefined || random.chance(1, 2) ? 'statements' : 'settings',
  );
  const variables = [...lists.variables.values()];
  const draw = (count: number, isInside: boolean): string[] =>
    Array.from({ length: count }, () => random.pick(random.pick(variables))).filter(
      (sql) => !settings.some(({ setting, inTransaction }) => setting?.test(sql) && (isInside || !inTransaction)),
    );
  const transaction = (): string[] => ['BEGIN', generator.change(), ...draw(6, true), generator.change(), 'COMMIT'];
  const session = (i: number): string[] => [
    ...draw(random.pick([0, 4, 12, 24]), false),
    ...(random.chance(1, 10) ? generator.fill(random.pick(TABLES)) : []),
    ...generator.ddl(`n${i}`),
    ...(random.chance(1, 2) ? [generator.change(), 'COMMIT'] : transaction()),
  ];
  const isKept = (sql: string, _: number, all: readonly string[]): boolean =>
    !statements.some(({ statement }) => statement.test(sql)) &&
    !apart.some(({ setting, statement }) => setting?.test(sql) && all.some((each) => statement.test(each)));
  return {
    setup: TABLES.flatMap((table) => [generator.table(table), ...generator.fill(table)]),
    transactions: Array.from({ length: SESSIONS }, (_, i) => session(i).filter(isKept)),
    sessions: 1,
    isWide: true,
  };
}
