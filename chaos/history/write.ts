import { createWriteStream, type WriteStream } from 'node:fs';
import type { HistoryEvent, HistoryHeader } from './event.ts';

// This file writes the history of a chaos run to disk.

/** Lines are written in chunks of about this size, so that a busy run does not pay for one write per line. */
const CHUNK_CHARS = 64 * 1024;
const FLUSH_MS = 500;

/** Writes a history. All clients take their times from `now`, so they share one monotonic clock. */
export class HistoryWriter {
  readonly #stream: WriteStream;
  readonly #startedAt = process.hrtime.bigint();
  readonly #hear: (event: HistoryEvent) => void;
  #pending = '';
  #failure: Error | null = null;
  readonly #timer: NodeJS.Timeout;

  /** `hear` is called with every event as it is written. */
  constructor(file: string, header: Omit<HistoryHeader, 'type' | 'version'>, hear: (event: HistoryEvent) => void) {
    this.#hear = hear;
    this.#stream = createWriteStream(file, { flags: 'wx', mode: 0o600 });
    this.#stream.on('error', (error) => {
      this.#failure = error;
    });
    this.#timer = setInterval(() => this.#flush(), FLUSH_MS);
    this.write({ type: 'history', version: 1, ...header });
  }

  /** Returns the nanoseconds since the run began. */
  now(): number {
    return Number(process.hrtime.bigint() - this.#startedAt);
  }

  /** Appends an event. @throws the I/O error of an earlier write, if one failed */
  write(event: HistoryEvent): void {
    if (this.#failure !== null) throw this.#failure;
    this.#hear(event);
    this.#pending += `${JSON.stringify(event)}\n`;
    if (this.#pending.length >= CHUNK_CHARS) this.#flush();
  }

  async close(): Promise<void> {
    clearInterval(this.#timer);
    this.#flush();
    await new Promise<void>((resolve) => this.#stream.end(() => resolve()));
    if (this.#failure !== null) throw this.#failure;
  }

  #flush(): void {
    if (this.#pending !== '') this.#stream.write(this.#pending);
    this.#pending = '';
  }
}
