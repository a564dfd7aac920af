import { readFileSync } from 'node:fs';
import { connect } from 'node:net';
import type { ConnectionOptions } from 'mysql2/promise';
import type { TlsFiles } from '../../../base/topology.ts';
import { namesCount } from '../../../proto/tls-files.ts';

type TlsOptions = Pick<ConnectionOptions, 'ssl' | 'stream'>;

/** Returns the mysql2 options with which the certificate of `host` is checked before any password is sent. */
export function mysqlTls(tls: TlsFiles, host: string, port: number): TlsOptions {
  // As between nodes, any certificate from the cluster's own authority is accepted, whatever host it names.
  return checkedTls(readFileSync(tls.mysqlCa, 'utf8'), namesCount(tls), host, port);
}

/** Does the same with the authorities in `ca`, which is in PEM format. */
export function checkedTls(ca: string, checksName: boolean, host: string, port: number): TlsOptions {
  if (!checksName) return { ssl: { ca, verifyIdentity: false } };
  // mysql2 passes no host to Node's TLS, which then checks the socket's `_host`. Node sets that only for a name, not
  // for an IP address.
  return { ssl: { ca, verifyIdentity: true }, stream: () => Object.assign(connect(port, host), { _host: host }) };
}
