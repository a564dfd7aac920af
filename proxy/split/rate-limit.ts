// This file limits the statements per second for each database on the statement-aware port.

import type { MonoMs } from '../../base/brands.ts';

/** How many statements a second one worker allows for a database. Null means no limit. */
export type DatabaseLimit = Readonly<{ database: string; readsPerS: number | null; writesPerS: number | null }>;

/** After a pause, the statements of this many seconds may come at once. */
const BURST_S = 1;

/** Fills with `perS` tokens a second, up to one second's worth but at least one. Each statement takes a token. */
class TokenBucket {
  readonly perS: number;
  readonly #most: number;
  #tokens: number;
  #at: number;

  constructor(perS: number, now: number) {
    this.perS = perS;
    this.#most = Math.max(1, perS * BURST_S);
    this.#tokens = this.#most;
    this.#at = now;
  }

  /** Takes a token and returns 0, or returns the milliseconds until there is one. */
  take(now: number): number {
    this.#tokens = Math.min(this.#most, this.#tokens + (Math.max(0, now - this.#at) * this.perS) / 1000);
    this.#at = now;
    if (this.#tokens >= 1) {
      this.#tokens -= 1;
      return 0;
    }
    return Math.ceil(((1 - this.#tokens) * 1000) / this.perS);
  }
}

type Buckets = Readonly<{ read: TokenBucket | null; write: TokenBucket | null }>;

/** The rate limits of one worker. A statement counts for the session's current database, whichever tables it names. */
export class RateLimits {
  readonly #byDatabase: ReadonlyMap<string, Buckets>;

  constructor(limits: readonly DatabaseLimit[], now: MonoMs) {
    const bucket = (perS: number | null): TokenBucket | null => (perS === null ? null : new TokenBucket(perS, now));
    this.#byDatabase = new Map(
      limits.map((limit) => [limit.database, { read: bucket(limit.readsPerS), write: bucket(limit.writesPerS) }]),
    );
  }

  get isEmpty(): boolean {
    return this.#byDatabase.size === 0;
  }

  /** Returns null if the statement may run, and otherwise the error message for the client. */
  take(database: string, cost: 'read' | 'write' | 'none', now: MonoMs): string | null {
    if (cost === 'none') return null;
    const bucket = this.#byDatabase.get(database)?.[cost];
    if (bucket === undefined || bucket === null) return null;
    const waitMs = bucket.take(now);
    if (waitMs === 0) return null;
    const setting = `${cost}s_per_s`;
    return (
      `phxsql: database '${database}' has used up its ${setting} of this node's statement-aware port ` +
      `(${bucket.perS} here); try again in ${waitMs} ms`
    );
  }
}
