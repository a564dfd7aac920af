// Decides when a node with damaged data gives up the master role, and when it replaces that data.

import { cannotRead } from '../base/check/damage.ts';
import { type Suspect, suspicionOf } from '../base/check/trust.ts';
import { reasonOf } from '../base/errors.ts';
import type { Clock, Logger } from '../base/ports.ts';
import type { AgentReport, SwitchoverOutcome } from '../proto/binlogsvr-types.ts';
import { loggedCheck } from './state/check-rule.ts';
import { pauseAt } from './state/pause.ts';
import type { ReplicatedState } from './state/state-types.ts';

/**
 * CLONE copies a damaged page like any other, so the donor may have the same one. A replica therefore waits until the
 * check has read the table on another node, but at most this long, because a large table takes hours.
 */
export const CONFIRM_MS_MAX = 300_000;
const SWITCHOVER_MS = 30_000;
/** The pause between attempts doubles, because a switchover that is undone has interrupted the clients. */
const AGAIN_MS = { first: 5_000, max: 600_000 };

export type DamageKeeperPort = Readonly<{
  self: number;
  state: () => ReplicatedState;
  suspects: () => readonly Suspect[];
  /** The other nodes that are connected and have a MySQL. */
  peers: () => readonly number[];
  /** Switches over to a trusted node. */
  switchover: (timeoutMs: number) => Promise<Pick<SwitchoverOutcome, 'accepted' | 'reason'>>;
  clock: Clock;
  log: Logger;
}>;

/** It acts only while this node is suspect and another is trusted. A single node, or nodes that are all damaged, run on. */
export class DamageKeeper {
  /** Why the agent should replace the data now, or ''. */
  replaceReason = '';
  readonly #port: DamageKeeperPort;
  #damagedSince: number | null = null;
  #switchover = { due: Number.NEGATIVE_INFINITY, pauseMs: AGAIN_MS.first };

  constructor(port: DamageKeeperPort) {
    this.#port = port;
  }

  /** Takes each report of this node's agent. */
  reported({ damage = [], reclone, servingWrites, stopping }: AgentReport): void {
    const { self, state, clock } = this.#port;
    const check = loggedCheck(state());
    // The findings may be about data that a clone has replaced since.
    const isCurrent = !reclone?.cloneId || reclone.cloneId === check.clones[self];
    const confirmed = isCurrent ? check.findings.find(({ damaged }) => damaged?.includes(self)) : undefined;
    const subject = confirmed ?? damage[0];
    this.replaceReason = '';
    if (subject === undefined || !this.#hasBetterPeer) {
      this.#damagedSince = null;
      return;
    }
    this.#damagedSince ??= clock.now();
    const reason = `it ${cannotRead(subject)}`;
    const awaitsCheck = confirmed === undefined && check.off === '' && damage.some(({ schema }) => schema !== '');
    if (!awaitsCheck || clock.now() - this.#damagedSince >= CONFIRM_MS_MAX) this.replaceReason = reason;
    const mayLeave = servingWrites && !stopping && pauseAt(state(), clock.wall()) === null;
    if (mayLeave && clock.now() >= this.#switchover.due) void this.#switchOver(reason);
  }

  get #hasBetterPeer(): boolean {
    const { self, peers, suspects } = this.#port;
    const isTrusted = (node: number): boolean => suspicionOf(suspects(), node) === '';
    return !isTrusted(self) && peers().some(isTrusted);
  }

  async #switchOver(why: string): Promise<void> {
    const { switchover, clock, log } = this.#port;
    const { pauseMs } = this.#switchover;
    this.#switchover.due = Number.POSITIVE_INFINITY;
    const { accepted, reason } = await switchover(SWITCHOVER_MS).catch((error: unknown) => ({
      accepted: false,
      reason: reasonOf(error),
    }));
    if (accepted) log.event('check', `the master has switched over, because ${why}`, {});
    else log.warn('the damaged master cannot switch over', { why, reason });
    const nextMs = accepted ? AGAIN_MS.first : Math.min(AGAIN_MS.max, pauseMs * 2);
    this.#switchover = { due: clock.now() + pauseMs, pauseMs: nextMs };
  }
}
