import { setTimeout as pause } from 'node:timers/promises';
import type { Connection } from 'mysql2/promise';
import type { HostPort } from '../../support/cluster.ts';
import { eventually } from '../../support/wait.ts';
import type { Sites } from './sites.ts';

const RECONNECT_MS = 20;
/** Hundreds of refused clients would otherwise keep this process too busy to time the writers. */
const CROWD_RECONNECT_MS = 200;
/** A run has no result if something takes longer than this. */
export const WAIT_MS_MAX = 60_000;

export type Answer = Readonly<{ at: number; tookMs: number }>;

/** Repeats a statement at one port. Like most applications, it waits for each answer, and reconnects after an error. */
export class Client implements Disposable {
  readonly answers: Answer[] = [];
  #connection: Connection | null = null;
  #lastError: unknown = 'no error';
  #isStopped = false;

  constructor(sites: Sites, at: HostPort, sql: string, paceMs: number, connectsEachTime = false) {
    void this.#run(sites, at, sql, paceMs, connectsEachTime);
  }

  /** Waits until the statement has succeeded `count` more times. */
  async untilAnswered(count: number): Promise<void> {
    const wanted = this.answers.length + count;
    await eventually(
      'a client is answered',
      () => {
        if (this.answers.length < wanted) throw this.#lastError;
        return true;
      },
      { limitMs: WAIT_MS_MAX },
    );
  }

  [Symbol.dispose](): void {
    this.#isStopped = true;
    this.#connection?.destroy();
  }

  async #run(sites: Sites, at: HostPort, sql: string, paceMs: number, connectsEachTime: boolean): Promise<void> {
    while (!this.#isStopped) {
      try {
        this.#connection = await sites.connect(at);
        while (!this.#isStopped) {
          const began = performance.now();
          await this.#connection.query(sql);
          this.answers.push({ at: performance.now(), tookMs: performance.now() - began });
          await pause(paceMs);
          if (connectsEachTime) break;
        }
      } catch (error) {
        this.#lastError = error;
      }
      this.#connection?.destroy();
      await pause(connectsEachTime ? CROWD_RECONNECT_MS : RECONNECT_MS);
    }
  }
}
