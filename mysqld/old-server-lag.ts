// Measures how far the old server of a move is behind. It would report no lag while it is sent nothing.

import { ruleHolds } from '../base/rules.ts';
import { countOf, durationText } from '../base/text/wording.ts';
import type { GtidSet } from '../mysql/gtid/gtid-set.ts';

/** A replica leaves a node that is cut off or silent within this time. */
export const STANDSTILL_MS = 20_000;
const NOTES_MAX = 512;

type Note = Readonly<{ at: number; logged: GtidSet }>;

export type Look = Readonly<{
  /** The cluster had `logged` at this time, and the server was asked after that. */
  at: number;
  logged: GtidSet;
  executed: GtidSet;
  /** What the server says about the transactions that it has received. */
  ownLagMs: number;
}>;

/** `fault` is '' unless the server stands still. */
export type Lag = Readonly<{ lagMs: number; fault: string }>;

export class OldServerLag {
  /** The states of the log that the server has not reached yet, oldest first. */
  #notes: Note[] = [];
  #lacked = 0;
  #movedAt = 0;

  look({ at, logged, executed, ownLagMs }: Look): Lag {
    if (!ruleHolds('lag-is-what-a-server-lacks')) return { lagMs: ownLagMs, fault: '' };
    const [before] = this.#notes;
    if (!this.#notes.at(-1)?.logged.equals(logged)) this.#notes.push({ at, logged });
    const reached = this.#notes.findIndex((note) => !note.logged.isSubsetOf(executed));
    this.#notes = reached === -1 ? [] : this.#notes.slice(reached);
    if (this.#notes.length > NOTES_MAX) this.#notes = this.#notes.filter((_, i) => i % 2 === 0);
    const [oldest] = this.#notes;
    if (oldest === undefined) return { lagMs: 0, fault: '' };
    const lacks = oldest.logged.subtract(executed).count();
    // A server that reports a lag is working on a transaction, however long that takes.
    if (oldest !== before || lacks !== this.#lacked || ownLagMs > 0) this.#movedAt = at;
    this.#lacked = lacks;
    const stillMs = at - this.#movedAt;
    const all = countOf(logged.subtract(executed).count(), 'transaction');
    return {
      // A new master has no older notes.
      lagMs: Math.max(at - oldest.at, ownLagMs),
      fault: stillMs < STANDSTILL_MS ? '' : `it lacks ${all}, and has got none of them for ${durationText(stillMs)}`,
    };
  }
}
