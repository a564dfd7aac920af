import { readFileSync } from 'node:fs';
import { connect } from 'node:net';
import type { ConnectionOptions } from 'mysql2/promise';
import type { TlsFiles } from '../../base/topology.ts';
import { namesCount } from '../../proto/tls-files.ts';

/** For a connection to `host`, whose certificate is checked before any password is sent. */
export function mysqlTls(tls: TlsFiles, host: string, port: number): Pick<ConnectionOptions, 'ssl' | 'stream'> {
  const ca = readFileSync(tls.mysqlCa);
  // Who holds a certificate of the cluster's authority may be spoken to, wherever it has moved: as between nodes.
  if (!namesCount(tls)) return { ssl: { ca, verifyIdentity: false } };
  // mysql2 names no address to Node, which then looks for the one the socket was dialled by, and knows that only of a name.
  return { ssl: { ca, verifyIdentity: true }, stream: () => Object.assign(connect(port, host), { _host: host }) };
}
