// Lets binlogsvr ask the node's proxy workers for their sessions. The supervisor passes the messages on.

import type { ProxySession, ProxySessions } from '../../base/messages/proxy-session.ts';
import type { Clock } from '../../base/ports.ts';

export type SessionsQuestion = Readonly<{ kind: 'listSessions'; round: string }>;
export type SessionsAnswer = Readonly<{ kind: 'sessions'; round: string; sessions: readonly ProxySession[] }>;

export const isSessionsQuestion = (message: unknown): message is SessionsQuestion =>
  (message as Partial<SessionsQuestion> | null)?.kind === 'listSessions';

export const isSessionsAnswer = (message: unknown): message is SessionsAnswer =>
  (message as Partial<SessionsAnswer> | null)?.kind === 'sessions';

/** The workers get this share of a call's time, so that the answers of the others arrive even if one is frozen. */
const WORKERS_SHARE = 0.5;

export class WorkerSessions {
  readonly #workers: number;
  readonly #send: (question: SessionsQuestion) => void;
  readonly #clock: Clock;
  readonly #rounds = new Map<string, (sessions: readonly ProxySession[]) => void>();

  constructor(workers: number, send: (question: SessionsQuestion) => void, clock: Clock) {
    this.#workers = workers;
    this.#send = send;
    this.#clock = clock;
  }

  async list(timeoutMs: number): Promise<ProxySessions> {
    if (this.#workers === 0) return { sessions: [], silentWorkers: 0 };
    const round = crypto.randomUUID();
    const answers: (readonly ProxySession[])[] = [];
    const done = Promise.withResolvers<void>();
    this.#rounds.set(round, (sessions) => {
      if (answers.push(sessions) === this.#workers) done.resolve();
    });
    const cancel = this.#clock.after(timeoutMs * WORKERS_SHARE, done.resolve);
    this.#send({ kind: 'listSessions', round });
    await done.promise;
    cancel();
    this.#rounds.delete(round);
    return { sessions: answers.flat(), silentWorkers: this.#workers - answers.length };
  }

  /** Takes any message from the supervisor, and ignores all but the answers that are still awaited. */
  receive(message: unknown): void {
    if (isSessionsAnswer(message)) this.#rounds.get(message.round)?.(message.sessions);
  }
}
