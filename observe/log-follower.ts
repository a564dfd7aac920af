// Copies what a node's processes write to their log files to one output, such as that of a container.

import { type FSWatcher, watch } from 'node:fs';
import { join } from 'node:path';
import { atNextBeat } from '../base/heartbeat.ts';
import type { Clock } from '../base/ports.ts';
import { type LogLine, readLogs } from './log-reader.ts';

const READ_EVERY_MS = 500;
/** Some file systems report no changes, so the files are read this often in any case. */
const UNREPORTED_MS = 5000;

/** The files stay the record, so `phxsql logs` works as everywhere else. Lines from before the start are left out. */
export class LogFollower {
  /** Returns true if there may be more to read. */
  readonly #read: () => Promise<boolean>;
  readonly #folder: string;
  readonly #clock: Clock;
  #reading: Promise<void> = Promise.resolve();
  #cancel: () => void = () => {};
  #watcher: FSWatcher | null = null;
  #restsUntil = 0;
  #closed = false;

  private constructor(read: () => Promise<boolean>, folder: string, clock: Clock) {
    this.#folder = folder;
    this.#read = read;
    this.#clock = clock;
    this.#follow();
  }

  static async start(dataDir: string, node: number, clock: Clock, write: (text: string) => void): Promise<LogFollower> {
    let { cursor } = await readLogs(dataDir, { lines: 0, process: '', cursor: '' });
    const read = async (): Promise<boolean> => {
      // After an error the next read begins at the same place.
      const page = await readLogs(dataDir, { lines: 0, process: '', cursor }).catch(() => null);
      if (page === null) return true;
      cursor = page.cursor;
      if (page.lines.length > 0) write(page.lines.map((line) => `${jsonOf(line, node)}\n`).join(''));
      return page.lines.length > 0;
    };
    return new LogFollower(read, join(dataDir, 'log'), clock);
  }

  /** Writes the last lines. */
  async close(): Promise<void> {
    this.#closed = true;
    this.#cancel();
    this.#watcher?.close();
    await this.#reading;
    await this.#read();
  }

  #follow(): void {
    if (this.#closed) return;
    this.#cancel = atNextBeat(this.#clock, READ_EVERY_MS, () => {
      this.#reading = this.#readIfChanged().then(() => this.#follow());
    });
  }

  /** A read opens every file, which would be most of the work of an idle supervisor. */
  async #readIfChanged(): Promise<void> {
    const now = this.#clock.now();
    if (now < this.#restsUntil) return;
    this.#watcher ??= this.#watch();
    if (this.#watcher !== null) this.#restsUntil = now + UNREPORTED_MS;
    if (await this.#read()) this.#restsUntil = 0;
  }

  /** Returns null if the folder does not exist yet, or the host has no watches left. */
  #watch(): FSWatcher | null {
    try {
      return watch(this.#folder, () => {
        this.#restsUntil = 0;
      }).on('error', () => {
        this.#watcher = null;
      });
    } catch {
      return null;
    }
  }
}

/** Our own processes log JSON. Any other line, such as one of mysqld, gets the same fields. */
function jsonOf({ at, process, text }: LogLine, node: number): string {
  if (text.startsWith('{"level":')) return text;
  const level = /\[(?:ERROR|Error)\]/.test(text) ? 'error' : text.includes('[Warning]') ? 'warn' : 'info';
  return JSON.stringify({ level, time: new Date(at).toISOString(), node, component: process, msg: text });
}
