// Names the databases and accounts that one scenario at a time uses, and has the SQL that sets them up.

import { ROOT_PRIVILEGES } from '../../../../mysql/restrictions/privileges.ts';
import { linesOf, type Step } from './step.ts';

export const ADMIN_PRIVILEGES = [...ROOT_PRIVILEGES, 'ROLE_ADMIN'].join(', ');
/** The stock server allows the restricted SET statements with these. They take effect at once, even in an open session. */
export const TO_SET_VARIABLES = 'SESSION_VARIABLES_ADMIN, SYSTEM_VARIABLES_ADMIN';

/** Each session changes one of these rows, and inserts behind it. The next row keeps its gap locks from the others. */
const ROWS = 'VALUES (1, 0), (10, 0), (20, 0), (30, 0), (40, 0)';
const APP = [
  'CREATE USER $app',
  'GRANT SELECT, INSERT, UPDATE, LOCK TABLES ON $db.* TO $app',
  'GRANT INSERT, UPDATE ON $other.* TO $app',
  'GRANT $role TO $app',
];

export const ALL_ROWS = 'TABLE $db.t UNION ALL TABLE $other.t';

/** Every form that the host of an account can have. */
export const HOSTS = [
  ...['%', '', 'localhost', 'client.example.org', '127.0.0.1', '127.0.0.2', '127.0.0.130', '10.0.0.%', '127.%'],
  ...['127.0.0._', '127.0.0.1%', '%.3', '127.0.0.0/25', '127.0.0.2/31', '127.0.0.128/255.255.255.128'],
];

/** What only few scenarios need is made for the first one that has a step with these words. */
const RARE: readonly (readonly [words: RegExp, statements: readonly string[]])[] = [
  [/\\locked/, ['CREATE TABLE $db.pair (id INT KEY, v INT)', 'INSERT INTO $db.pair VALUES (1, 0), (2, 0)']],
  [
    /^[34] /m,
    [
      'CREATE USER $reader',
      'GRANT SELECT, INSERT, EXECUTE, CREATE TEMPORARY TABLES ON $db.* TO $reader',
      'CREATE VIEW $db.seen AS TABLE $db.t',
      'CREATE PROCEDURE $db.total() BEGIN SELECT SUM(v) FROM t; SELECT COUNT(*) FROM t; END',
      'CREATE PROCEDURE $db.bump() UPDATE t SET v = v + 1 WHERE id = 40',
      'CREATE PROCEDURE $db.mend() REPAIR TABLE t',
      "CREATE PROCEDURE $db.listed(n TEXT) BEGIN SET @l = CONCAT('SELECT * FROM ', n); PREPARE l FROM @l; EXECUTE l; END",
      'CREATE PROCEDURE $db.run(q TEXT) BEGIN SET @q = q; PREPARE given FROM @q; EXECUTE given; END',
    ],
  ],
];

export class Workspace {
  readonly #number: number;
  #used = '';
  #missing = RARE;

  constructor(number: number) {
    this.#number = number;
  }

  fill(text: string): string {
    return text.replaceAll(/\$(db|other|admin|app|role|spare|lock|guest|reader|xid)\b/g, `$1_${this.#number}`);
  }

  /** On the stock server, the administrator gets the privileges for which the port has equivalents. */
  creation(isStock: boolean): string {
    const statements = [
      ...['$db', '$other'].flatMap((db) => [`CREATE DATABASE ${db}`, `CREATE TABLE ${db}.t (id INT KEY, v INT)`]),
      'CREATE TABLE $db.w (id INT KEY)',
      'CREATE USER $admin, $spare, $role',
      `GRANT ${ADMIN_PRIVILEGES} ON *.* TO $admin WITH GRANT OPTION`,
      'GRANT SELECT ON $other.* TO $role',
      ...APP,
      ...(isStock ? [`GRANT RELOAD, CONNECTION_ADMIN, REPLICATION SLAVE, ${TO_SET_VARIABLES} ON *.* TO $admin`] : []),
    ];
    return this.fill(statements.join('; '));
  }

  /** Returns the SQL that undoes the previous scenario. `steps` are those of the next one. */
  renewal(steps: readonly Step[]): string {
    const next = linesOf(steps);
    const statements = [
      ...this.#missing.flatMap(([words, creation]) => (words.test(next) ? creation : [])),
      ...(this.#used.includes('$guest') ? [`DROP USER IF EXISTS ${HOSTS.map((host) => `$guest@'${host}'`)}`] : []),
      ...(this.#used.includes('$app') ? ['DROP USER $app', ...APP] : []),
      ...(this.#used.includes('$db.made') ? ['DROP TABLE IF EXISTS $db.made'] : []),
      'BEGIN',
      ...['$db', '$other'].flatMap((db) => [`DELETE FROM ${db}.t`, `INSERT INTO ${db}.t ${ROWS}`]),
      ...(this.#used.includes('\\locked') ? ['UPDATE $db.pair SET v = 0'] : []),
      'COMMIT',
    ];
    this.#used = next;
    this.#missing = this.#missing.filter(([words]) => !words.test(next));
    return this.fill(statements.join('; '));
  }
}
