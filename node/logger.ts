import { writeSync } from 'node:fs';
import { pino } from 'pino';
import { levelOf } from '../base/journal.ts';
import type { Logger } from '../base/ports.ts';
import type { JournalFile } from './journal/journal-file.ts';
import { onLevel, startLevel } from './log-level.ts';

/** For people only: loaded where stdout is a terminal (phxsql node, by hand). */
const pretty = process.stdout.isTTY ? (await import('pino-pretty')).default : null;

/** Lines that wait while the disk of the log is full; what comes beyond them is lost. */
const LOG_WAITING_BYTES_MAX = 64 * 1024;

/**
 * A component's log: JSON lines (on a terminal, for people: pino-pretty) on stdout, which its supervisor has pointed at DIR/log/<component>.log. Written at once, so
 * that the last words of a process that dies are there. `fd` for a process whose stdout is a person's. Events go into the
 * journal, too, if there is one.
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

/** Writes at once. A disk that is full costs log lines, never the process that would have written them. */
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
      // the next line tries again
    }
  }
}
