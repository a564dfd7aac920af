// The schemas and histories with which partial-restore.test.ts compares the two ways to restore a table.

import type { TableName } from '../../../backup/archive/table-names.ts';
import { Prng } from '../../../base/prng.ts';
import { type Scenario, STRETCH, scenarioOf } from '../../support/differential/scenario.ts';

/** `before` and `after` run in a new schema, before and after the backup. `table` is restored from it. */
export type Case = TableName & Readonly<{ before: readonly string[]; after: readonly string[] }>;

const filled = (name: string, keys = '', options = ''): readonly string[] => [
  `CREATE TABLE ${name} (id INT PRIMARY KEY, p INT, s TEXT ${keys}) ${options}`,
  `INSERT INTO ${name} VALUES (1, 1, 'apple'), (2, 2, 'berry'), (3, 3, 'cherry')`,
];
const cascade = (parent: string): string =>
  `FOREIGN KEY (p) REFERENCES ${parent} (id) ON DELETE CASCADE ON UPDATE CASCADE`;
const child = (name: string, parent: string, options = ''): readonly string[] =>
  filled(name, `, ${cascade(parent)}`, options);
const changed = (name: string): readonly string[] => [
  `DELETE FROM ${name} WHERE id = 1`,
  `UPDATE ${name} SET id = 7, s = 'damson' WHERE id = 2`,
];
const prepared = (xid: string, ...changes: readonly string[]): readonly string[] => [
  `XA START '${xid}'`,
  ...changes,
  `XA END '${xid}'`,
  `XA PREPARE '${xid}'`,
];
const inSchema = (schema: string, before: readonly string[], after: readonly string[], table = 't'): Case => ({
  schema,
  table,
  before,
  after,
});

/** None of these needs the whole backup, and no table named `other` is needed. */
export const PARTIAL: readonly Case[] = [
  inSchema(
    'ancestors',
    [
      'CREATE DATABASE far',
      ...filled('far.top'),
      ...child('parent', 'far.top'),
      ...child('t', 'parent'),
      ...child('other', 't'),
    ],
    [...changed('far.top'), 'UPDATE parent SET id = 9 WHERE id = 3', 'DELETE FROM t WHERE id = 2'],
  ),
  inSchema(
    'partitioned',
    filled(
      't',
      '',
      'PARTITION BY RANGE (id) SUBPARTITION BY KEY (id) SUBPARTITIONS 2 (PARTITION a VALUES LESS THAN (3), PARTITION `Ä b` VALUES LESS THAN MAXVALUE)',
    ),
    changed('t'),
  ),
  inSchema(
    'full_text',
    [...filled('t', ', FULLTEXT (s)'), ...filled('other', `, FULLTEXT (s), ${cascade('t')}`)],
    [...changed('t'), ...changed('other')],
  ),
  inSchema(
    'tablespaces',
    [
      'CREATE TABLESPACE shared',
      ...filled('parent', '', 'TABLESPACE innodb_system'),
      ...child('t', 'parent', 'TABLESPACE shared'),
      ...filled('neighbour', '', 'TABLESPACE shared'),
    ],
    [...changed('parent'), ...changed('neighbour')],
  ),
  inSchema(
    'Größe/.`x',
    [...filled('aux'), ...child('`订单@0020`', 'aux'), ...child("`É#p#/.,-%\\'`", '`订单@0020`')],
    [...changed('aux'), ...changed('`订单@0020`'), ...changed("`É#p#/.,-%\\'`")],
    "É#p#/.,-%\\'",
  ),
  inSchema('cases', [...filled('T'), ...child('t', 'T')], [...changed('T'), ...changed('t')]),
  inSchema(
    'xa',
    [...filled('t'), ...filled('other')],
    [
      ...[...prepared('both', ...changed('other'), ...changed('t')), "XA COMMIT 'both'"],
      ...[...prepared('filtered', 'UPDATE other SET p = 0'), 'FLUSH BINARY LOGS', "XA COMMIT 'filtered'"],
      'SET binlog_transaction_compression = ON',
      ...[...prepared('reused', 'DELETE FROM other'), "XA ROLLBACK 'reused'"],
      ...[...prepared('reused', 'UPDATE t SET p = 5'), "XA COMMIT 'reused'"],
      ...["XA START 'one'", 'DELETE FROM other', "XA END 'one'", "XA COMMIT 'one' ONE PHASE"],
      ...[...prepared('undone', 'DELETE FROM t'), "XA ROLLBACK 'undone'"],
      ...prepared('open', "INSERT INTO t VALUES (8, 8, 'apple')"),
    ],
  ),
  inSchema(
    'unrelated_ddl',
    [
      ...[...filled('t'), ...filled('other'), 'CREATE DATABASE dropped', ...filled('dropped.other', ', FULLTEXT (s)')],
      'CREATE TRIGGER follows AFTER DELETE ON other FOR EACH ROW DELETE FROM t WHERE id = OLD.id',
    ],
    [
      ...[
        'SET binlog_transaction_compression = ON',
        ...changed('other'),
        'ANALYZE TABLE t UPDATE HISTOGRAM ON p',
        'OPTIMIZE TABLE t',
      ],
      ...['CREATE USER app', 'GRANT SELECT ON t TO app', 'DROP DATABASE dropped', 'DROP TRIGGER follows'],
      ...['CREATE TABLE copied AS TABLE other', 'CREATE VIEW v AS TABLE other', 'ALTER TABLE other ADD c INT'],
      ...['RENAME TABLE other TO gone', 'DROP TABLE gone', ...changed('t')],
    ],
  ),
  // The child's rows come with the system tablespace, and their deletion is filtered out.
  inSchema(
    'stale_child',
    [...filled('t'), ...filled('c', ', FOREIGN KEY (p) REFERENCES t (id)', 'TABLESPACE innodb_system')],
    ['DELETE FROM c', ...changed('t')],
  ),
  inSchema('whole', [...filled('a'), ...child('b', 'a')], changed('a'), '*'),
];

