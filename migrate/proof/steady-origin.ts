/** The ways to keep a table of the side that takes the writes unchanged, until its copy has reached the same point. */
import type { ConnectionOptions } from 'mysql2/promise';
import { delay } from '../../base/async.ts';
import type { Subject } from '../../base/check/check-state.ts';
import { PhxError } from '../../base/errors.ts';
import { systemClock as clock } from '../../base/system/system-clock.ts';
import { GtidSet } from '../../mysql/gtid/gtid-set.ts';
import type { AdminClient } from '../../proto/binlogsvr-types.ts';
import type { ProofReader } from './proof-reader.ts';
import { LOCK_MS_MAX, whileLocked } from './source-lock.ts';

const CALL_MS = 3_000;
const QUIET_POLL_MS = 100;

/** `work` gets a signal that says when the table may change again. @throws PhxError BUSY unless it has not changed */
export type Steady = <T>(
  at: Readonly<{ table: Subject; attempt: number; origin: ProofReader }>,
  work: (ended: AbortSignal) => Promise<T>,
) => Promise<T>;

/** A MySQL server gets LOCK TABLES. */
export const byLock =
  (login: ConnectionOptions): Steady =>
  ({ table, attempt }, work) =>
    whileLocked(login, table, attempt % 2 === 1 ? 'READ' : 'WRITE', work);

/** A cluster's own account may not lock tables, so its master holds all commits, as it does for `phxsql verify`. */
export const byHold =
  (master: () => Promise<Pick<AdminClient, 'hold' | 'endHold'>>): Steady =>
  async ({ origin }, work) => {
    const client = await master();
    const { id, gtidSet } = await client.hold({ what: 'appends', ms: LOCK_MS_MAX }, CALL_MS);
    const ended = AbortSignal.timeout(LOCK_MS_MAX);
    const tooSlow = new PhxError('BUSY', 'the other side did not reach its position while the commits were held');
    try {
      // No commit is visible before its acknowledgement, so the master stops at exactly this set.
      const acknowledged = GtidSet.parse(gtidSet);
      while (!acknowledged.isSubsetOf(GtidSet.parse(await origin.executed()))) await delay(clock, 1, ended);
      const result = await work(ended);
      if ((await client.endHold({ id }, CALL_MS)).held) return result;
      throw tooSlow;
    } catch (error) {
      await client.endHold({ id }, CALL_MS).catch(() => {});
      throw ended.aborted ? tooSlow : error;
    }
  };

/** Another cluster can be neither locked nor held, so this waits for a pause of its writes, or throws `stillWrites`. */
export const byQuiet =
  (waitMs: number, stillWrites: PhxError): Steady =>
  async ({ origin }, work) => {
    for (const until = clock.now() + waitMs; clock.now() < until; await delay(clock, QUIET_POLL_MS)) {
      const before = await origin.executed();
      const ended = AbortSignal.timeout(LOCK_MS_MAX);
      const done = await work(ended).then(
        (result) => ({ result }),
        (error: unknown) => (ended.aborted ? null : Promise.reject(error)),
      );
      if (done !== null && (await origin.executed()) === before) return done.result;
    }
    throw stillWrites;
  };
