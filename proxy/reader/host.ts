// Defines what the sessions of the read-only port need from their port (reader-port.ts).

import type { Backend } from '../routing/view.ts';
import type { SplitHost } from '../split/host.ts';
import type { HarmfulFunctions } from './harmful-functions.ts';
import type { Procedures } from './procedures.ts';

/** Where a session runs. The master serves 'as a reader' through `ro_fallback`, and 'as itself' through `ro_from_master`. */
export type Role = 'replica' | 'master as a reader' | 'master as itself';

/** `epoch` is 0 for a replica. */
export type Place = Readonly<{ target: Backend; epoch: number; role: Role }>;

export type Placing =
  | (Readonly<{ kind: 'place' }> & Place)
  /** `isFinal` means that waiting would only keep the client from trying another node. */
  | Readonly<{ kind: 'none'; reason: string; isFinal: boolean }>;

export interface ReaderHost {
  /** The keys, caches and lookups that logins and KILL need, as on the statement-aware port. */
  readonly shared: SplitHost;
  readonly procedures: Procedures;
  readonly functions: HarmfulFunctions;
  readonly readWaitMs: number;
  /** Chooses the server for a client that has tried those in `avoid` in vain. */
  place(address: string, avoid: ReadonlySet<number>, waitedEnough: boolean): Placing;
  /** Waits for the next view, but for `ms` at most. Returns null if too many clients wait already. */
  wait(ms: number): Promise<void> | null;
  /** A server has greeted a client that was accepted at this time. */
  opened(acceptedAt: number): void;
  /** Returns why a session in this place has to end at once, or null. */
  whyForbidden(place: Place): string | null;
  /** Returns why its server must not answer a read now, or null. */
  whyTooOld(place: Place): string | null;
  /** Returns why it has to end once it has no open work, or null. */
  whyClosing(place: Place): string | null;
  /** Its time for that is over, so no further command may reach the server. */
  isOverdue(place: Place): boolean;
}
