import { existsSync, readFileSync } from 'node:fs';
import { PhxError } from '../../base/errors.ts';
import { writeAtomically } from '../../base/system/durable-file.ts';
import { createAuthority, DAY_MS, LEAF_DAYS } from '../../config/pki/authority.ts';
import { caDirOf, caFileOf, caKeyFileOf, nodeFileOf } from '../../config/pki/paths.ts';
import { certificatesIn } from '../../proto/tls-files.ts';
import { provideClusterCertificates } from './cluster-certificates.ts';
import { type Cluster, nodeDirOf } from './cluster-dir.ts';

/**
 * Replaces the certificate authority without a moment in which a node is not trusted. Each step begins when every node
 * has read the result of the step before:
 *
 *   begin    all nodes trust both authorities, and the new one issues from here on
 *   renew    the new authority issues every certificate again
 *   finish   all nodes trust only the new authority
 */
export async function beginAuthority(dir: string, { name }: Cluster, nowMs: number): Promise<void> {
  const caDir = caDirOf(dir);
  const before = readFileSync(caFileOf(caDir), 'utf8');
  if (certificatesIn(before).length > 1) return; // The rotation has already begun.
  const { certificate, key } = await createAuthority(name, nowMs);
  // After a crash between these two writes the key does not match the first certificate, so nothing is issued. The old
  // key is still kept beside it.
  writeAtomically(`${caKeyFileOf(caDir)}.before`, readFileSync(caKeyFileOf(caDir), 'utf8'), 'durable');
  writeAtomically(caKeyFileOf(caDir), key, 'durable');
  writeAtomically(caFileOf(caDir), `${certificate}${before}`, 'durable');
}

export function renew(dir: string, cluster: Cluster, nowMs: number): Promise<readonly string[]> {
  return provideClusterCertificates(dir, cluster, nowMs, { all: true });
}

/**
 * In how many days a certificate issued now would expire early, with its authority. Null if the authority outlives it.
 */
export function daysWithAuthority(dir: string, nowMs: number): number | null {
  const [issuer] = certificatesIn(readFileSync(caFileOf(caDirOf(dir)), 'utf8'));
  const days = issuer === undefined ? 0 : Math.floor((Date.parse(issuer.validTo) - nowMs) / DAY_MS);
  return days < LEAF_DAYS ? days : null;
}

/** @throws PhxError CONFIG_INVALID if a node still has a certificate from the old authority */
export function finishAuthority(dir: string, { nodes }: Cluster): void {
  const caFile = caFileOf(caDirOf(dir));
  const [issuer, ...older] = certificatesIn(readFileSync(caFile, 'utf8'));
  if (issuer === undefined || older.length === 0) return;
  for (const { id } of nodes) {
    const file = nodeFileOf(nodeDirOf(dir, id));
    const [own] = existsSync(file) ? certificatesIn(readFileSync(file, 'utf8')) : [];
    if (own?.verify(issuer.publicKey) === true) continue;
    throw new PhxError('CONFIG_INVALID', `Cannot trust only the new authority: ${file} was not issued by it.`, {
      hint: 'Run `phxsql ca rotate` first, and copy the new certificates to the hosts.',
    });
  }
  writeAtomically(caFile, issuer.toString(), 'durable');
}
