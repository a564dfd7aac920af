// Generates the tables, foreign keys and triggers of a random schema. MySQL refuses some of the statements, such as a
// foreign key on a partitioned table, and the schema then does without them.

import { atLeast, type MysqlVersion, parseMysqlVersion } from '../../../base/mysql-install.ts';
import type { Prng } from '../../../base/prng.ts';
import { testMysqlInstall } from '../mysqld.ts';
import { change, fill, type Tables } from './statements.ts';

/** Every table has the columns id, a, b and s, so that any statement fits any table. */
const KEYS = [
  'PRIMARY KEY (id)',
  'PRIMARY KEY (id)',
  'PRIMARY KEY (id)',
  'PRIMARY KEY (id), UNIQUE (a)',
  'PRIMARY KEY (id), UNIQUE (b)',
  'PRIMARY KEY (id, a), UNIQUE (id)',
  'PRIMARY KEY (id DESC), KEY (b, a)',
  'UNIQUE (id)',
  'UNIQUE (id), UNIQUE (a)',
  'UNIQUE (id, b), KEY (a)',
  'KEY (id)',
  'CHECK (id <> 0)',
];

const EXTRAS = [
  'v INT AS (a + b) VIRTUAL',
  // An ignored NULL for a column that is NOT NULL would corrupt the master's own index without IFNULL.
  'w INT AS (IFNULL(id, 0) * 10 + b) VIRTUAL, KEY (w)',
  'x INT AS (b * 2) STORED, KEY (x)',
  'y INT AS (NULLIF(id, 0) + 100) VIRTUAL, UNIQUE (y)',
  'KEY ((b + 1))',
  'KEY (s(3))',
  'FULLTEXT (s)',
  // No replica can find a row of a table whose first index is spatial (mysql/REPLICATION-FAULTS.md).
  'g POINT AS (POINT(LENGTH(s), IFNULL(b, 0))) STORED NOT NULL SRID 0, KEY (b), SPATIAL KEY (g)',
  'j JSON AS (JSON_ARRAY(LENGTH(s), IFNULL(b, 0))) STORED, KEY ((CAST(j AS UNSIGNED ARRAY)))',
  'ts TIMESTAMP(6) NULL DEFAULT CURRENT_TIMESTAMP(6) ON UPDATE CURRENT_TIMESTAMP(6)',
  'n INT NOT NULL AUTO_INCREMENT, KEY (n)',
];

