// The interface of sync's connection to mysqld. mysqld-source.ts has the real implementation.

/**
 * Returns the user variables that a replica sets before its dump, under their present and their former names. The
 * replica uses semi-sync if the SQL expression `isSemiSync` is true.
 */
export const replicaVariables = (isSemiSync: string): string =>
  `@rpl_semi_sync_replica=${isSemiSync}, @rpl_semi_sync_slave=${isSemiSync}, ` +
  "@source_binlog_checksum='CRC32', @master_binlog_checksum='CRC32'";

export type DumpRequest = Readonly<{
  serverId: number;
  /**
   * The binlog file to start in. With '', mysqld picks the newest file that was started with no transactions executed
   * other than those in `gtidSet`. That can skip a transaction: one that has no XID and is waiting for its ack when the
   * file is rotated does not count as executed yet.
   */
  file: string;
  /** The transactions that mysqld should not send. */
  gtidSet: Uint8Array;
  /** If set, mysqld sends EOF at the end of its binlog instead of waiting for more. */
  stopsAtEnd?: true;
  /** Receives every later packet, in order. */
  onPacket: (payload: Buffer) => void;
  /** Called for every few MiB of a packet that has not arrived whole yet. */
  onLargePacketStep?: () => void;
}>;

/**
 * A logged-in connection to the local mysqld. It runs a few statements and then reads the dump stream as a replica. It
 * fails with MYSQL_DOWN if the connection is lost, and with MYSQL_PROTOCOL if mysqld refuses a command.
 */
export interface SourceConnection {
  readonly alive: boolean;
  readonly serverUuid: string;
  /** Called once, when the connection ends for whatever reason. */
  onClose(listener: (error: Error) => void): void;
  /** Runs one statement. */
  query(sql: string): Promise<unknown>;
  ping(): Promise<void>;
  /** Turns the connection into a dump stream. */
  startDump(options: DumpRequest): void;
  /** Sends an ack (mysql/protocol/semi-sync.ts) as one packet in a single write. */
  sendAck(payload: Uint8Array): void;
  /** Stops reading until resume() is called. Packets that have already been read may still be delivered. */
  pause(): void;
  resume(): void;
  destroy(error?: Error): void;
}

/**
 * Connects to the mysqld at `socketPath` and logs in. Rejects with MYSQL_AUTH or MYSQL_DOWN, or with TIMEOUT when
 * `signal` fires.
 */
export type ConnectSource = (socketPath: string, signal: AbortSignal) => Promise<SourceConnection>;
