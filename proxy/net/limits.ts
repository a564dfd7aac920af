// Defines the limits of the client ports, and their defaults.

/** The limits that decide whether a client is admitted. Times are in milliseconds. */
export type AdmissionLimits = Readonly<{
  /** The connections per port and worker, including waiting ones. One more is refused with error 1040. */
  connectionsMax: number;
  /** How many of these may come from one address. A PROXY header supplies the address of the client. */
  addressConnectionsMax: number;
  /** The time from the greeting to the end of the login, and from accept to a required PROXY header. */
  handshakeMs: number;
  /** The networks from which clients may connect. An empty list allows every address. */
  allowFrom: readonly string[];
}>;

/** The limits of one proxy worker. Times are in milliseconds. */
export type ProxyLimits = AdmissionLimits &
  Readonly<{
    /** How many connections of one address, on all ports together, may have reached a server without logging in. */
    addressLoginsMax: number;
    /** A login inside TLS that mysqld has not confirmed counts as finished after this time (relay/login-checks.ts). */
    unseenLoginMs: number;
    /** How many connections per port may wait for a server. */
    waitingMax: number;
    /** How long a read-write connection waits for a master. Clients commonly give up after 10 s. */
    writeWaitMs: number;
    /** How long a read-only connection waits for a healthy replica. */
    readWaitMs: number;
    /** A reader leaves the master once a replica has been healthy for this long, because a pool never does by itself. */
    replicaSettleMs: number;
    /** The timeout of one attempt to connect to a mysqld. */
    backendConnectMs: number;
    /** How long after accept a client still waits for a mysqld that has accepted the connection but not greeted. */
    greetingMs: number;
    /** A replica that lags more than this gets no new connections. */
    lagMsMax: number;
    /** Read-write sessions, even idle ones, are closed this long after the lease has run out without a renewal. */
    leaseLostMs: number;
    /** The read-only port chooses a replica by the client's address instead of by the fewest connections. */
    replicaByAddress?: boolean;
    /** No two mysqlds give clients the same connection id (connection-ids.ts). */
    distinctIds?: boolean;
  }>;

export const DEFAULT_PROXY_LIMITS: ProxyLimits = {
  connectionsMax: 10_000,
  addressConnectionsMax: 10_000,
  handshakeMs: 10_000,
  allowFrom: [],
  addressLoginsMax: 64,
  unseenLoginMs: 1_500,
  waitingMax: 10_000,
  writeWaitMs: 8_000,
  readWaitMs: 2_000,
  replicaSettleMs: 10_000,
  backendConnectMs: 1_000,
  greetingMs: 9_000,
  lagMsMax: 10_000,
  leaseLostMs: 1_000,
};
