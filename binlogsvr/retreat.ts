// Lets a master whose data is not the best give up its role.

import { reasonOf } from '../base/errors.ts';
import type { Clock, Logger } from '../base/ports.ts';
import type { AgentReport, SwitchoverOutcome } from '../proto/binlogsvr-types.ts';

const SWITCHOVER_MS = 30_000;
/** The pause between attempts doubles, because a switchover that is undone has interrupted the clients. */
const AGAIN_MS = { first: 5_000, max: 600_000 };

export type RetreatPort = Readonly<{
  /** Switches over to a trusted node. */
  switchover: (timeoutMs: number) => Promise<Pick<SwitchoverOutcome, 'accepted' | 'reason'>>;
  clock: Clock;
  log: Logger;
}>;

export class Retreat {
  readonly #port: RetreatPort;
  #due = Number.NEGATIVE_INFINITY;
  #pauseMs = AGAIN_MS.first;

  constructor(port: RetreatPort) {
    this.#port = port;
  }

  /** Call this as long as there is a reason. `why` is a clause about this node. */
  consider({ servingWrites, stopping }: AgentReport, why: string): void {
    if (servingWrites && !stopping && this.#port.clock.now() >= this.#due) void this.#switchOver(why);
  }

  async #switchOver(why: string): Promise<void> {
    const { switchover, clock, log } = this.#port;
    this.#due = Number.POSITIVE_INFINITY;
    const { accepted, reason } = await switchover(SWITCHOVER_MS).catch((error: unknown) => ({
      accepted: false,
      reason: reasonOf(error),
    }));
    if (accepted) log.event('check', `the master has switched over, because ${why}`, {});
    else log.warn('the master cannot switch over to a node with better data', { why, reason });
    this.#due = clock.now() + this.#pauseMs;
    this.#pauseMs = accepted ? AGAIN_MS.first : Math.min(AGAIN_MS.max, this.#pauseMs * 2);
  }
}
