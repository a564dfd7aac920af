/** Keeps writes out of one table of a running source for a moment, whatever becomes of this process. */
import type { ConnectionOptions } from 'mysql2/promise';
import { unlessAborted } from '../../base/async.ts';
import type { Subject } from '../../base/check/check-state.ts';
import { PhxError } from '../../base/errors.ts';
import { systemClock } from '../../base/system/system-clock.ts';
import { fullName } from '../../compare/table.ts';
import { bytesOf } from '../../mysql/sql/token-edits.ts';
import { ByteSession, Refusal } from '../shared/byte-session.ts';
import { THE_SOURCE } from './proof.ts';

/** This includes the wait for the lock. */
export const LOCK_MS_MAX = 1_000;
/** With these, the server releases the lock of a client that has frozen or is cut off. */
const SERVER_LIMITS = 'SET SESSION lock_wait_timeout = 1, wait_timeout = 2';
const NO_SUCH_TABLE: ReadonlySet<number> = new Set([1049, 1146]);

/**
 * Runs `work` while nothing can commit in the table. MySQL's lock also keeps out cascades and triggers that lead there.
 * A READ lock lets queries go on, but waits for as long as any writer does. A WRITE lock has priority over writers.
 * `work` gets a signal that says when the lock has ended.
 * @throws PhxError BUSY unless the lock has lasted throughout, UNAVAILABLE
 */
export async function whileLocked<T>(
  source: ConnectionOptions,
  table: Subject,
  mode: 'READ' | 'WRITE',
  work: (ended: AbortSignal) => Promise<T>,
): Promise<T> {
  using session = await ByteSession.open(THE_SOURCE, source);
  await session.run(`${SERVER_LIMITS}, NAMES utf8mb4`);
  const ended = new AbortController();
  const cancel = systemClock.after(LOCK_MS_MAX, () => {
    ended.abort();
    session[Symbol.dispose]();
  });
  const run = (sql: string): Promise<unknown> => unlessAborted(ended.signal, 'the lock has ended', session.run(sql));
  const lockIfExists = async (): Promise<boolean> => {
    try {
      await run(`LOCK TABLES ${bytesOf(fullName(table))} ${mode}`);
      return true;
    } catch (error) {
      if (error instanceof Refusal && NO_SUCH_TABLE.has(error.errno)) return false;
      throw error;
    }
  };
  let why = 'other sessions on the source kept it from being locked';
  try {
    const exists = await lockIfExists();
    why = 'the standby did not reach the position of the source while it was locked';
    const result = await work(ended.signal);
    if (!exists && (await lockIfExists())) throw new PhxError('BUSY', 'DDL has created it meanwhile');
    // The answer proves that the session, and so the lock, has lasted until now.
    await run('UNLOCK TABLES');
    return result;
  } catch (error) {
    if (error instanceof Refusal) throw new PhxError('BUSY', `it could not be locked (${error.message})`);
    throw ended.signal.aborted ? new PhxError('BUSY', why) : error;
  } finally {
    cancel();
  }
}
