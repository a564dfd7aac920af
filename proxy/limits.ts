/** Who is let in at all. Times in milliseconds. */
export type AdmissionLimits = Readonly<{
  /** Connections per port of this worker, waiting ones included; one more is refused with error 1040. */
  connectionsMax: number;
  /** Of these, from one address (behind a load balancer that sends PROXY headers: the client's). */
  addressConnectionsMax: number;
  /** From the server's greeting until the client has logged in; and from accept until the PROXY header where one is due. */
  handshakeMs: number;
  /** The networks from which clients may connect. An empty list allows every address. */
  allowFrom: readonly string[];
}>;

/** Bounds of one proxy worker. Times in milliseconds. */
export type ProxyLimits = AdmissionLimits &
  Readonly<{
    /** Of one address, over all ports: connections that have a server's session and have not logged in. */
    addressLoginsMax: number;
    /** Connections per port that wait for a server to be there. */
    waitingMax: number;
    /** How long a read-write connection waits for a master; clients themselves commonly give up at 10 s. */
    writeWaitMs: number;
    /** How long a read-only connection waits for a healthy slave. */
    readWaitMs: number;
    /** One attempt to connect to a mysqld. */
    backendConnectMs: number;
    /** From accept, while a mysqld has accepted but not greeted yet. */
    greetingMs: number;
    /** A slave further behind gets no new connections. */
    lagMsMax: number;
    /** Read-write sessions are closed, idle or not, this long after the lease bound passed without any news. */
    leaseLostMs: number;
    /** The read-only port chooses a replica by the client's address instead of by the fewest connections. */
    replicaByAddress?: boolean;
  }>;

export const DEFAULT_PROXY_LIMITS: ProxyLimits = {
  connectionsMax: 10_000,
  addressConnectionsMax: 10_000,
  handshakeMs: 10_000,
  allowFrom: [],
  addressLoginsMax: 64,
  waitingMax: 10_000,
  writeWaitMs: 8_000,
  readWaitMs: 2_000,
  backendConnectMs: 1_000,
  greetingMs: 9_000,
  lagMsMax: 10_000,
  leaseLostMs: 1_000,
};
