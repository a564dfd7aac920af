// Warns when mysqld refuses clients because max_connections is used up.

import type { Row } from '../../../mysqld/mysqld-admin.ts';
import { type Trouble, troubleText } from '../../../mysqld/troubles.ts';
import type { TaskContext } from '../../shared/context.ts';
import { Interval, type Task, type Work } from '../task.ts';

const EVERY_MS = 10_000;
const STATEMENT_MS_MAX = 2_000;

/** How many clients mysqld may have and has, and how many it has refused (error 1040) since it started. */
export const CONNECTIONS_SQL = `SELECT @@GLOBAL.max_connections AS most,
  (SELECT VARIABLE_VALUE FROM performance_schema.session_status WHERE VARIABLE_NAME = 'Threads_connected') AS open,
  (SELECT VARIABLE_VALUE FROM performance_schema.session_status
    WHERE VARIABLE_NAME = 'Connection_errors_max_connections') AS refused`;

/** Notices refused connections by comparing two checks. The count starts again when mysqld restarts. */
export class Connections {
  #refused: number | null = null;

  /** Returns null if no client was refused since the last check. */
  update(rows: readonly Row[]): Trouble | null {
    const refused = Number(rows[0]?.['refused'] ?? 0);
    const since = refused - (this.#refused ?? refused);
    this.#refused = refused;
    if (since <= 0) return null;
    const { most, open } = rows[0] as Row;
    return { kind: 'connections', facts: { refused: since, open: Number(open), most: Number(most) } };
  }
}

export class ConnectionWatch implements Task {
  troubles: readonly Trouble[] = [];
  readonly #context: TaskContext;
  readonly #interval: Interval;
  readonly #connections = new Connections();

  constructor(context: TaskContext) {
    this.#context = context;
    this.#interval = new Interval(context.clock, EVERY_MS);
  }

  due(): Work | null {
    return this.#interval.due(async () => {
      const { admin, log } = this.#context;
      const [rows = []] = await admin.runInBackground([CONNECTIONS_SQL], STATEMENT_MS_MAX);
      const refused = this.#connections.update(rows);
      if (refused !== null && this.troubles.length === 0)
        log.warn('clients are refused', { reason: troubleText(refused) });
      this.troubles = refused === null ? [] : [refused];
    });
  }
}
