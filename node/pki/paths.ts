import { existsSync } from 'node:fs';
import { join } from 'node:path';
import type { TlsFiles } from '../../base/topology.ts';

/**
 * The files of a cluster's certificates:
 *
 *    CA/ca.pem      what everybody trusts: the authority's certificate, the issuing one first (two while it is replaced)
 *       ca.key      the authority's key; nothing but phxsql ca needs it
 *       admin.pem   an administrator: key and certificate
 *    node.pem       a node, towards nodes
 *    mysql.pem      its mysqld and dump port, towards MySQL's clients
 *
 * In a cluster on one machine CA is DIR/ca, and each node has its own in its directory. One that was made before there were any has
 * none, and goes on without on its loopback addresses.
 */
export const caFileOf = (caDir: string): string => join(caDir, 'ca.pem');
export const caKeyFileOf = (caDir: string): string => join(caDir, 'ca.key');
export const adminFileOf = (caDir: string): string => join(caDir, 'admin.pem');
export const caDirOf = (dir: string): string => join(dir, 'ca');
export const nodeFileOf = (nodeDir: string): string => join(nodeDir, 'node.pem');
export const mysqlCertificateOf = (nodeDir: string): string => join(nodeDir, 'mysql.pem');

/** [tls] of a node: as it is named in a configuration in DIR/node-N, and in one that stands alone on its host. */
export const NODE_TLS = {
  ca: '../ca/ca.pem',
  cert: 'node.pem',
  key: 'node.pem',
  mysql: 'mysql.pem',
  admin: '../ca/admin.pem',
} as const;
export const HOST_TLS = { ...NODE_TLS, ca: 'ca.pem', admin: 'admin.pem' } as const;

export const hasAuthority = (caDir: string): boolean => existsSync(caFileOf(caDir));

/** As what commands on this machine call the nodes of the cluster in `dir`. */
export function commandTls(dir: string, cluster: string): TlsFiles | null {
  const caDir = caDirOf(dir);
  if (!hasAuthority(caDir)) return null;
  const admin = adminFileOf(caDir);
  const ca = caFileOf(caDir);
  return { cluster, ca, cert: admin, key: admin, mysql: null, mysqlCa: ca };
}