/** Each of these needs the whole backup, for the given reason. */
export const WHOLE: readonly (readonly [Case, RegExp])[] = [
  [
    inSchema(
      'later_key',
      [...filled('top'), ...filled('parent'), ...child('t', 'parent')],
      [`ALTER TABLE parent ADD ${cascade('top')}`, ...changed('top')],
    ),
    /is DDL that may change later_key.parent/,
  ],
  [
    inSchema(
      'later_parent',
      ['SET foreign_key_checks = 0', ...child('t', 'parent')],
      [...filled('parent'), ...changed('parent')],
    ),
    /is DDL that may change later_parent.parent/,
  ],
  [
    inSchema(
      'exchanged',
      [...filled('t'), ...filled('parts', '', 'PARTITION BY KEY (id)')],
      [...changed('parts'), 'ALTER TABLE parts EXCHANGE PARTITION p0 WITH TABLE t'],
    ),
    /is DDL that may change exchanged.t/,
  ],
  [
    // The applier rejects the deletion of a row that a cascade has removed, and only the full restore repairs that.
    inSchema(
      'repaired',
      [...filled('parent'), ...child('t', 'parent')],
      ['DELETE parent, t FROM parent JOIN t ON t.id = parent.id WHERE parent.id = 1'],
    ),
    /error 1032/,
  ],
];

/** A scenario of the differential test, in which most DDL is left out and one table is swapped with a changed copy. */
export function randomCase(seed: number): TableName & Readonly<{ scenario: Scenario }> {
  const random = new Prng(seed);
  const { setup, transactions } = scenarioOf(seed);
  const tables = setup.flatMap((sql) => /^CREATE TABLE (\w+)/.exec(sql)?.[1] ?? []);
  const kept = transactions
    .slice(STRETCH, 3 * STRETCH)
    .filter(([sql = '']) => !/^(ALTER|CREATE|RENAME|TRUNCATE)/.test(sql) || random.chance(1, 20));
  const renamed = random.pick([...tables, 'spare', 'spare']);
  const swap = [
    `CREATE TABLE fresh LIKE ${renamed}`,
    `INSERT INTO fresh (id, a, b, s) SELECT id, a, b, 'apple' FROM ${renamed}`,
    `RENAME TABLE ${renamed} TO retired, fresh TO ${renamed}`,
  ];
  const scenario = {
    setup: [...setup, 'CREATE TABLE spare LIKE t0'],
    transactions: kept.toSpliced(random.below(kept.length), 0, swap),
    sessions: 1,
  };
  return { schema: `random${seed}`, table: random.pick(tables), scenario };
}
