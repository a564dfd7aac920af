import type { Row } from '../mysqld/mysqld-admin.ts';

/** How many clients mysqld may have and has, and how many it has refused (error 1040) since it started. */
export const CONNECTIONS_SQL = `SELECT @@GLOBAL.max_connections AS most,
  (SELECT VARIABLE_VALUE FROM performance_schema.global_status WHERE VARIABLE_NAME = 'Threads_connected') AS open,
  (SELECT VARIABLE_VALUE FROM performance_schema.global_status
    WHERE VARIABLE_NAME = 'Connection_errors_max_connections') AS refused`;

/** Compares one look with the one before: the count of a mysqld that was started again begins anew. */
export class Connections {
  #refused: number | null = null;

  /** The warning about it; '' if nobody was refused since the last look. */
  look(rows: readonly Row[]): string {
    const refused = Number(rows[0]?.['refused'] ?? 0);
    const since = refused - (this.#refused ?? refused);
    this.#refused = refused;
    if (since <= 0) return '';
    const { most, open } = rows[0] as Row;
    return `mysqld refused ${since} connections: clients have ${open} of ${most} (max_connections); close what is idle, or raise it under [mysqld]`;
  }
}
