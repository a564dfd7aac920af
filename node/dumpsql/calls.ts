// Carries the calls of dumpsql to binlogsvr, and their answers back.

import { withDeadline } from '../../base/async.ts';
import { PhxError, reasonOf } from '../../base/errors.ts';
import type { Clock } from '../../base/ports.ts';
import type { Replicas } from '../../proxy/source/snapshot-locks.ts';
import type { Answer, Call, SessionCalls } from './messages.ts';

/** binlogsvr has shorter limits of its own, so this one only matters when an answer is lost. */
const CALL_MS_MAX = 60_000;

type Methods = Pick<SessionCalls, keyof SessionCalls> & Pick<Replicas, keyof Replicas>;

/** The side of dumpsql. */
export class Caller {
  readonly #send: (call: Call) => void;
  readonly #clock: Clock;
  readonly #open = new Map<string, (answer: Answer) => void>();

  constructor(send: (call: Call) => void, clock: Clock) {
    this.#send = send;
    this.#clock = clock;
  }

  /** Returns a function that calls `method` in binlogsvr, for the session with that key. */
  method<M extends keyof Methods>(key: number | null, method: M): Methods[M] {
    return ((...args: readonly unknown[]) => this.#call({ key, method, args })) as Methods[M];
  }

  answered(answer: Answer): void {
    this.#open.get(answer.ticket)?.(answer);
  }

  async #call(call: Omit<Call, 'kind' | 'ticket'>): Promise<unknown> {
    const ticket = crypto.randomUUID();
    const answer = new Promise<Answer>((resolve) => this.#open.set(ticket, resolve));
    this.#send({ kind: 'call', ticket, ...call });
    const { value, error } = await withDeadline(this.#clock, CALL_MS_MAX, 'ask binlogsvr', answer).finally(() =>
      this.#open.delete(ticket),
    );
    if (error === undefined) return value;
    throw error.code === null ? new Error(error.message) : new PhxError(error.code, error.message);
  }
}

/** The side of binlogsvr. `target` is undefined if the client has left. Never rejects. */
export async function answerCall(
  { ticket, method, args }: Call,
  target: Partial<Methods> | undefined,
): Promise<Answer> {
  try {
    if (target === undefined) throw new PhxError('CANCELLED', 'the client has left');
    return { kind: 'answer', ticket, value: await Reflect.apply(target[method] as () => unknown, target, args) };
  } catch (error) {
    const code = error instanceof PhxError ? error.code : null;
    return { kind: 'answer', ticket, error: { code, message: reasonOf(error) } };
  }
}
