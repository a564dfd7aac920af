// Defines what the server sessions of a client need from their port (split-port.ts).

import type { Clock } from '../../../base/ports.ts';
import type { CommitSearch } from '../../routing/commit-search.ts';
import type { Route } from '../../routing/router.ts';
import type { SessionStates } from '../../routing/session-states.ts';
import type { Backend, ProxyDrain, ProxyView } from '../../routing/view.ts';
import type { AccountLookup } from '../accounts/account-lookup.ts';
import type { SavedLogins } from '../accounts/saved-logins.ts';
import type { StoredLocks } from '../accounts/stored-locks.ts';
import type { BackendHost } from '../connections/server-connection.ts';
import type { ReadFloor } from '../consistency/read-floor.ts';
import type { ViewCache } from '../state/views.ts';
import type { ShortSessions } from './short-sessions.ts';

/** Times are in milliseconds. */
export type ServerLimits = Readonly<{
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
  /** A replica that lags more than this gets no reads. */
  lagMsMax: number;
  /** A transaction that loses its master gets OK or error 1213. Otherwise its connection is closed. */
  answersLostTransactions: boolean;
}>;

export interface ServersHost {
  readonly clock: Clock;
  readonly limits: ServerLimits;
  readonly backend: BackendHost;
  readonly accounts: AccountLookup;
  readonly savedLogins: SavedLogins;
  readonly shortSessions: ShortSessions;
  readonly storedLocks: StoredLocks;
  readonly sessionStates: SessionStates;
  /** This is null on the dump port. */
  readonly commitSearch: CommitSearch | null;
  readonly views: ViewCache;
  /** Which writes of other connections a read must see. */
  readonly floor: ReadFloor;
  readonly view: ProxyView;
  /** The drain that the sessions take part in, if any. */
  readonly drain: ProxyDrain | null;
  /** The node that a switchover is making master, from its drain until there is a master again. */
  readonly successor: Backend | null;
  /** The node is stopping, so each client is closed between two transactions. */
  readonly stopping: boolean;
  /** `[split] reads` is "master". */
  readonly readsOnMaster: boolean;
  /** Whether a drain has been overdue at any moment since `time`, even if it is over by now. */
  hasDrainBeenOverdueSince(time: number): boolean;
  routeMaster(): Route;
  routeReplica(): Route;
  /** Waits for the next view, but for `ms` at most. */
  nextView(ms: number): Promise<void>;
  /** Makes `routeReplica` leave out a replica for a while, because it was unreachable or too slow. */
  pauseReplica(node: number): void;
  isPaused(node: number): boolean;
}
