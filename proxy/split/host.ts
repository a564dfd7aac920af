// This file defines the limits of the statement-aware port, and the interface between the port and its sessions.

import type { Logger } from '../../base/ports.ts';
import type { AdmissionLimits } from '../net/limits.ts';
import type { LoginHost } from './login/authenticate.ts';
import type { RateLimits } from './rate-limit.ts';
import type { ServerLimits } from './servers/host.ts';
import type { KnownFunctions } from './sql/classify.ts';
import type { StatementCache } from './sql/statement-cache.ts';

/** The limits of the statement-aware port, with times in milliseconds. `handshakeMs` runs from accept to login. */
export type SplitLimits = AdmissionLimits & ServerLimits;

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
  lagMsMax: 10_000,
  answersLostTransactions: true,
};

/** What a session needs from its port (split-port.ts). */
export interface SplitHost extends LoginHost {
  readonly log: Logger;
  readonly limits: SplitLimits;
  readonly rates: RateLimits;
  readonly functions: KnownFunctions;
  readonly statements: StatementCache;
}
