// Compares the history of this node's data directory with that of its log.

import type { MonoMs } from '../../../base/brands.ts';
import { type DataNote, noteFromText, noteToText } from '../../../base/history/data-note.ts';
import { diverge, type Lineage } from '../../../base/history/lineage.ts';
import type { ReplicatedState } from '../state/state-types.ts';

export const lineageOf = ({ history, appliedIndex }: ReplicatedState): Lineage => ({ ...history, index: appliedIndex });

/** The agent keeps the note in the data directory and reports it. This class says what it should be. */
export class OwnData {
  readonly #everyMs: number;
  #text = '';
  #note: DataNote | null = null;
  /** The log has all that a majority has, and still lacks part of this note. */
  #isBeyondLog = false;
  #wanted: Readonly<{ text: string; note: DataNote; at: MonoMs }> | null = null;

  constructor(text: string, everyMs: number) {
    this.#everyMs = everyMs;
    this.noted(text);
  }

  get note(): DataNote | null {
    return this.#note;
  }

  /** Returns true if the note has changed. */
  noted(text: string): boolean {
    if (text === this.#text) return false;
    this.#text = text;
    this.#note = noteFromText(text);
    this.#isBeyondLog = false;
    return true;
  }

  /** Must be called when a read barrier has passed, with the note from before it began. */
  caughtUp(state: ReplicatedState, before: DataNote | null): void {
    if (before !== null && before === this.#note) this.#isBeyondLog = before.index > state.appliedIndex;
  }

  /** True if the data has transactions of a history that this log does not have. */
  differs(state: ReplicatedState): boolean {
    const note = this.#note;
    if (note === null) return false;
    return diverge(note, lineageOf(state)) || (this.#isBeyondLog && note.index > state.appliedIndex);
  }

  /** Returns the note while the log has yet to reach it, as after a crash or with a new store. */
  awaited(state: ReplicatedState): DataNote | null {
    const note = this.#note;
    return note !== null && note.index > state.appliedIndex && !diverge(note, lineageOf(state)) ? note : null;
  }

  /**
   * Returns the note for data that follows this log, or '' if the present one must stay. It ends at the last
   * transaction, so a log that has lost only renewals of the lease still fits the data.
   */
  wanted(state: ReplicatedState, now: MonoMs): string {
    const { history, lastTransactionIndex, lastCommitAt, gtidSet } = state;
    if (history.id === '' || this.differs(state) || this.awaited(state) !== null) return '';
    const index = Math.max(lastTransactionIndex, history.since);
    const last = this.#wanted;
    if (last?.note.index === index) return last.text;
    const mark = history.marks.findLast(({ instance }) => instance <= index);
    // The log has forgotten that mark, and the note from that time stays right.
    if (mark === undefined) return '';
    if (last !== null && last.note.marks[0]?.instance === mark.instance && now - last.at < this.#everyMs)
      return last.text;
    const note = { ...history, marks: [mark], index, transactions: gtidSet.count(), lastCommitAt };
    this.#wanted = { text: noteToText(note), note, at: now };
    return this.#wanted.text;
  }
}
