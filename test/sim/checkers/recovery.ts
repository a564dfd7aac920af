// Checks that writes resume within the promised time, while the fault that stopped them still lasts.

import { type RecoveryTerms, recoveryMsMax } from '../../../base/recovery-time.ts';
import { type Check, checkOf } from './check.ts';

const check: Check = checkOf('recovery');

/** Follows the acknowledged writes from the moment at which a fault begins. */
export class RecoveryChecker {
  readonly limitMs: number;
  readonly #situation: string;
  #acked: number;
  #ackedAt: number;

  constructor(situation: string, terms: RecoveryTerms, acked: number, now: number) {
    this.limitMs = Math.round(recoveryMsMax(terms));
    this.#situation = `${situation} (${JSON.stringify(terms)})`;
    this.#acked = acked;
    this.#ackedAt = now;
  }

  /** `acked` counts all acknowledged writes. Returns true if there is a new one. */
  poll(acked: number, now: number): boolean {
    check(now - this.#ackedAt <= this.limitMs, () => `no write for more than ${this.limitMs} ms: ${this.#situation}`);
    if (acked === this.#acked) return false;
    [this.#acked, this.#ackedAt] = [acked, now];
    return true;
  }

  /** Load alone is no reason for a failover. */
  keepsMaster(isKept: boolean): void {
    check(isKept, () => `the master lost its role without a fault: ${this.#situation}`);
  }
}
