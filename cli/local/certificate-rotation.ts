import { existsSync, readFileSync } from 'node:fs';
import { PhxError } from '../../base/errors.ts';
import { writeAtomically } from '../../node/files.ts';
import { createAuthority, DAY_MS, LEAF_DAYS } from '../../node/pki/authority.ts';
import { caDirOf, caFileOf, caKeyFileOf, nodeFileOf } from '../../node/pki/paths.ts';
import { certificatesIn } from '../../proto/tls-files.ts';
import { provideClusterCertificates } from './cluster-certificates.ts';
import { type Cluster, nodeDirOf } from './cluster-dir.ts';

/**
 * A new authority takes over without a moment in which somebody is not trusted. Each step is taken when every node has read the last:
 *
 *   begin    everybody trusts both; the new one issues from here on
 *   renew    every certificate is issued anew, by the new one
 *   finish   everybody trusts the new one only
 */
export async function beginAuthority(dir: string, { name }: Cluster, nowMs: number): Promise<void> {
  const caDir = caDirOf(dir);
  const before = readFileSync(caFileOf(caDir), 'utf8');
  if (certificatesIn(before).length > 1) return; // begun already
  const { certificate, key } = await createAuthority(name, nowMs);
  // Should this end between the two, key and first certificate do not fit, and nothing is issued: the old key is still beside.
  writeAtomically(`${caKeyFileOf(caDir)}.before`, readFileSync(caKeyFileOf(caDir), 'utf8'), 'durable');
  writeAtomically(caKeyFileOf(caDir), key, 'durable');
  writeAtomically(caFileOf(caDir), `${certificate}${before}`, 'durable');
}

export function renew(dir: string, cluster: Cluster, nowMs: number): Promise<readonly string[]> {
  return provideClusterCertificates(dir, cluster, nowMs, { all: true });
}

/** In how many days what is issued now ends with its authority, before its time; null: the authority outlives it. */
export function daysWithAuthority(dir: string, nowMs: number): number | null {
  const [issuer] = certificatesIn(readFileSync(caFileOf(caDirOf(dir)), 'utf8'));
  const days = issuer === undefined ? 0 : Math.floor((Date.parse(issuer.validTo) - nowMs) / DAY_MS);
  return days < LEAF_DAYS ? days : null;
}

/** @throws PhxError CONFIG_INVALID: a node's certificate is still the old authority's */
export function finishAuthority(dir: string, { nodes }: Cluster): void {
  const caFile = caFileOf(caDirOf(dir));
  const [issuer, ...older] = certificatesIn(readFileSync(caFile, 'utf8'));
  if (issuer === undefined || older.length === 0) return;
  for (const { id } of nodes) {
    const file = nodeFileOf(nodeDirOf(dir, id));
    const [own] = existsSync(file) ? certificatesIn(readFileSync(file, 'utf8')) : [];
    if (own?.verify(issuer.publicKey) === true) continue;
    throw new PhxError('CONFIG_INVALID', `trust the new authority only: ${file} was not issued by it`, {
      hint: 'phxsql ca rotate first, and copy what it issues to the hosts',
    });
  }
  writeAtomically(caFile, issuer.toString(), 'durable');
}
