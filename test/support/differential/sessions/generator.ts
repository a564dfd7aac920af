// Draws interleaved sessions from a seed.
//
// The sessions take turns, and each changes only its own range of rows. So only the read of `\locked` waits for a lock.

import { Prng } from '../../../../base/prng.ts';
import { accounts, readers } from './port-families.ts';
import { drawSeat } from './seat.ts';
import { ADMIN, ADMIN_AS_READER, type Draw, type Family, READER, type Scenario, SESSIONS, type Step } from './step.ts';

const ownRow = (session: number): number => 10 * (session + 1);

const read = ({ random }: Draw): string =>
  random.pick([
    'SELECT * FROM t',
    'SELECT * FROM t',
    'SELECT * FROM $other.t',
    'SELECT SUM(v) / 7, DATABASE(), FROM_UNIXTIME(86400) FROM $db.t',
    'SELECT v / 0 FROM t WHERE id = 10',
    'SELECT nothing FROM t',
  ]);

const write = ({ random, session }: Draw): string =>
  random.pick([
    `UPDATE t SET v = v + 1 WHERE id = ${ownRow(session)}`,
    `INSERT INTO t VALUES (${ownRow(session) + 1 + random.below(4)}, ${random.below(9)})`,
    `INSERT IGNORE INTO t VALUES (${ownRow(session) + 1 + random.below(4)}, LAST_INSERT_ID(${random.below(9)}))`,
  ]);

const savepoint = ({ random }: Draw): string =>
  `${random.pick(['SAVEPOINT', 'SAVEPOINT', 'ROLLBACK TO', 'ROLLBACK TO SAVEPOINT', 'RELEASE SAVEPOINT'])} s`;

const ASSIGNMENTS = [
  ...['wait_timeout = 777', "SESSION time_zone = '+09:00'", '@@div_precision_increment = 2', 'NAMES latin1'],
  ...["sql_mode = 'TRADITIONAL'", "sql_mode = ''", 'sql_select_limit = 2', 'autocommit = 0', 'autocommit = 1'],
  ...['@a = 5', '@a = @@innodb_strict_mode', "@a = GET_LOCK('$lock', 0)", '@a = (@b := IFNULL(@b, 0) + 1)'],
  ...["time_zone = 'nowhere'", 'div_precision_increment = 99'],
];
const RESTRICTED = [
  ...['innodb_strict_mode = 0', 'SESSION innodb_strict_mode = OFF', '@@innodb_strict_mode = 1'],
  ...['innodb_strict_mode = DEFAULT', 'sql_require_primary_key = ON', '@@SESSION.min_examined_row_limit = 3'],
  ...["sql_require_primary_key = 'perhaps'", '@@GLOBAL.net_retry_count = 10', 'sql_log_bin = 1'],
];

function setList(random: Prng, first: string): string {
  const list = [first];
  for (let left = random.below(3); left > 0; left -= 1)
    list.splice(random.below(list.length + 1), 0, random.pick(ASSIGNMENTS));
  const inComment = ` /*!${random.pick(['50700', '99999'])} , ${random.pick([...ASSIGNMENTS, ...RESTRICTED])} */`;
  return `SET ${list.join(', ')}${random.chance(1, 4) ? inComment : ''}`;
}

function privilegeChange({ random }: Draw): Step {
  const toggle = (what: string): string => (random.chance(1, 2) ? `GRANT ${what} TO $app` : `REVOKE ${what} FROM $app`);
  if (random.chance(1, 6)) return [ADMIN, toggle('SELECT ON $other.t')];
  const sql = random.pick([
    toggle('SELECT ON *.*'),
    toggle('SELECT ON $db.*'),
    toggle('SELECT ON $other.*'),
    random.pick([toggle('$role'), 'SET DEFAULT ROLE ALL TO $app', 'SET DEFAULT ROLE NONE TO $app']),
  ]);
  return [ADMIN, random.chance(1, 3) ? `\\elsewhere ${sql}` : sql];
}

/** Shows the variables that the SET lists change. */
export const SETTINGS =
  'SELECT @@innodb_strict_mode, @@sql_require_primary_key, @@min_examined_row_limit, @@wait_timeout, @@time_zone, ' +
  '@@div_precision_increment, @@sql_mode, @@character_set_client, @@autocommit, @@transaction_isolation';

