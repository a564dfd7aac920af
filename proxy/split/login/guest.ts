/** The interface through which the dump port runs a client in a session of the statement-aware port. */
import type { BackendSession } from '../backend.ts';
import type { Command } from '../channel.ts';
import type { PreparedStatements } from '../prepared.ts';
import type { Servers } from '../servers.ts';
import type { Greeted } from './greet.ts';

/** A client that another port has greeted. That port also sees each command first. */
export interface Guest {
  /** The sequence number of the next packet to the client. */
  readonly sequence: number;
  /** Replaces `greet` of greet.ts. */
  greet(server: BackendSession): Promise<Greeted | null>;
  /** `server` has accepted the login. Returns an ERR packet if the client is refused all the same. */
  refusal(server: BackendSession): Promise<Buffer | null>;
  /** Returns the command that the session is to run, or null if the client has been answered. */
  filter(command: Command, servers: Servers, prepared: PreparedStatements): Promise<Command | null>;
}
