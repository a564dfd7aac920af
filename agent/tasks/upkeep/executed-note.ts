// Notes which GTIDs mysqld has on disk, because it may forget some of them (recovery/prefix-holes.ts).

import { ruleHolds } from '../../../base/rules.ts';
import type { TaskContext } from '../../shared/context.ts';
import { Interval, type Task, type Work } from '../task.ts';

/** What was executed at one check is on disk by the next, because a replica's InnoDB syncs every second. */
const EVERY_MS = 20_000;

export class ExecutedNote implements Task {
  readonly #context: TaskContext;
  readonly #interval: Interval;
  #executed: Readonly<{ pid: number; gtids: string }> = { pid: 0, gtids: '' };
  /** The last note, with the mysqld that it is about. */
  #noted = '';

  constructor(context: TaskContext) {
    this.#context = context;
    this.#interval = new Interval(context.clock, EVERY_MS);
  }

  /**
   * A replica forgets the GTIDs of XA PREPAREs. An unsynced master forgets those of statements that change nothing in
   * InnoDB.
   */
  due(): Work | null {
    const { views, watch } = this.#context;
    const mayForget = (views.view?.xa?.last ?? '') !== '' || (watch.unsynced && ruleHolds('master-saves-its-gtids'));
    return mayForget ? this.#interval.due(() => this.#note()) : null;
  }

  async #note(): Promise<void> {
    const { server, watch } = this.#context;
    const before = this.#executed;
    this.#executed = { pid: watch.pid ?? 0, gtids: watch.probe?.gtidExecuted ?? '' };
    const note = `${before.pid} ${before.gtids}`;
    if (before.gtids === '' || before.pid !== this.#executed.pid || note === this.#noted) return;
    await server.note(before.gtids);
    this.#noted = note;
  }
}
