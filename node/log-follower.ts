// Copies what a node's processes write to their log files to one output, such as that of a container.

import { atNextBeat } from '../base/heartbeat.ts';
import type { Clock } from '../base/ports.ts';
import { type LogLine, readLogs } from './log-reader.ts';

const READ_EVERY_MS = 500;

/** The files stay the record, so `phxsql logs` works as everywhere else. Lines from before the start are left out. */
export class LogFollower {
  readonly #read: () => Promise<void>;
  readonly #clock: Clock;
  #reading: Promise<void> = Promise.resolve();
  #cancel: () => void = () => {};
  #closed = false;

  private constructor(read: () => Promise<void>, clock: Clock) {
    this.#read = read;
    this.#clock = clock;
    this.#follow();
  }

  static async start(dataDir: string, node: number, clock: Clock, write: (text: string) => void): Promise<LogFollower> {
    let { cursor } = await readLogs(dataDir, { lines: 0, process: '', cursor: '' });
    const read = async (): Promise<void> => {
      // After an error the next read begins at the same place.
      const page = await readLogs(dataDir, { lines: 0, process: '', cursor }).catch(() => null);
      if (page === null) return;
      cursor = page.cursor;
      if (page.lines.length > 0) write(page.lines.map((line) => `${jsonOf(line, node)}\n`).join(''));
    };
    return new LogFollower(read, clock);
  }

  /** Writes the last lines. */
  async close(): Promise<void> {
    this.#closed = true;
    this.#cancel();
    await this.#reading;
    await this.#read();
  }

  #follow(): void {
    if (this.#closed) return;
    this.#cancel = atNextBeat(this.#clock, READ_EVERY_MS, () => {
      this.#reading = this.#read().then(() => this.#follow());
    });
  }
}

/** Our own processes log JSON. Any other line, such as one of mysqld, gets the same fields. */
function jsonOf({ at, process, text }: LogLine, node: number): string {
  if (text.startsWith('{"level":')) return text;
  const level = /\[(?:ERROR|Error)\]/.test(text) ? 'error' : text.includes('[Warning]') ? 'warn' : 'info';
  return JSON.stringify({ level, time: new Date(at).toISOString(), node, component: process, msg: text });
}
