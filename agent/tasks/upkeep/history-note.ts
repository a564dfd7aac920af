// Keeps the note that says from which history the data comes (base/history/data-note.ts).

import { haveSameMark } from '../../../base/history/data-note.ts';
import type { TaskContext } from '../../shared/context.ts';
import { Interval, type Task, type Work } from '../task.ts';

/** A write that fails is repeated after this time. */
const AGAIN_MS = 1_000;

export class HistoryNoteKeeper implements Task {
  readonly #context: TaskContext;
  readonly #interval: Interval;
  /** The last note that this agent wrote. Its mere progress is not reported. */
  #saved: string | null = null;

  constructor(context: TaskContext) {
    this.#context = context;
    this.#interval = new Interval(context.clock, AGAIN_MS);
  }

  due(): Work | null {
    const { views, server } = this.#context;
    const { history, agent } = views.view ?? {};
    const note = history?.note ?? '';
    const { text } = server.history;
    if (note === '' || note === text) return null;
    // The view must have been made for this data. A fresh clone gets its note once the re-clone has accepted it.
    const isKnown = agent?.historyNote === text || (text === this.#saved && haveSameMark(agent?.historyNote, text));
    if (!isKnown || agent?.cloneBase) return null;
    return this.#interval.due(async () => {
      await server.history.save(note);
      this.#saved = note;
      this.#interval.nextIn(0);
    });
  }
}
