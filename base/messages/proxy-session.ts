/** What a node's proxy knows about its clients, and MySQL does not. */

/** One connection that the proxy has to a mysqld for a client. A client of the statement-aware port may have two. */
export type ProxySession = Readonly<{
  port: 'rw' | 'ro' | 'split' | 'dump';
  /** The client's address and TCP port. Behind a load balancer, they are those of the PROXY header. */
  client: string;
  /** The node whose mysqld has the connection. */
  server: number;
  /** The id in the process list of that mysqld. Its greeting gives it in clear, even if TLS follows. */
  connectionId: number;
  /** Why the statement-aware port sends none of the client's reads to a replica. Otherwise it is '' or absent. */
  readsOnMaster?: string;
  /** Why that port would close the client's connection at a change of master. Otherwise it is '' or absent. */
  endsWithMaster?: string;
}>;

/** The sessions of one node's proxy. Those of `silentWorkers` workers are missing, because they did not answer. */
export type ProxySessions = Readonly<{ sessions: readonly ProxySession[]; silentWorkers: number }>;

export const clientText = ({ address, port }: Readonly<{ address: string; port: number }>): string =>
  address.includes(':') ? `[${address}]:${port}` : `${address}:${port}`;

/** Each connection of a statement-aware session to a mysqld has this attribute. Its value is the session's id. */
export const SESSION_ATTRIBUTE = 'phxsql_session';
/** A session of the read-only port has this one instead, so that no promotion spares it. */
export const READER_ATTRIBUTE = 'phxsql_reader';

/** The ports give their clients connection ids from here on, which no mysqld has. */
const OWN_IDS_FROM = 0x8000_0000;

export const newSessionId = (random: (bytes: number) => Buffer): number =>
  (random(4).readUInt32LE() | OWN_IDS_FROM) >>> 0;

export const isSessionId = (id: number): boolean => id >= OWN_IDS_FROM;
