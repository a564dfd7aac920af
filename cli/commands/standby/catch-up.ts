/** The waits of `phxsql promote`, which decide when a standby cluster has all that it can get from its source. */
import { delay } from '../../../base/async.ts';
import { PhxError } from '../../../base/errors.ts';
import type { Clock } from '../../../base/ports.ts';
import { countOf } from '../../../base/text/wording.ts';
import type { Position, SourceWatch } from '../../../migrate/source/source-watch.ts';
import { GtidSet } from '../../../mysql/gtid/gtid-set.ts';
import { type Obstacle, xaObstacle } from '../../../mysqld/site-rules.ts';
import type { View } from '../../../proto/binlogsvr-types.ts';
import type { StandbyState } from './standby-client.ts';

const POLL_MS = 20;
/** A source that could take writes counts as finished once it has committed nothing for this long, or longer if it is a replica. */
const QUIET_MS = 10_000;
/** Writes on the source are stopped only when the standby needs less than this to catch up. */
const CLOSE_MS = 300;
/** The master reports on its channel every half second, so it is idle if nothing has moved for this long. */
const IDLE_MS = 1_500;
/** A source whose writes the command has stopped waits at most this long for its XA transactions. */
export const STOPPED_XA_MS_MAX = 3_000;
const SAY_EVERY_MS = 3_000;

/** Why a promotion waits for the source, and what to do if that does not end. */
const NOT_READ_ONLY = [
  'the source is not read-only yet',
  'Set read_only = ON on the source. Then run the command again.',
] as const;
const NOT_DETACHED = [
  'the source still replicates from another server',
  'Point the standby at the primary with `phxsql follow`. Or stop the writes there, and run the command without --when-read-only.',
] as const;
const PRIMARY_WRITES = [
  'the source replicates from a server that may still take writes',
  'Stop the writes on the primary, or point the standby at it with `phxsql follow`. --force leaves later writes behind.',
] as const;
const ADMINISTRATOR_WRITES = [
  'the source still takes writes in spite of read_only',
  'An account with SUPER or CONNECTION_ADMIN writes there. Stop it, or set super_read_only = ON.',
] as const;
const STILL_WRITES = [
  'the source still takes writes',
  'Stop the applications first. With a MySQL source, use --when-read-only or --stop-source-writes. With a cluster, run `phxsql swap` there. --force leaves later writes behind.',
] as const;

export type CatchUpOptions = Readonly<{
  poll: () => Promise<Pick<StandbyState, 'following' | 'logged'> & Readonly<{ view?: Pick<View, 'xa'> }>>;
  clock: Clock;
  timeoutMs: number;
  say: (line: string) => void;
}>;

type Positions = Pick<SourceWatch, 'position'>;

const behindText = (lacks: GtidSet): string =>
  `the standby lacks ${countOf(lacks.count(), 'transaction')} of the source`;

const tooLate = (why: string, hint: string): PhxError =>
  new PhxError('TIMEOUT', `Nothing was promoted: ${why}.`, { hint });

/** @throws PhxError UNAVAILABLE if the source cannot know that it has every transaction itself */
function refuseDoubt({ upstream: { doubt } }: Position): void {
  if (doubt !== null) throw new PhxError('UNAVAILABLE', `Nothing was promoted: ${doubt[0]}.`, { hint: doubt[1] });
}

/** All waits share one deadline. */
export class CatchUp {
  readonly #options: CatchUpOptions;
  readonly #deadline: number;
  #saidAt: number;

  constructor(options: CatchUpOptions) {
    this.#options = options;
    this.#saidAt = options.clock.now();
    this.#deadline = this.#saidAt + options.timeoutMs;
  }

  /** Waits until the source can tell what it has, and the standby has that. Returns that position. */
  async untilHas(source: Positions): Promise<Position> {
    let position = await source.position();
    for (; position.upstream.doubt !== null; position = await source.position())
      await this.#pause(...position.upstream.doubt);
    await this.#untilLogged(position.executed);
    return position;
  }

