// Reads from a certificate which node or administrator it belongs to.

import type { PeerCertificate } from 'node:tls';

/**
 * The identity in a certificate from the cluster's CA. As in SPIFFE, it is a URI among the subject alternative names
 * (RFC 5280 section 4.2.1.6). It includes the cluster's name, so that two clusters with one CA do not accept each
 * other.
 *
 * - `phxsql://CLUSTER/node/3` identifies that node to its peers and its own components.
 * - `phxsql://CLUSTER/admin` identifies an administrator, who may change the cluster.
 */
export type Identity = Readonly<{ kind: 'node'; node: number }> | Readonly<{ kind: 'admin' }>;

export const nodeUri = (cluster: string, node: number): string => `phxsql://${cluster}/node/${node}`;
export const adminUri = (cluster: string): string => `phxsql://${cluster}/admin`;

/** Returns null if the certificate has no identity in this cluster, such as mysqld's or one from another cluster. */
export function identityOf(
  certificate: Pick<PeerCertificate, 'subjectaltname'> | undefined,
  cluster: string,
): Identity | null {
  const names = certificate?.subjectaltname ?? '';
  // Node.js quotes a name that could be read as several (CVE-2021-44532). None of our names needs quotes.
  if (names.includes('"')) return null;
  for (const name of names.split(', ')) {
    if (name === `URI:${adminUri(cluster)}`) return { kind: 'admin' };
    const [, id] = /^URI:.*\/node\/([1-9]\d{0,2})$/.exec(name) ?? [];
    if (id !== undefined && name === `URI:${nodeUri(cluster, Number(id))}`) return { kind: 'node', node: Number(id) };
  }
  return null;
}

export function describeIdentity(identity: Identity | null): string {
  if (identity === null) return 'no node of this cluster';
  return identity.kind === 'admin' ? 'an administrator' : `node ${identity.node}`;
}
