// Names the databases and accounts that one scenario at a time uses, and has the SQL that sets them up.

import { ROOT_PRIVILEGES } from '../../../../mysql/restrictions/privileges.ts';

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

export class Workspace {
  readonly #number: number;
  #used = '';

  constructor(number: number) {
    this.#number = number;
  }

  fill(text: string): string {
    return text.replaceAll(/\$(db|other|admin|app|role|spare|lock)\b/g, `$1_${this.#number}`);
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

  /** Returns the SQL that undoes the previous scenario. `texts` are the steps of the next one. */
  renewal(texts: readonly string[]): string {
    const statements = [
      ...(this.#used.includes('$app') ? ['DROP USER $app', ...APP] : []),
      ...(this.#used.includes('$db.made') ? ['DROP TABLE IF EXISTS $db.made'] : []),
      'BEGIN',
      ...['$db', '$other'].flatMap((db) => [`DELETE FROM ${db}.t`, `INSERT INTO ${db}.t ${ROWS}`]),
      'COMMIT',
    ];
    this.#used = texts.join();
    return this.fill(statements.join('; '));
  }
}
