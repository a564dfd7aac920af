// Remembers which server holds the warnings and row counts of a session's last statement.

import type { BackendSession } from '../connections/backend-session.ts';

export class LastStatement {
  #ranOn: BackendSession | 'nowhere' | 'a lost server' = 'nowhere';
  /** Where a statement has been prepared since then. Preparing replaces the warnings, but not the row counts. */
  #preparedOn: BackendSession | null = null;
  /** The port's own error for the last command, which no server lists in SHOW WARNINGS yet. */
  #ownError: Buffer | null = null;
  #warningCount = 0;
  /** The server whose OK packets repeat that count by themselves. */
  #countedBy: BackendSession | null = null;

  /** The server that knows what a statement asks about its predecessor. */
  serverFor(asksWarnings: boolean): BackendSession | 'nowhere' | 'a lost server' {
    return (asksWarnings ? this.#preparedOn : null) ?? this.#ranOn;
  }

  get warningCount(): number {
    return this.#warningCount;
  }

  isCountedBy(backend: BackendSession): boolean {
    return backend === this.#countedBy;
  }

  ranOn(backend: BackendSession): void {
    this.#ranOn = backend;
    this.#preparedOn = null;
  }

  preparedOn(backend: BackendSession): void {
    this.#preparedOn = backend;
  }

  counted(warnings: number): void {
    this.#warningCount = warnings;
  }

  countedBy(backend: BackendSession | null): void {
    this.#countedBy = backend;
  }

  /** The port itself has answered a command with this ERR packet. */
  refused(err: Buffer): void {
    this.#ownError = err;
    this.#countedBy = null;
    this.#warningCount = 1;
  }

  takeOwnError(): Buffer | null {
    const err = this.#ownError;
    this.#ownError = null;
    return err;
  }

  forget(backend: BackendSession): void {
    if (this.#ranOn === backend) this.#ranOn = 'a lost server';
    if (this.#preparedOn === backend) this.#preparedOn = null;
  }

  reset(): void {
    if (this.#ranOn === 'a lost server') this.#ranOn = 'nowhere';
    this.#preparedOn = null;
    this.#ownError = null;
    this.#countedBy = null;
    this.#warningCount = 0;
  }
}
