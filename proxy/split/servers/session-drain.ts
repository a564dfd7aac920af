// Takes one client's session off a master that is about to switch over.

import { reasonOf } from '../../../base/errors.ts';
import type { Departure } from '../../routing/idle-sweep.ts';
import type { BackendSession } from '../connections/backend-session.ts';
import { askLastResults } from '../state/last-results.ts';
import { readPendingState } from '../state/master-reports.ts';
import type { SessionState } from '../state/session-state.ts';
import type { ServersHost } from './host.ts';

/** What the drain needs from the MasterLink. */
export interface DrainedLink {
  readonly session: BackendSession | null;
  /** Whether the session is known to have open work (base/messages/drain.ts). */
  readonly hasOpenWork: boolean;
  /** It may have some that only `askForLocks` would find. */
  readonly mustAskForLocks: boolean;
  askForLocks(): Promise<void>;
  lostInUse(session: BackendSession): void;
}

/**
 * During a drain, a session on the master is treated by what it holds:
 *
 *   open work                 Its commands pass until the work has ended or the drain is overdue.
 *   state that cannot move    Its commands wait. It ends with the master, or goes on if the switchover is undone.
 *   neither                   It leaves the master. Its commands wait, and then open a session on whoever is master.
 *
 * A command that waits has not been sent anywhere, so it cannot run twice. Leaving takes queries in the session, so
 * whoever may use that session does so between `claim` and `release`.
 */
export class SessionDrain {
  readonly #host: ServersHost;
  readonly #client: SessionState;
  readonly #link: DrainedLink;
  /** The login has the first claim. */
  #claimed = true;
  #leaving: Promise<void> | null = null;
  #onDrained: (() => void) | null = null;

  constructor(host: ServersHost, client: SessionState, link: DrainedLink) {
    this.#host = host;
    this.#client = client;
    this.#link = link;
  }

  /** Whether a command for the master has to wait. */
  get holds(): boolean {
    const { drain } = this.#host;
    return drain !== null && (drain.overdue || !this.#link.hasOpenWork);
  }

  get leaving(): boolean {
    return this.#leaving !== null;
  }

  /** Returns a promise to wait for if the session is just leaving its master. */
  claim(): Promise<void> | null {
    this.#claimed = true;
    return this.#leaving;
  }

  release(): void {
    this.#claimed = false;
    this.advance();
  }

  /** Resolves once the drain need not wait for this session. A later call replaces an earlier one. */
  drained(): Promise<void> {
    return new Promise((resolve) => {
      this.#onDrained = resolve;
      this.advance();
    });
  }

  /** Called when the view has changed, or the session on the master has ended. */
  advance(): void {
    if (this.#leaving !== null) return;
    const master = this.#host.drain === null ? null : this.#link.session;
    if (master !== null && (this.#claimed || !this.holds)) return;
    if (master !== null && (this.#canMove || this.#link.mustAskForLocks)) {
      void this.#beginToLeave(master, this.#link.askForLocks());
      return;
    }
    this.#onDrained?.();
    this.#onDrained = null;
  }

  /** Lets an idle session leave before the drain. If its client comes back meanwhile, it gets a new session there. */
  departure(idleSince: number): Departure | null {
    const master = this.#link.session;
    if (master === null) return null;
    const looksIdle = (): boolean =>
      this.#link.session === master && master.usedAt <= idleSince && !this.#claimed && !this.leaving && this.#canMove;
    if (!looksIdle()) return null;
    // mysqld's answer stays true for as long as the client sends it nothing.
    const state = this.#host.sessionStates.of(master.target.node, master.connection.greeting.connectionId);
    return async () => {
      if ((await state) === 'idle' && looksIdle()) await this.#beginToLeave(master, Promise.resolve());
    };
  }

  #beginToLeave(master: BackendSession, locksAreKnown: Promise<void>): Promise<void> {
    this.#leaving = locksAreKnown
      .then(() => this.#leave(master))
      .then(() => {
        this.#leaving = null;
        this.advance();
      });
    return this.#leaving;
  }

  get #canMove(): boolean {
    return !this.#link.hasOpenWork && this.#client.whyEndsWithMaster === '';
  }

  /** Never rejects. Afterwards the session has either left, or is known to be unable to. */
  async #leave(master: BackendSession): Promise<void> {
    const client = this.#client;
    try {
      if (!this.#canMove || this.#link.session !== master) return;
      // A statement that failed may have opened a transaction or changed the session without saying so.
      const rowCountCleared = client.unreported !== false || master.rowCountCleared;
      await readPendingState(client, master, true);
      if (!this.#canMove) return;
      const results = await askLastResults(master, { rowCountCleared, warns: client.lastStatement.mayHaveWarnings });
      if (results.heldLocks) {
        client.leave('', 'a trigger or view had taken a named lock');
        return master.connection.fail('it is switching over');
      }
      await client.lostLocks.leavesUnlocked(master);
      if (client.hasUnknownSettings) await readPendingState(client, master);
      if (!this.#canMove) return;
      client.keep(master, results);
      this.#link.lostInUse(master);
      master.connection.close();
    } catch (error) {
      if (master.lost === null) client.leave('', `the state of the session could not be read (${reasonOf(error)})`);
      else master.connection.onLost(master.lost, null, false);
    }
  }
}
