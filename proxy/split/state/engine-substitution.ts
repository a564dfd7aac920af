/**
 * Lets MySQL turn a MyISAM or MEMORY table into InnoDB although a script has set its own sql_mode.
 *
 * MySQL substitutes an engine only if the session's sql_mode lacks NO_ENGINE_SUBSTITUTION. If the administrator has
 * left that out of the global sql_mode, the port repeats a statement that got error 3161 without it. The session gets
 * its sql_mode back only before its next statement, because a SET would clear the warning.
 */

import type { TrackedOk } from '../../../mysql/protocol/session-track.ts';
import type { BackendSession } from '../connections/backend-session.ts';
import { literal, select } from '../connections/own-sql.ts';
import type { Statement } from '../sql/classify.ts';

export class EngineSubstitution {
  /** The sql_mode that a session on the master has to get back. */
  #owed: Readonly<{ master: BackendSession; mode: string }> | null = null;

  get pending(): boolean {
    return this.#owed !== null;
  }

  /** `learn` gets the OK that may report what the refused statement has changed. Rejects as a query does. */
  async allow(master: BackendSession, learn: (ok: TrackedOk) => void): Promise<void> {
    const answer = await master.query(MODES_QUERY);
    learn(await master.reportAfter(answer));
    const [global, mode] = answer.rows[0] ?? [];
    if (global == null || mode == null || global.split(',').some(forbids)) return;
    this.#owed = { master, mode };
    const allowing = mode.split(',').filter((name) => !forbids(name));
    await master.query(`SET SESSION sql_mode=${literal(allowing.join(','))}`);
  }

  async restore(master: BackendSession): Promise<void> {
    if (this.#owed?.master === master) await master.query(`SET SESSION sql_mode=${literal(this.#owed.mode)}`);
    this.#owed = null;
  }

  reset(): void {
    this.#owed = null;
  }
}

/** Whether a single definition was refused for its engine, and so has done nothing. */
export const isRefusedForEngine = (statement: Statement, error: Buffer | null): boolean =>
  error?.readUInt16LE(1) === DISABLED_ENGINE &&
  statement.redefines &&
  statement.selfContained.length === 1 &&
  statement.selfContained[0] === true;

const DISABLED_ENGINE = 3161;
const MODES_QUERY = select(['@@GLOBAL.sql_mode', '@@SESSION.sql_mode']);

/** MySQL lists the parts of TRADITIONAL beside it, so dropping that name drops nothing else. */
const forbids = (mode: string): boolean => mode === 'NO_ENGINE_SUBSTITUTION' || mode === 'TRADITIONAL';