const anotherSession = ({ random, session }: Draw): number => (session + 1 + random.below(2)) % SESSIONS.length;

/** The reader has read before, so that it does not wait for its replica only because it is new there. */
const readAfterWrite: Family = (draw) => {
  const { random, session } = draw;
  const sql = random.chance(1, 4) ? '/*phxsql:slave*/ SELECT * FROM $db.t' : 'SELECT * FROM t';
  const look: Step = [anotherSession(draw), sql];
  return [look, [ADMIN, '\\lag'], [session, write(draw)], look];
};

const readUnderLock: Family = (draw) => `\\locked ${anotherSession(draw)}`;

const FAMILIES: Readonly<Record<string, Family>> = {
  transactions: ({ random }) =>
    random.pick([
      ...['BEGIN', 'COMMIT', 'COMMIT', 'ROLLBACK', 'COMMIT AND CHAIN', 'START TRANSACTION READ ONLY'],
      ...['SET TRANSACTION READ ONLY', 'SET TRANSACTION ISOLATION LEVEL READ COMMITTED'],
      ...['SET SESSION TRANSACTION READ ONLY', 'SET SESSION TRANSACTION READ WRITE'],
    ]),
  autocommit: ({ random }) => random.pick(['SET autocommit = 0', 'SET autocommit = 0', 'SET autocommit = 1', 'COMMIT']),
  savepoints: savepoint,
  settings: ({ random }) => (random.chance(1, 4) ? SETTINGS : setList(random, random.pick(ASSIGNMENTS))),
  databases: ({ random }) => `${random.pick(['USE', '\\use'])} ${random.pick(['$db', '$db', '$other', 'nowhere'])}`,
  privileges: (draw) => {
    const { random } = draw;
    const user = 1 + random.below(2);
    const refresh = random.pick(['\\login', '\\login', 'USE $db', '\\use $db', 'USE $other']);
    const look: Step = [user, read(draw)];
    const steps: Step[] = [look, [ADMIN, '\\lag'], privilegeChange(draw), [user, refresh], look];
    return steps.filter(() => random.chance(4, 5));
  },
  roles: ({ random }) =>
    [
      `SET ROLE ${random.pick(['$role', 'ALL', 'NONE'])}`,
      random.pick(['\\reset', '\\login', 'USE $other']),
      'SELECT * FROM $other.t',
    ]
      .filter(() => random.chance(2, 3))
      .map((text) => [1, text]),
  locks: ({ random, session, locker }) =>
    random.pick([
      ...["SELECT GET_LOCK('$lock', 0)", "SELECT RELEASE_LOCK('$lock')", "SELECT IS_FREE_LOCK('$lock')"],
      ...['SELECT v FROM t WHERE id = 1 FOR UPDATE NOWAIT', 'UNLOCK TABLES'],
      ...(session === locker ? ['LOCK TABLES $db.w READ', 'LOCK TABLES $db.w WRITE', 'SELECT * FROM $db.w'] : []),
    ]),
  prepared: (draw) =>
    draw.random.chance(2, 3) ? '\\execute' : `\\prepare ${draw.random.pick([read, read, write, savepoint])(draw)}`,
  kills: (draw) => {
    const { random } = draw;
    const victim = random.pick(['$outsider', `$id${anotherSession(draw)}`]);
    return `KILL ${random.pick(['QUERY ', 'QUERY ', 'CONNECTION ', ''])}${victim}`;
  },
  restricted: ({ random, session }) => [
    [random.chance(1, 6) ? session : ADMIN, setList(random, random.pick(RESTRICTED))],
  ],
  administration: ({ random }) => [
    [
      ADMIN,
      random.pick([
        ...['FLUSH PRIVILEGES', 'FLUSH SLOW LOGS', 'FLUSH RELAY LOGS', 'FLUSH ERROR LOGS /*!99999 , NOTHING */'],
        ...['SHOW REPLICAS', 'GRANT ALL ON *.* TO $spare', 'DROP TABLE IF EXISTS $db.made'],
        'CREATE TABLE $db.made ENGINE = MyISAM SELECT 1 AS a',
      ]),
    ],
  ],
  connections: ({ random }) => random.pick(['\\login', '\\reset', '\\ping', '\\lag']),
  readAfterWrite,
  several: (draw) => [1, 2].map(() => draw.random.pick([read, write, savepoint, () => 'COMMIT'])(draw)).join('; '),
};

