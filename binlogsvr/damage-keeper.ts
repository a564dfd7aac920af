// Decides when a node with damaged data gives up the master role, and when it replaces that data.

import { cannotRead } from '../base/check/damage.ts';
import { type Suspect, suspicionOf } from '../base/check/trust.ts';
import type { AgentReport } from '../proto/binlogsvr-types.ts';
import { loggedCheck } from './core/state/check-rule.ts';
import { pauseAt } from './core/state/pause.ts';
import type { ReplicatedState } from './core/state/state-types.ts';
import { Retreat, type RetreatPort } from './retreat.ts';

/**
 * CLONE copies a damaged page like any other, so the donor may have the same one. A replica therefore waits until the
 * check has read the table on another node, but at most this long, because a large table takes hours.
 */
export const CONFIRM_MS_MAX = 300_000;

export type DamageKeeperPort = RetreatPort &
  Readonly<{
    self: number;
    state: () => ReplicatedState;
    suspects: () => readonly Suspect[];
    /** The other nodes that are connected and have a MySQL. */
    peers: () => readonly number[];
  }>;

/** It acts only while this node is suspect and another is trusted. A single node, or nodes that are all damaged, run on. */
export class DamageKeeper {
  /** Why the agent should replace the data now, or ''. */
  replaceReason = '';
  readonly #port: DamageKeeperPort;
  #damagedSince: number | null = null;
  readonly #retreat: Retreat;

  constructor(port: DamageKeeperPort) {
    this.#port = port;
    this.#retreat = new Retreat(port);
  }

  /** Takes each report of this node's agent. */
  reported(report: AgentReport): void {
    const { damage = [], reclone } = report;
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
    if (pauseAt(state(), clock.wall()) === null) this.#retreat.consider(report, reason);
  }

  get #hasBetterPeer(): boolean {
    const { self, peers, suspects } = this.#port;
    const isTrusted = (node: number): boolean => suspicionOf(suspects(), node) === '';
    return !isTrusted(self) && peers().some(isTrusted);
  }
}
