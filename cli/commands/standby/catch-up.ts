/** The waits of `phxsql promote`, which decide when a standby cluster has all that it can get from its source. */
import { delay } from '../../../base/async.ts';
import { PhxError } from '../../../base/errors.ts';
import type { Clock } from '../../../base/ports.ts';
import { countOf } from '../../../base/text/wording.ts';
import { GtidSet } from '../../../mysql/gtid/gtid-set.ts';
import type { SourceWatch } from './source-watch.ts';
import type { StandbyState } from './standby-client.ts';

const POLL_MS = 20;
/** A source that could take writes counts as finished once it has committed nothing for this long. */
const QUIET_MS = 1_000;
/** Writes on the source are stopped only when the standby needs less than this to catch up. */
const CLOSE_MS = 300;
/** The master reports on its channel every half second, so it is idle if nothing has moved for this long. */
const IDLE_MS = 1_500;
const SAY_EVERY_MS = 3_000;

export type CatchUpOptions = Readonly<{
  look: () => Promise<Pick<StandbyState, 'following' | 'logged'>>;
  clock: Clock;
  timeoutMs: number;
  say: (line: string) => void;
}>;

type Positions = Pick<SourceWatch, 'position'>;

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

  /** Waits until the standby is so close behind that stopping the source's writes costs little time. */
  async untilClose(source: Positions): Promise<void> {
    const { clock } = this.#options;
    for (;;) {
      const began = clock.now();
      await this.#untilLogged((await source.position()).executed);
      if (clock.now() - began < CLOSE_MS) return;
      await this.#pause('the standby does not keep up with the source');
    }
  }

  /** Waits until writes on the source have ended and the log has all of them. @throws PhxError TIMEOUT, UNAVAILABLE */
  async untilComplete(source: Positions): Promise<void> {
    const { clock } = this.#options;
    let last = GtidSet.EMPTY;
    let movedAt = clock.now();
    for (;;) {
      const askedAt = clock.now();
      const { executed, isFinal } = await source.position();
      if (!last.equals(executed)) movedAt = clock.now();
      last = executed;
      await this.#untilLogged(executed);
      if (isFinal || askedAt - movedAt >= QUIET_MS) return;
      await this.#pause(
        'the source still takes writes',
        'Stop the applications first, or use --stop-source-writes with a MySQL source. --force leaves later writes behind.',
      );
    }
  }

  /**
   * Waits until the log has `executed`, or with null all that the master has received, or until nothing more can come.
   * It does not fail at the deadline.
   */
  async asFarAsPossible(executed: GtidSet | null): Promise<void> {
    const { look, clock } = this.#options;
    let last = GtidSet.EMPTY;
    let movedAt = clock.now();
    while (clock.now() < this.#deadline) {
      const { following, logged } = await look();
      if (following === null || executed?.isSubsetOf(logged)) return;
      if (following.lagMs > 0 || !logged.equals(last)) movedAt = clock.now();
      last = logged;
      const mayGetMore = executed !== null && following.state === 'following';
      if (!mayGetMore && clock.now() - movedAt >= IDLE_MS) return;
      this.#say('the standby is applying what it has received');
      await delay(clock, POLL_MS);
    }
  }

  async #untilLogged(executed: GtidSet): Promise<void> {
    for (;;) {
      const { following, logged } = await this.#options.look();
      const lacks = executed.subtract(logged);
      if (lacks.isEmpty) return;
      const behind = `the standby lacks ${countOf(lacks.count(), 'transaction')} of the source`;
      const hint = 'Fix the cause that `phxsql status` shows. --force promotes the cluster without them.';
      if (following?.state === 'stopped' && following.error !== '') {
        throw new PhxError('UNAVAILABLE', `Nothing was promoted: ${behind}, and has stopped: ${following.error}`, {
          hint,
        });
      }
      await this.#pause(behind, following?.error ? hint : undefined);
    }
  }

  async #pause(why: string, hint = 'Try again with a longer --timeout.'): Promise<void> {
    const { clock } = this.#options;
    if (clock.now() >= this.#deadline) throw new PhxError('TIMEOUT', `Nothing was promoted: ${why}.`, { hint });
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
