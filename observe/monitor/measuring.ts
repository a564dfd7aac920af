import type { Clock } from '../../base/ports.ts';
import type { MeasureAnswer, MeasureQuestion, Sample } from '../metrics/measures.ts';

// This file collects the metrics of a node's processes for a scrape.

/** A process that has not sent its samples within this time is left out of the scrape. */
export const MEASURE_MS = 400;

type Round = {
  readonly number: number;
  readonly waitFor: number;
  readonly answers: MeasureAnswer[];
  readonly done: () => void;
};

/**
 * Collects the metric samples of all processes of the node, through the supervisor. Only one round runs at a time, and
 * concurrent scrapes share its result.
 */
export class Measuring {
  readonly #ask: (question: MeasureQuestion) => void;
  readonly #clock: Clock;
  #round: Round | null = null;
  #number = 0;
  #running: Promise<readonly Sample[]> | null = null;

  constructor(ask: (question: MeasureQuestion) => void, clock: Clock) {
    this.#ask = ask;
    this.#clock = clock;
  }

  /** `processes` is the number of running processes that will answer, including the supervisor. */
  samples(processes: number): Promise<readonly Sample[]> {
    this.#running ??= this.#collect(processes).finally(() => {
      this.#running = null;
    });
    return this.#running;
  }

  answered(answer: MeasureAnswer): void {
    const round = this.#round;
    if (round?.number !== answer.round) return; // A late answer would be counted twice.
    round.answers.push(answer);
    if (round.answers.length >= round.waitFor) round.done();
  }

  async #collect(waitFor: number): Promise<readonly Sample[]> {
    const { promise, resolve } = Promise.withResolvers<void>();
    this.#number += 1;
    const round: Round = { number: this.#number, waitFor, answers: [], done: resolve };
    this.#round = round;
    const cancel = this.#clock.after(MEASURE_MS, resolve);
    this.#ask({ kind: 'measure', round: round.number });
    await promise;
    cancel();
    this.#round = null;
    return round.answers.flatMap(({ samples }) => samples);
  }
}
