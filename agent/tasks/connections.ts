// Warns when mysqld refuses clients because max_connections is used up.

import type { Row } from '../mysqld/mysqld-admin.ts';

/** How many clients mysqld may have and has, and how many it has refused (error 1040) since it started. */
export const CONNECTIONS_SQL = `SELECT @@GLOBAL.max_connections AS most,
  (SELECT VARIABLE_VALUE FROM performance_schema.global_status WHERE VARIABLE_NAME = 'Threads_connected') AS open,
  (SELECT VARIABLE_VALUE FROM performance_schema.global_status
    WHERE VARIABLE_NAME = 'Connection_errors_max_connections') AS refused`;

/** Notices refused connections by comparing two checks. The count starts again when mysqld restarts. */
export class Connections {
  #refused: number | null = null;

  /** Returns the warning, or '' if no client was refused since the last check. */
  look(rows: readonly Row[]): string {
    const refused = Number(rows[0]?.['refused'] ?? 0);
    const since = refused - (this.#refused ?? refused);
    this.#refused = refused;
    if (since <= 0) return '';
    const { most, open } = rows[0] as Row;
    return `mysqld refused ${since} connections: clients have ${open} of ${most} (max_connections); close what is idle, or raise it under [mysqld]`;
  }
}
