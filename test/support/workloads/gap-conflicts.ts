// Workloads whose transactions change different rows, but lock the same gaps of a unique index on a parallel applier.

import type { Connection } from 'mysql2/promise';

const SESSIONS = 10;
const ER_LOCK_DEADLOCK = 1213;

export type GapConflicts = Readonly<{ columns: string; statements: (table: string, id: number) => readonly string[] }>;

const changeId: GapConflicts['statements'] = (table, id) => [
  `INSERT INTO ${table} VALUES (${id}, 'apple ${id}')`,
  `UPDATE ${table} SET id = id + 1000000 WHERE id = ${id}`,
];

export const GAP_CONFLICTS = {
  changed_ids: { columns: 'id INT PRIMARY KEY, name VARCHAR(20), UNIQUE (name)', statements: changeId },
  replaced_names: {
    columns: 'id INT AUTO_INCREMENT PRIMARY KEY, name VARCHAR(20), UNIQUE (name)',
    statements: (table, id) => [1, 2].map(() => `REPLACE INTO ${table} (name) VALUES ('name${id}')`),
  },
  // InnoDB adds a unique index on the hidden column FTS_DOC_ID.
  full_text: { columns: 'id INT PRIMARY KEY, name VARCHAR(20), FULLTEXT (name)', statements: changeId },
} as const satisfies Record<string, GapConflicts>;

/** Creates `table`, and has ten sessions write `rows` rows each. */
export async function writeGapConflicts(
  connect: () => Promise<Connection>,
  table: string,
  { columns, statements }: GapConflicts,
  rows: number,
): Promise<void> {
  const sessions = await Promise.all(Array.from({ length: SESSIONS }, connect));
  const write = async (session: Connection, i: number): Promise<void> => {
    for (let row = 0; row < rows; row += 1) {
      for (const sql of statements(table, row * SESSIONS + i)) await retrying(session, sql);
    }
  };
  try {
    await sessions[0]?.query(`CREATE TABLE ${table} (${columns})`);
    await Promise.all(sessions.map(write));
  } finally {
    for (const session of sessions) session.destroy();
  }
}

async function retrying(session: Connection, sql: string): Promise<void> {
  await session.query(sql).catch((error: { errno?: number }) => {
    if (error.errno !== ER_LOCK_DEADLOCK) throw error;
    return retrying(session, sql);
  });
}

/** Returns a statement that inserts `count` rows without a name, at most a million, with ids after `after`. */
export const filling = (table: string, after: number, count: number): string =>
  `INSERT INTO ${table} (id) WITH RECURSIVE n (i) AS (SELECT 0 UNION ALL SELECT i + 1 FROM n WHERE i < 999)
   SELECT ${after + 1} + 1000 * a.i + b.i FROM n a, n b WHERE a.i < ${count / 1000} AND b.i < ${count}`;

/**
 * Returns statements that create `table` and commit `count` groups of three transactions. An applier that begins a
 * group at once gets into the deadlock that MySQL misses (mysqld/applier/worker-waits.ts). A change of an id locks the
 * gap after the row's name, and the filling makes the first transaction ask for its gap last.
 */
export function deadlocks(table: string, count: number): string {
  const groups = Array.from({ length: count }, (_, i) => {
    const at = 10_000 * i;
    const insert = (id: number, name: string): string => `INSERT INTO ${table} VALUES (${at + id}, '${i} ${name}')`;
    const lockGapAfter = (id: number): string => `UPDATE ${table} SET id = -id WHERE id = ${at + id}`;
    return [
      // The DDL makes the applier finish everything before the group.
      [insert(1, 'a'), insert(2, 'c'), insert(3, 'e'), insert(4, 'g'), `ALTER TABLE ${table} COMMENT '${i}'`],
      ['BEGIN', filling(table, at + 1000, 5000), insert(5, 'f'), 'COMMIT'],
      [lockGapAfter(1)],
      ['BEGIN', lockGapAfter(3), filling(table, at + 100, 500), insert(6, 'b'), 'COMMIT'],
    ];
  });
  const create = `CREATE TABLE ${table} (${GAP_CONFLICTS.changed_ids.columns})`;
  // This row keeps the filling, whose names are NULL, out of the locked gaps.
  return [create, `INSERT INTO ${table} VALUES (0, '')`, ...groups.flat(2)].join(';');
}
