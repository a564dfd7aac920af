import type { Clock, Logger } from '../../base/ports.ts';
import type { AdmissionLimits } from '../limits.ts';
import type { Logins } from '../logins.ts';
import type { Route } from '../routing/router.ts';
import type { ProxyView } from '../routing/view.ts';
import type { BackendHost } from './backend.ts';
import type { ReadFloor } from './consistency/read-floor.ts';
import type { Access } from './login/access.ts';
import type { AccountLookup } from './login/account-lookup.ts';
import type { CredentialCache } from './login/credentials.ts';
import type { PortKeys } from './login/port-keys.ts';
import type { SavedLogins } from './login/saved-logins.ts';
import type { RateLimits } from './rate-limit.ts';
import type { KnownFunctions } from './sql/classify.ts';

/** Bounds of the statement-aware port, `handshakeMs` from accept until a client has logged in. Times in milliseconds. */
export type SplitLimits = AdmissionLimits &
  Readonly<{
    /** How long a statement, or a new client, waits for a master. */
    writeWaitMs: number;
    /** One attempt to reach a mysqld. */
    backendConnectMs: number;
    /** How long a read waits for its slave to have executed what the session has seen; then the master gets it. */
    replicaWaitMs: number;
    /** A slave that was too late, or not to be reached, is not waited for again this long. */
    replicaPauseMs: number;
    /** How long the master has for what a slave has already shown. */
    masterWaitMs: number;
    /** A read-only connection stops running transactions on the master once a replica has been healthy for this long. */
    replicaSettleMs: number;
    /** A slave further behind is not read from. */
    lagMsMax: number;
  }>;

export const DEFAULT_SPLIT_LIMITS: SplitLimits = {
  connectionsMax: 10_000,
  addressConnectionsMax: 10_000,
  handshakeMs: 10_000,
  allowFrom: [],
  writeWaitMs: 8_000,
  backendConnectMs: 1_000,
  replicaWaitMs: 200,
  replicaPauseMs: 1_000,
  masterWaitMs: 2_000,
  replicaSettleMs: 10_000,
  lagMsMax: 10_000,
};

/** What a session asks of its port (split-port.ts). */
export interface SplitHost {
  readonly clock: Clock;
  readonly log: Logger;
  readonly limits: SplitLimits;
  readonly backend: BackendHost;
  readonly logins: Logins;
  readonly keys: PortKeys;
  readonly passwords: CredentialCache;
  readonly accounts: AccountLookup;
  readonly savedLogins: SavedLogins;
  readonly access: Access;
  readonly rates: RateLimits;
  readonly functions: KnownFunctions;
  /** No login without TLS. */
  readonly requireTls: boolean;
  /** Which writes of other connections a read must see. */
  readonly floor: ReadFloor;
  /** The sessions belong to the read-only port, which had no healthy replica for them. They must not write. */
  readonly readOnly: boolean;
  /** For how long a healthy replica has been available without a break, in milliseconds. */
  readonly replicaHealthyMs: number;
  readonly view: ProxyView;
  routeMaster(): Route;
  routeReplica(): Route;
  /** Until another view is there, `ms` at most. */
  nextView(ms: number): Promise<void>;
  /** It did not answer, or was too late: routeReplica leaves it out for a while. */
  pauseReplica(node: number): void;
  isPaused(node: number): boolean;
  readonly random: (bytes: number) => Buffer;
}
