/** Issues and renews the certificates of all nodes in a cluster's directory. */
import { existsSync, mkdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { writeAtomically } from '../../base/system/durable-file.ts';
import type { Authority, Request } from '../../config/pki/authority.ts';
import {
  adminRequest,
  issueInto,
  mysqlRequest,
  nodeRequest,
  provideAuthority,
  provideCertificate,
} from '../../config/pki/certificates.ts';
import {
  adminFileOf,
  caDirOf,
  caFileOf,
  hasAuthority,
  mysqlCertificateOf,
  nodeFileOf,
} from '../../config/pki/paths.ts';
import { type Cluster, nodeDirOf } from './cluster-dir.ts';

export type ProvideOptions = Readonly<{
  /** Further names that clients connect to. Names given earlier are kept. */
  serviceNames?: readonly string[];
  /** Also renews certificates that are still valid. */
  all?: boolean;
}>;

/**
 * Issues the certificates that are missing or expire soon in DIR/node-N, and returns the files that it wrote. It does
 * nothing without an authority. A directory with its own ca.pem is meant to be copied to a host, so it also gets the
 * shared files.
 */
export async function provideClusterCertificates(
  dir: string,
  cluster: Cluster,
  nowMs: number,
  options: ProvideOptions = {},
): Promise<readonly string[]> {
  const caDir = caDirOf(dir);
  if (!hasAuthority(caDir)) return [];
  const { name, nodes } = cluster;
  const authority = await provideAuthority(caDir, name, nowMs);
  const hosts = nodes.map(({ host }) => host);
  const serviceNames = keepNames(caDir, options.serviceNames ?? []);
  const written: string[] = [];
  const provide = async (file: string, request: Request): Promise<void> => {
    if (await issueIfNeeded(authority, file, request, nowMs, options.all ?? false)) written.push(file);
  };
  await provide(adminFileOf(caDir), adminRequest(name));
  for (const { id, host } of nodes) {
    const nodeDir = nodeDirOf(dir, id);
    mkdirSync(nodeDir, { recursive: true, mode: 0o700 });
    await provide(nodeFileOf(nodeDir), nodeRequest(name, id, host));
    await provide(mysqlCertificateOf(nodeDir), mysqlRequest(id, hosts, serviceNames));
    if (existsSync(caFileOf(nodeDir))) written.push(...copyShared(caDir, nodeDir));
  }
  return written;
}

/** Copies the files that every host needs: the authority's certificate and an administrator's. */
export function copyShared(caDir: string, nodeDir: string): readonly string[] {
  const copies = [
    { from: caFileOf(caDir), to: caFileOf(nodeDir) },
    { from: adminFileOf(caDir), to: adminFileOf(nodeDir) },
  ];
  return copies.flatMap(({ from, to }) => {
    const text = readFileSync(from, 'utf8');
    if (existsSync(to) && readFileSync(to, 'utf8') === text) return [];
    writeAtomically(to, text, 'durable');
    return [to];
  });
}

async function issueIfNeeded(
  authority: Authority,
  file: string,
  request: Request,
  nowMs: number,
  always: boolean,
): Promise<boolean> {
  if (!always) return provideCertificate(authority, file, request, nowMs);
  await issueInto(authority, file, request, nowMs);
  return true;
}

const serviceNamesFile = (caDir: string): string => join(caDir, 'service-names');

/** Service names are kept, so that a renewed certificate has all of them. */
export function knownServiceNames(caDir: string): readonly string[] {
  const file = serviceNamesFile(caDir);
  return existsSync(file)
    ? readFileSync(file, 'utf8')
        .split('\n')
        .filter((name) => name !== '')
    : [];
}

function keepNames(caDir: string, given: readonly string[]): readonly string[] {
  const names = [...new Set([...knownServiceNames(caDir), ...given])];
  if (given.length > 0) writeAtomically(serviceNamesFile(caDir), `${names.join('\n')}\n`, 'durable');
  return names;
}

export const COPY_ADVICE =
  'Overwrite the old files beside node.toml, usually in /etc/phxsql, so that they keep their owner and mode. The nodes load them without a restart.';
