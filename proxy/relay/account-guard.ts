// Defines what a relayed port must ask, so that no client gets an account that its own address would not get.

import type { FailedLogin } from '../../base/failed-logins.ts';
import type { Backend } from '../routing/view.ts';

/** A name as a client sent it, and the collation in which it did. */
export type LoginName = Readonly<{ user: string; charset: number; hasPassword: boolean }>;

export type Destination = Readonly<{ target: Backend; isMaster: boolean; clientAddress: string }>;

export type RelayPlan =
  /** With `sourceAddress`, the proxy must connect from there. Call `watch` with the id in the server's greeting. */
  | Readonly<{ kind: 'relay'; sourceAddress?: string; watch(connectionId: number | null): SessionWatch }>
  /** The login depends on the name, so the port's fallback, which ends TLS, has to serve the client. */
  | Readonly<{ kind: 'hand over' }>
  /** The server cannot be asked now, or has no free connection. */
  | Readonly<{ kind: 'unreachable' | 'full'; reason: string }>;

/** Judges the logins of one relayed session. A refusal is an ERR payload, and has been logged. Nothing rejects. */
export interface SessionWatch {
  /** There is now some name under which this session must not log in. */
  readonly isRestricted: boolean;
  /** `name` is null if it could not be read. */
  refusalOf(name: LoginName | null): Promise<Buffer | null>;
  /** Asks the server under which name the session has logged in. */
  refusalOfCurrentUser(): Promise<Buffer | null>;
  close(): void;
}

export interface AccountGuard {
  /** Returns null if the client can be relayed whatever the accounts are. Never rejects. */
  plan(destination: Destination): Promise<RelayPlan> | null;
  noteFailure(login: FailedLogin): void;
}
