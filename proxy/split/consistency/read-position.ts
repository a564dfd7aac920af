// Keeps the position in the log that one client has reached, so that it never sees older data afterwards.

import { Watermark } from './watermark.ts';

/**
 * A server may answer a client only once it has executed `seen`: everything that the client has written or may have
 * read. Servers list their executed GTIDs in OK packets, but not in EOF or ERR packets. After such an answer `seen` may
 * be too low, and the two states say whom to ask. This class does no I/O. statement/wait-for-position.ts asks and waits.
 *
 *   master:    reported ◄──► unreported            Ask the master before a replica answers.
 *
 *   replica:   reported ◄──► unreported            Ask that replica before another server answers.
 *                  ▲             │ it is gone
 *                  └───────── lost unreported      Ask where the log ends before any server answers.
 */
export class ReadPosition {
  #seen = Watermark.NONE;
  #login: Watermark | null = null;
  #master: 'reported' | 'unreported' = 'reported';
  #replica: 'reported' | 'unreported' | 'lost unreported' = 'reported';

  get seen(): Watermark {
    return this.#seen;
  }

  /** It covers the privileges that the client got at its login. It is null until a master has told. */
  get login(): Watermark | null {
    return this.#login;
  }

  loggedInAt(executed: Watermark): void {
    this.#login = executed;
  }

  get master(): 'reported' | 'unreported' {
    return this.#master;
  }

  get replica(): 'reported' | 'unreported' | 'lost unreported' {
    return this.#replica;
  }

  /** `executed` is null if the master's answer did not list its GTIDs. */
  masterAnswered(executed: Watermark | null): void {
    this.#master = executed === null ? 'unreported' : 'reported';
    if (executed !== null) this.include(executed);
  }

  /** The session's replica has listed its GTIDs. That says nothing about a replica that was lost before. */
  replicaReported(executed: Watermark): void {
    this.include(executed);
    if (this.#replica === 'unreported') this.#replica = 'reported';
  }

  /** A replica has sent rows without its GTIDs. */
  replicaShowedRows(): void {
    if (this.#replica === 'reported') this.#replica = 'unreported';
  }

  replicaLost(): void {
    if (this.#replica === 'unreported') this.#replica = 'lost unreported';
  }

  /** The end of the log covers whatever any replica has shown so far. */
  logEndsAt(end: Watermark): void {
    this.include(end);
    this.#replica = 'reported';
  }

  include(position: Watermark): void {
    this.#seen = this.#seen.with(position);
  }
}
