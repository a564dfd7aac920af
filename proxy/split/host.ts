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

// This file defines the limits of the statement-aware port, and the interface between the port and its sessions.

/** The limits of the statement-aware port, with times in milliseconds. `handshakeMs` runs from accept to login. */
export type SplitLimits = AdmissionLimits &
  Readonly<{
    /** How long a statement, or a new client, waits for a master. */
    writeWaitMs: number;
    /** How long one attempt to reach a mysqld may take. */
    backendConnectMs: number;
    /** How long a read waits for its replica to execute what it must see. Then the master runs it. */
    replicaWaitMs: number;
    /** After a replica was too slow or unreachable, reads do not wait for it for this long. */
    replicaPauseMs: number;
    /** How long a statement waits for the master to commit what a replica may already have shown. */
    masterWaitMs: number;
    /**
     * A read-only connection stops running transactions on the master once a replica has been healthy for this long.
     */
    replicaSettleMs: number;
    /** A replica that lags more than this gets no reads. */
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

/** What a session needs from its port (split-port.ts). */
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
  /** Logins without TLS are refused. */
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
  /** Waits for the next view, but for `ms` at most. */
  nextView(ms: number): Promise<void>;
  /** Makes `routeReplica` leave out a replica for a while, because it was unreachable or too slow. */
  pauseReplica(node: number): void;
  isPaused(node: number): boolean;
  readonly random: (bytes: number) => Buffer;
}