/** Some of these run just before a switchover, so that it meets each kind of open work. */
const OPENINGS = [
  ...['COMMIT', 'SET autocommit = 0', 'SET TRANSACTION READ ONLY', 'BEGIN', 'SAVEPOINT s'],
  "SELECT GET_LOCK('$lock', 0)",
];

const QUESTIONS = ['SHOW WARNINGS', 'SHOW WARNINGS', 'SELECT ROW_COUNT()', 'SELECT LAST_INSERT_ID()'];

function withComment(random: Prng, text: string): string {
  if (text.startsWith('\\') || !random.chance(1, 8)) return text;
  const wrapped = /\/\*|;|^KILL/.test(text) ? text : `/*!50700 ${text} */`;
  return random.pick([`/* COMMIT; */ ${text}`, `${text} -- ; SAVEPOINT s`, `# USE x\n${text}`, wrapped]);
}

/** The sessions run these at the same time, so none of them looks at another's rows. */
function inDrain(draw: Draw): Step {
  const row = ownRow(draw.session);
  const own = `SELECT * FROM t WHERE id BETWEEN ${row} AND ${row + 9}`;
  return [draw.session, `\\during ${draw.random.pick([write(draw), savepoint(draw), savepoint(draw), own])}`];
}

/** Every fourth seed has a switchover. Each of the others has one of these families. */
const THEMES = [null, readAfterWrite, accounts, readers, null, readUnderLock, readAfterWrite, readers] as const;
/** `\outlast` takes eleven seconds, so only one of this many seeds has it. */
const SEEDS_PER_OUTLAST = 64;

/** Each scenario uses only a few families of statements, so that these meet each other often. */
export function scenarioOf(seed: number): Scenario {
  const random = new Prng(seed);
  const chosen = Array.from({ length: 2 + random.below(3) }, () => random.pick(Object.values(FAMILIES)));
  const theme = THEMES[seed % THEMES.length]!;
  const locker = random.pick(SESSIONS);
  const busiest = random.pick(SESSIONS);
  const steps: Step[] = [];
  const draw = (): Draw => ({ random, locker, session: random.chance(1, 2) ? busiest : random.pick(SESSIONS) });
  const add = (count: number, families: readonly Family[] = chosen): void => {
    for (let left = count; left > 0; left -= 1) {
      const next = draw();
      const drawn = (random.chance(2, 3) ? random.pick(families) : random.pick([read, read, write]))(next);
      for (const [session, text] of typeof drawn === 'string' ? [[next.session, drawn] as const] : drawn) {
        steps.push([session, withComment(random, text)]);
        if (session < READER && random.chance(1, 6)) steps.push([session, random.pick(QUESTIONS)]);
      }
    }
  };
  for (const session of SESSIONS) {
    // Only the statement-aware port has the equivalents that the administrator needs.
    const port = session !== ADMIN && random.chance(1, 4) ? 'rw' : 'split';
    // A table that is locked for writing keeps all reads of its node on the master, and others share the switchover.
    steps.push([session, `\\login ${drawSeat(random, port, theme === null && session === locker ? 3 : undefined)}`]);
  }
  if (theme === readers)
    for (const session of [READER, ADMIN_AS_READER]) steps.push([session, `\\login ${drawSeat(random, 'ro')}`]);
  // Many drivers begin like this.
  for (const session of SESSIONS) if (random.chance(1, 5)) steps.push([session, 'SET autocommit = 0']);
  if (theme === null) {
    add(random.below(8));
    for (const session of SESSIONS) for (const text of OPENINGS) if (random.chance(1, 4)) steps.push([session, text]);
    steps.push([ADMIN, '\\switchover'], ...Array.from({ length: random.below(7) }, () => inDrain(draw())));
    add(6);
  } else {
    add(6);
    add(theme === readers ? 12 : 6, [theme]);
    if (seed % SEEDS_PER_OUTLAST === THEMES.indexOf(readers)) steps.push([READER, '\\outlast']);
    add(4);
  }
  return { name: `seed ${seed}`, eofPackets: random.chance(1, 2), steps };
}
