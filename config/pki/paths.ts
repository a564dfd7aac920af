import { existsSync } from 'node:fs';
import { join } from 'node:path';
import type { TlsFiles } from '../../base/topology.ts';

/**
 * The files of a cluster's certificates:
 *
 *   CA/ca.pem      The authority's certificate, which everybody trusts. During a rotation it has two, the issuer first.
 *   CA/ca.key      The authority's key. Only the commands that issue certificates need it.
 *   CA/admin.pem   An administrator's key and certificate.
 *   node.pem       A node's key and certificate for connections between nodes.
 *   mysql.pem      The key and certificate that its mysqld and its dump port show to MySQL clients.
 *
 * In a one-machine cluster, CA is DIR/ca and each node has its own files in its directory. A cluster that was created
 * before certificates existed has none, and goes on without them on its loopback addresses.
 */
export const caFileOf = (caDir: string): string => join(caDir, 'ca.pem');
export const caKeyFileOf = (caDir: string): string => join(caDir, 'ca.key');
export const adminFileOf = (caDir: string): string => join(caDir, 'admin.pem');
export const caDirOf = (dir: string): string => join(dir, 'ca');
export const nodeFileOf = (nodeDir: string): string => join(nodeDir, 'node.pem');
export const mysqlCertificateOf = (nodeDir: string): string => join(nodeDir, 'mysql.pem');

/** The [tls] table of a node: NODE_TLS for a configuration in DIR/node-N, HOST_TLS for one on a host of its own. */
export const NODE_TLS = {
  ca: '../ca/ca.pem',
  cert: 'node.pem',
  key: 'node.pem',
  mysql: 'mysql.pem',
  admin: '../ca/admin.pem',
} as const;
export const HOST_TLS = { ...NODE_TLS, ca: 'ca.pem', admin: 'admin.pem' } as const;

export const hasAuthority = (caDir: string): boolean => existsSync(caFileOf(caDir));

/** The TLS files with which commands on this machine call the nodes of the cluster in `dir`. */
export function commandTls(dir: string, cluster: string): TlsFiles | null {
  const caDir = caDirOf(dir);
  if (!hasAuthority(caDir)) return null;
  const admin = adminFileOf(caDir);
  const ca = caFileOf(caDir);
  return { cluster, ca, cert: admin, key: admin, mysql: null, mysqlCa: ca };
}
