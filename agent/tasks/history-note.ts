// Keeps the note that says from which history the data comes (base/history/data-note.ts).

import type { TaskContext } from '../shared/context.ts';
import { Interval, type Task, type Work } from './task.ts';

/** A write that fails is repeated after this time. */
const AGAIN_MS = 1_000;

export class HistoryNoteKeeper implements Task {
  readonly #context: TaskContext;
  readonly #interval: Interval;

  constructor(context: TaskContext) {
    this.#context = context;
    this.#interval = new Interval(context.clock, AGAIN_MS);
  }

  due(): Work | null {
    const { views, server } = this.#context;
    const { history, agent } = views.view ?? {};
    const note = history?.note ?? '';
    if (note === '' || note === server.history.text) return null;
    // The view must have been made for this data. A fresh clone gets its note once the re-clone has accepted it.
    if (agent?.historyNote !== server.history.text || agent.cloneBase) return null;
    return this.#interval.due(async () => {
      await server.history.save(note);
      this.#interval.nextIn(0);
    });
  }
}
