// Asks mysqld in a drain whether a session holds locks, because its answers to the client do not show that.

import { delay } from '../../../base/async.ts';
import type { BackendSession } from '../connections/backend-session.ts';
import type { ServersHost } from './host.ts';

/** mysqld still shows a statement for a moment after its answer. The pause before the next question doubles up to this. */
const ASK_AGAIN_MS_MAX = 100;

type Question = { readonly session: BackendSession; readonly answered: Promise<void>; holds: boolean | null };

/** An answer stays true until the client runs its next statement on the master. */
export class HeldLocks {
  readonly #host: ServersHost;
  #last: Question | null = null;

  constructor(host: ServersHost) {
    this.#host = host;
  }

  /** Returns null until mysqld has been asked. If it could not tell, the port goes by what it knows itself. */
  existOn(session: BackendSession): boolean | null {
    return this.#last?.session === session ? this.#last.holds : null;
  }

  /** Never rejects. */
  ask(session: BackendSession): Promise<void> {
    if (this.#last?.session === session) return this.#last.answered;
    const answered = this.#isOpen(session).then((holds) => {
      question.holds = holds;
    });
    const question: Question = { session, answered, holds: null };
    this.#last = question;
    return answered;
  }

  mayHaveChanged(): void {
    this.#last = null;
  }

  async #isOpen(session: BackendSession): Promise<boolean> {
    const { sessionStates, clock } = this.#host;
    for (let ms = 1; session.lost === null; ms = Math.min(2 * ms, ASK_AGAIN_MS_MAX)) {
      const state = await sessionStates.of(session.target.node, session.connection.greeting.connectionId);
      if (state !== 'running') return state === 'open';
      await delay(clock, ms);
    }
    return false;
  }
}
