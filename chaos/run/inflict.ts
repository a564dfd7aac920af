import { setTimeout as pause } from 'node:timers/promises';
import { reasonOf } from '../../base/errors.ts';
import type { HistoryWriter } from '../history/write.ts';
import { type ChaosTarget, NotNow } from '../target/target.ts';
import { type Begun, Injector } from './inject.ts';
import type { Planned } from './schedule.ts';

// This file runs a fault schedule against a target and records each fault in the history.

export type InflictOptions = Readonly<{
  target: ChaosTarget;
  schedule: readonly Planned[];
  writer: HistoryWriter;
  say: (line: string) => void;
  /** Tells whether writes have stopped, and it is not known yet if they will resume in time. */
  isUndecided?: () => boolean;
  /** When this is aborted, no more faults begin, and the active ones are ended. */
  signal?: AbortSignal;
}>;

/** A delayed fault may still begin up to this long after the end of the schedule. */
const LATE_MS_MAX = 30_000;
/** One fault in this many ends on time in any case, because healing in the middle of a failover needs testing too. */
const PUNCTUAL_ONE_IN = 4;
const LOOK_MS = 100;

/**
 * Injects each fault at its scheduled time. A fault waits for the end of the previous one only if the schedule says so.
 * A fault that was slow to inject still lasts as long as planned. If the target cannot take a fault at that moment
 * (NotNow), the fault is recorded as missed. Any other failure to inject it also fails the run.
 *
 * If writes have stopped when a fault is due to end, it lasts until they resume or the recovery time is exceeded, and
 * the next fault waits. Otherwise the healing would hide that the cluster does not recover by itself.
 */
export async function inflict({ target, schedule, writer, say, signal, isUndecided }: InflictOptions): Promise<void> {
  const injector = new Injector(target);
  const began = performance.now();
  const now = (): number => performance.now() - began;
  const latest = Math.max(...schedule.map(({ endMs }) => endMs)) + LATE_MS_MAX;
  const until = async (at: number): Promise<void> => {
    const left = at - now();
    if (left > 0) await pause(left, undefined, signal === undefined ? {} : { signal }).catch(() => {});
  };
  const untilDecided = async (): Promise<void> => {
    while (signal?.aborted !== true && isUndecided?.()) await pause(LOOK_MS);
  };
  let overtime = Promise.resolve();
  const running: Promise<void>[] = [];
  let made = 0;
  for (const planned of schedule) {
    await until(planned.beginMs);
    await overtime;
    if (signal?.aborted === true) break;
    if (now() > latest) {
      missed(planned, 'the run ended before this fault was due');
      continue;
    }
    running.push(one(planned));
    // An instantaneous fault changes which nodes are up, so it must finish before the next fault picks its node.
    if (planned.endMs === planned.beginMs) await running.at(-1);
  }
  await Promise.all(running);
  if (made === 0 && schedule.length > 0 && signal?.aborted !== true)
    found(`none of ${schedule.length} faults was made`);

  function found(text: string): void {
    writer.write({ type: 'found', time: writer.now(), text });
  }

  function missed({ id, kind }: Planned, why: string, time = writer.now()): void {
    say(`${kind}: not made: ${why}`);
    writer.write({ type: 'missed', time, id, kind, why });
  }

  async function one(planned: Planned): Promise<void> {
    const { id, kind } = planned;
    const time = writer.now();
    let begun: Begun;
    try {
      begun = await injector.begin(planned);
    } catch (error) {
      const why = reasonOf(error);
      missed(planned, why, time);
      if (!(error instanceof NotNow)) found(`fault ${id}, ${kind}, could not be made: ${why}`);
      return;
    }
    made += 1;
    const { detail, harm } = begun;
    say(`${Math.round(time / 1e9)} s: ${kind}, ${detail}`);
    writer.write({ type: 'fault', time, id, kind, phase: 'begin', detail, harm, made: writer.now() });
    await until(now() + planned.endMs - planned.beginMs);
    if (planned.endMs > planned.beginMs && planned.draw % PUNCTUAL_ONE_IN !== 0) {
      overtime = untilDecided();
      await overtime;
    }
    await begun.end().catch((error: unknown) => found(`fault ${id}, ${kind}, could not be ended: ${reasonOf(error)}`));
    writer.write({ type: 'fault', time: writer.now(), id, kind, phase: 'end', detail });
  }
}
