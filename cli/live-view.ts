import type { ClusterStatus } from '../observe/status/status.ts';
import { type Paint, paintFor } from './output.ts';
import { StatusChanges } from './status-changes.ts';
import { painted, statusLines } from './status-text.ts';

// This file shows a cluster's status on the terminal while it changes.

/** The size of a terminal that reports 0. */
const WIDTH = 80;
const HEIGHT = 24;

/** Shows a cluster's status continuously: as a table that is redrawn on a terminal, or else as one line per change. */
export class LiveView {
  readonly #out: NodeJS.WriteStream;
  readonly #paint: Paint;
  readonly #where: string;
  #linesShown = 0;
  readonly #changes = new StatusChanges();

  /** `where` is appended to the commands that the view suggests. */
  constructor(out: NodeJS.WriteStream, where = '') {
    this.#where = where;
    this.#out = out;
    this.#paint = paintFor(out);
  }

  show(status: ClusterStatus): void {
    if (!this.#out.isTTY) {
      const line = this.#changes.next(status);
      if (line !== null) this.#out.write(`${line}\n`);
      return;
    }
    const { columns, rows } = this.#out;
    // Lines that have scrolled out of sight cannot be redrawn, and the cursor needs a line too.
    const lines = statusLines(status, this.#where)
      .slice(0, Math.max(1, (rows || HEIGHT) - 1))
      .map(({ text, colour }) => painted({ text: text.slice(0, columns || WIDTH), colour }, this.#paint));
    this.#erase();
    this.#out.write(`${lines.join('\n')}\n`);
    this.#linesShown = lines.length;
  }

  /** Prints a line that stays above the table. */
  say(text: string): void {
    this.#erase();
    this.#out.write(`${text}\n`);
  }

  #erase(): void {
    if (this.#linesShown > 0) this.#out.write(`\x1b[${this.#linesShown}A\x1b[0J`);
    this.#linesShown = 0;
  }
}
