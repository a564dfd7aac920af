// The interface between the two halves of the dump port: binlogsvr/dump/ serves the log, and proxy/source/ relays SQL.
// They run in two processes, which node/dumpsql/ connects.

import type { Socket } from 'node:net';
import type { SecureContext } from 'node:tls';
import type { HandshakeResponse } from '../protocol/handshake.ts';
import type { BinlogPosition, BinlogStatement } from './binlog-statements.ts';
import type { Table } from './table.ts';

/** A boolean is 1 or 0 in an expression, and ON or OFF in SHOW VARIABLES. */
export type SourceVariables = Readonly<Record<string, string | number | boolean>>;

/** The user variables by which a client describes itself before its dump, in lower case. */
export const DUMP_VARIABLES: readonly string[] = [
  'source_binlog_checksum',
  'master_binlog_checksum',
  'source_heartbeat_period',
  'master_heartbeat_period',
  'replica_uuid',
  'slave_uuid',
];

/** A longer value of such a variable is cut. */
export const DUMP_VARIABLE_CHARS_MAX = 256;

/** What one client's relayed session gets from the log. */
export interface LogAnswers {
  /** The system variables whose values on a mysqld would be wrong for the dump port, by their lower-case names. */
  variables(): Promise<SourceVariables>;
  /** Waits until this node's log has these GTIDs, and returns its last instance. Rejects with UNAVAILABLE. */
  reach(gtidSet: string): Promise<number>;
  /** The position after an instance of the log. It waits for that instance, and rejects with UNAVAILABLE. */
  positionAt(instance: number): Promise<BinlogPosition>;
  /** Reading the rows may reject with a PhxError. */
  table(statement: BinlogStatement): Promise<Table>;
  /** Serves a dump command on the client's socket. The caller must not write to the client any more. */
  dump(command: Buffer, variables: ReadonlyMap<string, string>): Promise<void>;
  /** Ends the dump of the same account that has this connection id. Returns false if there is none. */
  killDump(id: number): Promise<boolean>;
}

/** A client that has answered the dump port's greeting with the name of a MySQL account. */
export type Introduction = Readonly<{
  client: Readonly<{ address: string; port: number }>;
  /** The client's connection has TLS. */
  secure: boolean;
  /** The connection id, the nonce and the capabilities of the greeting. */
  sessionId: number;
  nonce: Buffer;
  offered: number;
  response: HandshakeResponse;
  /** The sequence number of the next packet to the client. */
  sequence: number;
}>;

/** That client as its session gets it, in the process dumpsql. */
export type RelayedArrival = Introduction &
  Readonly<{
    /** It is paused, and gives the client's bytes in clear. */
    socket: Socket;
    answers: LogAnswers;
    /** Called when a server has accepted the login. Returns false if the port has no room for another session. */
    admit: () => Promise<boolean>;
  }>;

/** That client as the dump port hands it over, in binlogsvr. */
export type Arrival = RelayedArrival &
  Readonly<{
    /** Resolves in a later turn of the event loop. Only one caller goes on in each turn. */
    takeTurn: () => Promise<void>;
  }>;

export interface SqlRelay {
  /** A connection id for a greeting, which no mysqld uses. */
  newSessionId(): number;
  /** The certificate for a node that has none configured. */
  secureContext(): Promise<SecureContext>;
  /** Serves the client until its session ends. Never rejects. */
  serve(arrival: Arrival): Promise<void>;
}

/** A replica ends a hold for a snapshot if it is not renewed within this time. */
export const SNAPSHOT_HOLD_MS = 5000;

/**
 * `step` is 'take', 'renew' or 'end', and the caller chooses `id`. 'take' pauses the replica at `instance` of the log,
 * or later.
 */
export type SnapshotHoldRequest = Readonly<{ step: string; id: number; instance: number }>;
