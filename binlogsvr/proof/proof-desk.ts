// Connects the master's background check, which runs in another process, with the log and with a switchover.

import type { Clock } from '../../base/ports.ts';
import type { ProofNews, ProofNewsRequest } from '../../proto/binlogsvr-types.ts';
import { isSameData } from '../../proto/view-progress.ts';
import { Conditions } from '../core/conditions.ts';

export type ProofDeskPort = Readonly<{ clock: Clock; definedAt: () => number; unproved: () => readonly number[] }>;

export class ProofDesk {
  readonly #port: ProofDeskPort;
  readonly #conditions = new Conditions();
  #lastId = 0;
  #demand = 0;
  #answered = 0;

  constructor(port: ProofDeskPort) {
    this.#port = port;
  }

  /** Until the result is disposed of, the check works without rests. */
  demand(): Disposable {
    this.#lastId = Math.max(this.#lastId + 1, Math.floor(this.#port.clock.wall()));
    const set = (id: number): void => {
      this.#demand = id;
      this.poke();
    };
    set(this.#lastId);
    return { [Symbol.dispose]: () => set(0) };
  }

  /** Since the demand, the check has compared the tables that can differ without DDL. */
  get isAnswered(): boolean {
    return this.#answered === this.#demand;
  }

  /** Waits until the news differs from what the check knows, but for at most `ms`. */
  async news({ known, answered }: ProofNewsRequest, ms: number): Promise<ProofNews> {
    const { clock, definedAt, unproved } = this.#port;
    this.#answered = Math.max(this.#answered, answered);
    const news = (): ProofNews => ({ definedAt: definedAt(), unproved: unproved(), demand: this.#demand });
    const deadline = clock.now() + ms;
    const cancel = clock.after(ms + 1, () => this.poke());
    await this.#conditions.wait(() => !isSameData(news(), known), deadline).finally(cancel);
    return news();
  }

  poke(): void {
    this.#conditions.poke(this.#port.clock.now());
  }

  close(): void {
    this.#conditions.close();
  }
}
