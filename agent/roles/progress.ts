// Lets planned work wait for mysqld for as long as that keeps working.

import { delay } from '../../base/async.ts';
import type { Clock } from '../../base/ports.ts';
import type { ProcessWork } from '../../base/system/process-work.ts';
import { durationText } from '../../base/text/wording.ts';
import type { AgentContext } from '../shared/context.ts';
import { MysqldUnsafeError } from '../shared/errors.ts';

/** A shutdown may sleep for ten seconds while it waits for connections. */
export const STALLED_MS = 20_000;
/** Within that time, the background threads of an idle mysqld and the agent's probes stay below these. */
const PROCESSOR_MS_MIN = STALLED_MS / 20;
const DISK_BYTES_MIN = 1024 * 1024;
const READ_EVERY_MS = 1_000;
const POLL_MS = 10;

/** No SQL shows how far a shutdown is, so this goes by what the kernel counts for the process. */
export class Progress {
  readonly #clock: Clock;
  readonly #work: () => ProcessWork | undefined;
  readonly #limitMs: number;
  readonly #began: number;

  /** `limitMs` covers all waits together. */
  constructor(clock: Clock, work: () => ProcessWork | undefined, limitMs: number) {
    this.#clock = clock;
    this.#work = work;
    this.#limitMs = limitMs;
    this.#began = clock.now();
  }

  /** `what` names the step, such as "the shutdown". @throws MysqldUnsafeError if mysqld hangs, or at the limit */
  async until(what: string, isDone: () => boolean | Promise<boolean>): Promise<void> {
    const clock = this.#clock;
    let last = { at: clock.now(), work: this.#work() };
    for (let readAt = last.at; !(await isDone()); await delay(clock, POLL_MS)) {
      if (clock.now() - readAt < READ_EVERY_MS) continue;
      readAt = clock.now();
      const work = this.#work();
      if (hasWorked(last.work, work)) last = { at: readAt, work };
      if (readAt - last.at >= STALLED_MS)
        throw new MysqldUnsafeError(`${what} made no progress for ${durationText(STALLED_MS)}`);
      if (readAt - this.#began >= this.#limitMs)
        throw new MysqldUnsafeError(`${what} had not finished after ${durationText(this.#limitMs)}`);
    }
  }

  /** Waits for a statement in the same way, and rejects if that fails. */
  async untilSettled(what: string, statement: Promise<unknown>): Promise<void> {
    let isSettled = false;
    const settle = (): void => {
      isSettled = true;
    };
    statement.then(settle, settle);
    await this.until(what, () => isSettled);
    await statement;
  }
}

export function progressOfMysqld({ clock, options, watch: { pid } }: AgentContext, limitMs: number): Progress {
  return new Progress(clock, () => (pid === null ? undefined : options.workOf?.(pid)), limitMs);
}

function hasWorked(before: ProcessWork | undefined, now: ProcessWork | undefined): boolean {
  if (before === undefined || now === undefined) return false;
  return now.processorMs - before.processorMs >= PROCESSOR_MS_MIN || now.diskBytes - before.diskBytes >= DISK_BYTES_MIN;
}
