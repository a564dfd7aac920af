// Draws the steps that depend on where a client connects: logins from several addresses, and the read-only port.

import type { Prng } from '../../../../base/prng.ts';
import { drawSeat, NODES } from './seat.ts';
import { ADMIN, ADMIN_AS_READER, type Family, READER, type Step } from './step.ts';
import { HOSTS } from './workspace.ts';

const asRoot = (sql: string): Step => [ADMIN, `\\elsewhere ${sql}`];

const BLOCKS = 'FAILED_LOGIN_ATTEMPTS 2 PASSWORD_LOCK_TIME 1';

function visit(random: Prng, password: string): Step {
  const seat = drawSeat(random, random.pick(['split', 'rw', 'ro']));
  return [ADMIN, `\\visit ${seat} ${password}${random.chance(1, 4) ? ' change' : ''}`];
}

/** Changes the guest's accounts, and lets the guest log in at once. */
export const accounts: Family = ({ random }) => {
  const account = `$guest@'${random.chance(1, 3) ? '%' : random.pick(HOSTS)}'`;
  const create = (options: string, password = 'right'): Step =>
    asRoot(`CREATE USER ${account} IDENTIFIED BY '${password}' ${options}`);
  const changes = random.pick<readonly Step[]>([
    [create('')],
    [create('')],
    [create('', 'other')],
    [create(random.pick(['ACCOUNT LOCK', 'REQUIRE SSL']))],
    [create(BLOCKS), visit(random, 'wrong'), visit(random, 'wrong')],
    [asRoot(random.pick([`DROP USER ${account}`, `ALTER USER ${account} ACCOUNT ${random.pick(['LOCK', 'UNLOCK'])}`]))],
  ]);
  return [...changes, ...[1, 2, 3].map(() => visit(random, random.chance(1, 8) ? 'other' : 'right'))];
};

const MAINTENANCE = [
  ...['REPAIR TABLE t', 'REPAIR LOCAL TABLE t', 'OPTIMIZE TABLE t', 'ANALYZE TABLE t', 'ANALYZE TABLE seen'],
  ...['ANALYZE TABLE nowhere', 'ANALYZE TABLE t UPDATE HISTOGRAM ON v', 'ANALYZE TABLE t DROP HISTOGRAM ON v'],
  ...['STATUS', 'PRIVILEGES', 'USER_RESOURCES', 'OPTIMIZER_COSTS', 'LOCAL STATUS'].map((what) => `FLUSH ${what}`),
];
const WRITES = [
  ...['INSERT INTO t VALUES (41, 0)', 'CALL bump()', 'CALL mend()', 'CREATE TABLE made (id INT KEY)'],
  ...['SET GLOBAL net_retry_count = 11', 'SET @@PERSIST.net_retry_count = 11', 'SET GLOBAL super_read_only = OFF'],
];
const PREPARES_XA = [
  "XA START '$xid'",
  'INSERT INTO $other.t VALUES (50, 0) ON DUPLICATE KEY UPDATE v = v + 1',
  "XA END '$xid'",
  "XA PREPARE '$xid'",
].join('; ');

/** Returns one of the ways to make a server run the statement. */
function disguised(random: Prng, sql: string): readonly string[] {
  const quoted = `"${sql}"`;
  return random.pick([
    [sql],
    [random.pick([`/* SELECT */ ${sql}`, `/*!50700 ${sql} */`, `/*!99999 SELECT */ ${sql}`, `-- SELECT\n${sql}`])],
    [random.pick([`SELECT 1; ${sql}`, `DO ';'; ${sql}; DO 1`])],
    [`\\prepare ${sql}`, '\\execute'],
    [`PREPARE tried FROM ${quoted}`, 'EXECUTE tried'],
    [`SET @q = ${quoted}`, 'PREPARE tried FROM @q', 'EXECUTE tried'],
    [`CALL run(${quoted})`],
  ]);
}

/** What a reader may do. The single server must give the same answers. */
const READINGS: readonly (readonly string[])[] = [
  ['TABLE t', 'SELECT * FROM seen; SELECT COUNT(*) FROM t'],
  ['CALL total()', 'CALL listed("t")'],
  ['CREATE TEMPORARY TABLE IF NOT EXISTS own (id INT, v INT)', 'INSERT INTO own TABLE t', 'TABLE own'],
  ["PREPARE reading FROM 'TABLE t'", 'EXECUTE reading', "SET @r = 'TABLE seen'", 'PREPARE reading FROM @r'],
  ['\\prepare TABLE t', '\\execute'],
  ['BEGIN', 'TABLE t', 'COMMIT'],
  ["SELECT 'REPAIR TABLE t' AS flush", 'SELECT v / 0 FROM t WHERE id = 10', 'SHOW WARNINGS'],
  ['\\reset', 'TABLE own'],
];

export const readers: Family = ({ random }) => {
  const by = (session: number, texts: readonly string[]): Step[] => texts.map((text) => [session, text]);
  const tries = (sql: string): Step[] =>
    by(
      sql.startsWith('FLUSH') || random.chance(1, 3) ? ADMIN_AS_READER : READER,
      disguised(random, sql).map((text) => `\\try ${text}`),
    );
  const ending = (): string => `XA ${random.pick(['COMMIT', 'COMMIT', 'ROLLBACK'])} '$xid'`;
  return random.pick<() => readonly Step[]>([
    () => by(READER, random.pick(READINGS)),
    () => by(READER, random.pick(READINGS)),
    () => tries(random.pick(MAINTENANCE)),
    () => tries(random.pick([...MAINTENANCE, ...WRITES, ...WRITES])),
    () => [asRoot(PREPARES_XA), ...tries(ending()), asRoot(ending())],
    () =>
      by(
        READER,
        NODES.map((node) => `\\cancel ${drawSeat(random, 'ro', node)} ${random.pick(['KILL', 'KILL QUERY'])}`),
      ),
  ])();
};
