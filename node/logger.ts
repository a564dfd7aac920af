import { writeSync } from 'node:fs';
import { pino } from 'pino';
import { levelOf } from '../base/journal.ts';
import type { Logger } from '../base/ports.ts';
import type { JournalFile } from '../observe/journal/journal-file.ts';
import { onLevel, startLevel } from '../observe/log-level.ts';

// This file creates the loggers of a node's processes.

/** The formatter is loaded only if stdout is a terminal, as when `phxsql node` is run by hand. */
const pretty = process.stdout.isTTY ? (await import('pino-pretty')).default : null;

/** This much is buffered while the log's disk is full. Further lines are lost. */
const LOG_WAITING_BYTES_MAX = 64 * 1024;

/**
 * Creates a component's logger. It writes JSON lines to stdout, which the supervisor has pointed at
 * DIR/log/<component>.log, or readable text on a terminal. Writes are synchronous, so the last lines of a process that
 * dies are kept. `fd` is for a process whose stdout belongs to a person. Events also go to `journal`.
 */
export function createLogger(component: string, node: number, fd = 1, journal: JournalFile | null = null): Logger {
  const level = startLevel();
  const log = pino(
    {
      base: { node, component, pid: process.pid },
      level,
      timestamp: pino.stdTimeFunctions.isoTime,
      formatters: { level: (label) => ({ level: label }) },
    },
    fd === 1 && pretty !== null
      ? pretty({ destination: fd, sync: true, ignore: 'pid', singleLine: true })
      : new LineWriter(fd),
  );
  const at =
    (name: 'debug' | 'info' | 'warn' | 'error') =>
    (message: string, fields: Readonly<Record<string, unknown>> = {}): void =>
      log[name](fields, message);
  onLevel(component, (wanted) => {
    log.level = wanted;
  });
  return {
    debug: at('debug'),
    info: at('info'),
    warn: at('warn'),
    error: at('error'),
    event: (kind, message, fields = {}) => {
      log[levelOf(kind)]({ event: kind, ...fields }, message);
      journal?.record(kind, message, fields);
    },
  };
}

/** Writes synchronously. A full disk loses log lines, but never ends the process. */
class LineWriter {
  readonly #fd: number;
  #waiting: Buffer = Buffer.alloc(0);

  constructor(fd: number) {
    this.#fd = fd;
  }

  write(line: string): void {
    const bytes = Buffer.from(line);
    if (this.#waiting.length + bytes.length <= LOG_WAITING_BYTES_MAX)
      this.#waiting = Buffer.concat([this.#waiting, bytes]);
    try {
      while (this.#waiting.length > 0) this.#waiting = this.#waiting.subarray(writeSync(this.#fd, this.#waiting));
    } catch {
      // The next line tries again.
    }
  }
}
