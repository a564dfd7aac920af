// Remembers which server holds the warnings and row counts of a session's last statement.

import type { BackendSession } from '../connections/backend-session.ts';
import type { LastResults } from './last-results.ts';

type Saved = Pick<LastResults, 'rowCount' | 'warnings'>;

export class LastStatement {
  #ranOn: BackendSession | 'nowhere' | 'a lost server' = 'nowhere';
  /** Where a statement has been prepared since then. Preparing replaces the warnings, but not the row counts. */
  #preparedOn: BackendSession | null = null;
  /** The port's own error for the last command, which no server lists in SHOW WARNINGS yet. */
  #ownError: Buffer | null = null;
  #warningCount = 0;
  /** The server whose OK packets repeat that count by themselves. */
  #countedBy: BackendSession | null = null;
  #saved: Saved | null = null;
  /** FOUND_ROWS() outlasts statements such as COMMIT, so its server may be an earlier one. */
  #foundRowsOn: BackendSession | 'nowhere' | 'a lost server' = 'nowhere';
  #savedFoundRows: string | null = null;
  /** The last statement was a read without warnings on a replica that is gone. */
  #wasCleanRead = false;
  /** The last statement asked for the warnings of an earlier one. They are still there, but it did not count them. */
  listedWarnings = false;

  /** The server that knows what a statement asks about its predecessor. */
  serverFor(asksWarnings: boolean): BackendSession | 'nowhere' | 'a lost server' {
    return (asksWarnings ? this.#preparedOn : null) ?? this.#ranOn;
  }

  get warningCount(): number {
    return this.#warningCount;
  }

  get mayHaveWarnings(): boolean {
    return this.#warningCount > 0 || this.listedWarnings;
  }

  /** The results of the last statement, if no server of the session has them. */
  get saved(): Saved | null {
    return this.#saved;
  }

  get savedFoundRows(): string | null {
    return this.#savedFoundRows;
  }

  /** The server of the last statement would give a wrong FOUND_ROWS(). */
  get hasFoundRowsElsewhere(): boolean {
    return this.#foundRowsOn !== 'nowhere' && this.#foundRowsOn !== this.#ranOn;
  }

  /** Whether the server of the last statement is gone, and would have listed no warnings. */
  get leftNoWarnings(): boolean {
    if (this.#saved !== null) return this.#saved.warnings === null;
    return this.#wasCleanRead && this.serverFor(true) === 'a lost server' && !this.mayHaveWarnings;
  }

  foundRowsOn(backend: BackendSession): void {
    this.#foundRowsOn = backend;
    this.#savedFoundRows = null;
  }

  keep(master: BackendSession, results: LastResults): void {
    if (this.#foundRowsOn === master) this.#savedFoundRows = results.foundRows;
    if (this.#ranOn === master && this.serverFor(true) === master && this.#ownError === null) this.#saved ??= results;
  }

  /** The port has answered SHOW WARNINGS from the saved results. Like any result set, that replaces the row count. */
  showedSavedWarnings(): void {
    if (this.#saved !== null) this.#saved = { ...this.#saved, rowCount: '-1' };
  }

  isCountedBy(backend: BackendSession): boolean {
    return backend === this.#countedBy;
  }

  ranOn(backend: BackendSession): void {
    this.#ranOn = backend;
    this.#saved = null;
    this.#preparedOn = null;
  }

  preparedOn(backend: BackendSession): void {
    this.#preparedOn = backend;
    this.#saved = null;
  }

  counted(warnings: number): void {
    this.#warningCount = warnings;
  }

  countedBy(backend: BackendSession | null): void {
    this.#countedBy = backend;
  }

  /** The port itself has answered a command with this ERR packet. With SQL state 01000, it stands for a warning. */
  refused(err: Buffer): void {
    this.#ownError = err;
    this.#saved = null;
    this.#countedBy = null;
    this.#warningCount = 1;
  }

  /** The port itself has carried out a statement, which leaves no warnings and changes no rows. */
  succeeded(): void {
    this.#ownError = null;
    this.#saved = { rowCount: '0', warnings: null };
    this.#countedBy = null;
    this.#warningCount = 0;
  }

  takeOwnError(): Buffer | null {
    const err = this.#ownError;
    this.#ownError = null;
    return err;
  }

  forget(backend: BackendSession): void {
    if (this.#foundRowsOn === backend) this.#foundRowsOn = 'a lost server';
    if (this.#ranOn === backend) this.#wasCleanRead = !backend.isMaster && !this.mayHaveWarnings;
    if (this.#ranOn === backend) this.#ranOn = 'a lost server';
    if (this.#preparedOn === backend) this.#preparedOn = null;
  }

  reset(): void {
    this.#foundRowsOn = 'nowhere';
    this.#savedFoundRows = null;
    this.#saved = null;
    if (this.#ranOn === 'a lost server') this.#ranOn = 'nowhere';
    this.#preparedOn = null;
    this.#ownError = null;
    this.#countedBy = null;
    this.#warningCount = 0;
  }
}