const VIRTUAL_INDEX = /VIRTUAL, (KEY|UNIQUE)|KEY \(\(/;

/** An older applier confuses rows of a table that has a functional index and no primary key (mysql/REPLICATION-FAULTS.md). */
const confusesRows = (version: string): boolean => !atLeast(parseMysqlVersion(version) as MysqlVersion, [9, 7, 0]);
const FUNCTIONAL_INDEX = /KEY \(\(/;

const RULES = ['CASCADE', 'CASCADE', 'CASCADE', 'RESTRICT'];

function table(random: Prng, name: string, isKeyed: boolean, updatesCascade: boolean, applier: string): string {
  const id = random.pick(['INT', 'INT', 'INT', 'INT NOT NULL']);
  const text = random.pick(['VARCHAR(40)', 'TEXT', 'VARCHAR(40) CHARSET latin1']);
  const keys = random.pick(KEYS.filter((each) => !isKeyed || each.startsWith('PRIMARY')));
  if (random.chance(1, 8)) {
    return `CREATE TABLE ${name} (id ${id}, a INT, b INT, s ${text}, ${keys.replace(/, UNIQUE \([ab]\)/, '')})
      PARTITION BY ${random.pick(['HASH', 'KEY'])} (id) PARTITIONS 3`;
  }
  const isAvoided = (extra: string): boolean =>
    (updatesCascade && VIRTUAL_INDEX.test(extra)) ||
    (confusesRows(applier) && !isKeyed && FUNCTIONAL_INDEX.test(extra));
  const extras = EXTRAS.filter((each) => random.chance(1, 10) && !isAvoided(each));
  return `CREATE TABLE ${name} (${[`id ${id}, a INT, b INT, s ${text}`, ...extras, keys].join(', ')})`;
}

/** Most keys point to the table before, which gives chains. The others give rings and self-references. */
function foreignKey(random: Prng, tables: readonly string[], updatesCascade: boolean): string {
  const child = random.below(tables.length);
  const parent = child > 0 && random.chance(2, 3) ? tables[child - 1] : random.pick(tables);
  const column = random.pick(['a', 'a', 'b', 'id']);
  // Only b is set to NULL. It has one foreign key at most, and none refers to it (mysql/REPLICATION-FAULTS.md).
  const [name, rules] = column === 'b' ? [`${tables[child]}_b`, [...RULES, 'SET NULL', 'SET NULL']] : ['', RULES];
  const actions = `ON DELETE ${random.pick(rules)} ON UPDATE ${updatesCascade ? random.pick(rules) : 'RESTRICT'}`;
  const references = `REFERENCES ${parent} (${random.pick(['id', 'id', 'id', 'id', 'a'])})`;
  return `ALTER TABLE ${tables[child]} ADD CONSTRAINT ${name} FOREIGN KEY (${column}) ${references} ${actions}`;
}

function trigger(random: Prng, tables: readonly string[], name: string): string {
  const on = random.pick(tables);
  const event = random.pick(['INSERT', 'UPDATE', 'DELETE']);
  const row = event === 'DELETE' ? 'OLD' : 'NEW';
  const others = tables.filter((each) => each !== on);
  const body = Array.from({ length: 1 + random.below(2) }, () => change(random, others, [`${row}.id`, `${row}.a`]));
  // One that changes the parent of the row that is about to be updated makes MySQL log a wrong row (mysql/REPLICATION-FAULTS.md).
  const time = event === 'UPDATE' ? 'AFTER' : random.pick(['BEFORE', 'AFTER']);
  const handler = random.chance(1, 4) ? 'DECLARE CONTINUE HANDLER FOR 1062, 1451, 1452 BEGIN END; ' : '';
  return `CREATE TRIGGER ${name} ${time} ${event} ON ${on} FOR EACH ROW
    BEGIN ${handler}${body.join('; ')}; END`;
}

/** `applier` is the oldest MySQL version that has to apply the changes. */
export function randomSchema(
  random: Prng,
  applier: string = testMysqlInstall().version,
): Tables & Readonly<{ setup: readonly string[] }> {
  const tables = Array.from({ length: 2 + random.below(4) }, (_, i) => `t${i}`);
  const some = (counts: readonly number[], make: (i: number) => string): string[] =>
    Array.from({ length: random.pick(counts) }, (_, i) => make(i));
  const isKeyed = random.chance(1, 3);
  // InnoDB can crash the master if updates cascade in a schema with an index on a virtual column (docs/LIMITS.md).
  const updatesCascade = random.chance(1, 2);
  const setup = [
    ...tables.map((name) => table(random, name, isKeyed, updatesCascade, applier)),
    ...tables.map((name) => fill(random, name, true)),
    ...some([0, 2, 4, 6, 9], () => foreignKey(random, tables, updatesCascade)),
    ...some([0, 0, 1, 3, 5], (i) => trigger(random, tables, `trigger${i}`)),
  ];
  return { tables, isKeyed, setup };
}

/** Tells whether deletes can cascade from a table through others back to it. */
export function hasRing(setup: readonly string[]): boolean {
  let keys = setup
    .flatMap((sql) => [...sql.matchAll(/^ALTER TABLE (\w+) .* REFERENCES (\w+) .* ON DELETE CASCADE/g)])
    .filter(([, child, parent]) => child !== parent);
  // A key whose parent is no child is not part of a ring.
  for (let left = keys.length; left > 0; left -= 1) {
    keys = keys.filter(([, , parent]) => keys.some(([, child]) => child === parent));
  }
  return keys.length > 0;
}