  /**
   * Waits until the standby is so close behind that stopping the source's writes costs little time, and no XA transaction
   * stays prepared.
   */
  async untilClose(source: Positions): Promise<void> {
    const { clock } = this.#options;
    for (let lasting: ReadonlySet<string> | null = null; ;) {
      const began = clock.now();
      const position = await source.position();
      refuseDoubt(position);
      await this.#untilLogged(position.executed, xaObstacle(lasting?.size ?? 0, 0));
      const isClose = clock.now() - began < CLOSE_MS;
      const prepared = await this.#prepared();
      lasting = prepared.intersection(lasting ?? prepared);
      const ofXa = xaObstacle(lasting.size, 0);
      if (isClose && ofXa === null) return;
      await (ofXa === null ? this.#pause('the standby does not keep up with the source') : this.#pause(...ofXa));
    }
  }

  /**
   * Waits until writes on the source have ended and the log has all of them. A quiet period that begins before the
   * deadline may end after it, so that a short timeout can succeed. @throws PhxError TIMEOUT, UNAVAILABLE
   */
  async untilComplete(source: Positions, needsReadOnly = false, xaMsMax = Number.POSITIVE_INFINITY): Promise<void> {
    const { clock } = this.#options;
    const xaDeadline = clock.now() + xaMsMax;
    let last: Position | undefined;
    let movedAt = clock.now();
    let movedWhileReadOnly = false;
    for (;;) {
      const askedAt = clock.now();
      const position = await source.position();
      const { executed, isReadOnly, isFinal, pending, upstream } = position;
      // read_only does not stop an administrator, so it counts only if a second look finds nothing new.
      const staysReadOnly = isReadOnly && last?.isReadOnly === true;
      const hasReceived = upstream.isReplica && last?.upstream.readPositions !== upstream.readPositions;
      if (last === undefined || !last.executed.equals(executed) || hasReceived) {
        movedAt = clock.now();
        movedWhileReadOnly = staysReadOnly;
      }
      last = position;
      if (needsReadOnly && !isReadOnly) {
        const [why, hint] = upstream.doubt ?? (upstream.isReplica ? NOT_DETACHED : NOT_READ_ONLY);
        const { lacks } = await this.#lacking(executed);
        await this.#pause(
          `${why}, ${lacks.isEmpty ? 'although the standby has caught up' : `and ${behindText(lacks)}`}`,
          hint,
        );
        continue;
      }
      if (upstream.doubt !== null) {
        // The doubt may pass, as when a receiver reconnects. The quiet period begins only then.
        movedAt = clock.now();
        await this.#pause(...upstream.doubt);
        continue;
      }
      if (!pending.isEmpty && clock.now() - movedAt >= IDLE_MS) {
        await this.#pause(`the source has yet to apply ${countOf(pending.count(), 'transaction')} from its primary`);
        continue;
      }
      await this.#untilLogged(executed);
      // A demoted cluster commits nothing more, and its heir resolves what is prepared.
      const isDemoted = isFinal && position.site !== undefined;
      const ofXa = isDemoted
        ? null
        : xaObstacle((await this.#prepared()).size, position.openXa === undefined ? 0 : position.openXa);
      if (ofXa !== null) {
        if (clock.now() >= xaDeadline) throw tooLate(...ofXa);
        await this.#pause(...ofXa);
        continue;
      }
      const quietMs = Math.max(QUIET_MS, upstream.noticeMs);
      const hasEnded = isFinal || (staysReadOnly && !movedWhileReadOnly) || askedAt - movedAt >= quietMs;
      if (hasEnded && pending.isEmpty) return;
      const writes = upstream.isReplica ? PRIMARY_WRITES : STILL_WRITES;
      await this.#pauseForQuiet(movedAt, quietMs, movedWhileReadOnly ? ADMINISTRATOR_WRITES : writes);
    }
  }

  /**
   * Waits until the log has `executed`, or with null all that the master has received, or until nothing more can come.
   * It does not fail at the deadline.
   */
  async asFarAsPossible(executed: GtidSet | null): Promise<void> {
    const { poll, clock } = this.#options;
    let last = GtidSet.EMPTY;
    let movedAt = clock.now();
    while (clock.now() < this.#deadline) {
      const { following, logged } = await poll();
      if (following === null || executed?.isSubsetOf(logged)) return;
      if (following.lagMs > 0 || !logged.equals(last)) movedAt = clock.now();
      last = logged;
      const mayGetMore = executed !== null && following.state === 'following';
      if (!mayGetMore && clock.now() - movedAt >= IDLE_MS) return;
      this.#say('the standby is applying what it has received');
      await delay(clock, POLL_MS);
    }
  }

  /** Returns the GTIDs under which the XA transactions were prepared that the standby's log has not seen end. */
  async #prepared(): Promise<ReadonlySet<string>> {
    return new Set((await this.#options.poll()).view?.xa?.prepared.map(({ gtid }) => gtid));
  }

  /** A standby of a busy source always lacks something, which must not hide the `cause` of a long wait. */
  async #untilLogged(executed: GtidSet, cause: Obstacle | null = null): Promise<void> {
    for (;;) {
      const { lacks, hint } = await this.#lacking(executed);
      if (lacks.isEmpty) return;
      await (cause === null ? this.#pause(behindText(lacks), hint) : this.#pause(...cause));
    }
  }

  /** @throws PhxError UNAVAILABLE if the standby has stopped before it has all of `executed` */
  async #lacking(executed: GtidSet): Promise<Readonly<{ lacks: GtidSet; hint?: string }>> {
    const { following, logged } = await this.#options.poll();
    const lacks = executed.subtract(logged);
    if (lacks.isEmpty || !following?.error) return { lacks };
    const hint = 'Fix the cause that `phxsql status` shows. --force promotes the cluster without them.';
    if (following.state !== 'stopped') return { lacks, hint };
    const message = `Nothing was promoted: ${behindText(lacks)}, and has stopped: ${following.error}`;
    throw new PhxError('UNAVAILABLE', message, { hint });
  }

  async #pauseForQuiet(movedAt: number, quietMs: number, [why, hint]: Obstacle): Promise<void> {
    if (movedAt >= this.#deadline) throw tooLate(why, hint);
    this.#say(`${why}, and has not been quiet for ${quietMs / 1000} s`);
    await delay(this.#options.clock, POLL_MS);
  }

  async #pause(why: string, hint = 'Try again with a longer --timeout.'): Promise<void> {
    const { clock } = this.#options;
    if (clock.now() >= this.#deadline) throw tooLate(why, hint);
    this.#say(why);
    await delay(clock, POLL_MS);
  }

  #say(why: string): void {
    const { clock, say } = this.#options;
    if (clock.now() - this.#saidAt < SAY_EVERY_MS) return;
    this.#saidAt = clock.now();
    say(`waiting, because ${why}`);
  }
}
