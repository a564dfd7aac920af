// The certificates that a cluster needs, and how they are issued into files.
import { X509Certificate } from 'node:crypto';
import { existsSync, mkdirSync, readFileSync } from 'node:fs';
import { isIP } from 'node:net';
import { PhxError, reasonOf } from '../../base/errors.ts';
import { writeAtomically } from '../../base/system/durable-file.ts';
import { adminUri, nodeUri } from '../../proto/identity.ts';
import { readSecret } from '../secret-file.ts';
import { type Authority, createAuthority, DAY_MS, issue, LEAF_DAYS, loadAuthority, type Request } from './authority.ts';
import { caFileOf, caKeyFileOf, hasAuthority } from './paths.ts';

/** A certificate that expires within this many days is reissued whenever the certificates are checked. */
export const RENEW_DAYS = 90;

/** The names under which a machine reaches itself. */
const OWN_NAMES = ['localhost', '127.0.0.1', '::1'];

export const nodeRequest = (cluster: string, node: number, host: string): Request => ({
  commonName: `phxsql node ${node}`,
  names: unique([host, ...OWN_NAMES]),
  uri: nodeUri(cluster, node),
  client: true,
  days: LEAF_DAYS,
});

/**
 * The read-write and read-only ports pass TLS through, so a client that dials any host or service name may reach any
 * node's mysqld. Each certificate therefore has all names, and VERIFY_IDENTITY works whichever node is master.
 */
export const mysqlRequest = (node: number, hosts: readonly string[], serviceNames: readonly string[]): Request => ({
  commonName: `phxsql mysql ${node}`,
  names: unique([...hosts, ...serviceNames, ...OWN_NAMES]),
  uri: null,
  client: false,
  days: LEAF_DAYS,
});

export const adminRequest = (cluster: string): Request => ({
  commonName: 'phxsql admin',
  names: [],
  uri: adminUri(cluster),
  client: true,
  days: LEAF_DAYS,
});

/** Returns the authority in `caDir`, and creates it if there is none. Throws CONFIG_INVALID. */
export async function provideAuthority(caDir: string, cluster: string, nowMs: number): Promise<Authority> {
  if (!hasAuthority(caDir)) {
    mkdirSync(caDir, { recursive: true, mode: 0o700 });
    const { certificate, key } = await createAuthority(cluster, nowMs);
    // The certificate is written last, because its file marks the authority as complete.
    writeAtomically(caKeyFileOf(caDir), key, 'durable');
    writeAtomically(caFileOf(caDir), certificate, 'durable');
  }
  return readAuthority(caDir);
}

/** If ca.pem holds several certificates, the first one is the issuer. Throws CONFIG_INVALID. */
export async function readAuthority(caDir: string): Promise<Authority> {
  let certificate: string;
  try {
    certificate = readFileSync(caFileOf(caDir), 'utf8');
  } catch (error) {
    throw new PhxError('CONFIG_INVALID', `read certificate authority in ${caDir}: ${reasonOf(error)}`, {
      cause: error,
      hint: 'Only the machine on which the cluster was created has the authority. Run `phxsql ca` there.',
    });
  }
  return loadAuthority({ certificate, key: readSecret(caKeyFileOf(caDir)) }, caDir);
}

/** Issues the certificate and returns true if it is missing, has another issuer, lacks a name or expires soon. */
export async function provideCertificate(
  authority: Authority,
  file: string,
  request: Request,
  nowMs: number,
): Promise<boolean> {
  if (existsSync(file) && serves(readFileSync(file, 'utf8'), authority, request, nowMs)) return false;
  await issueInto(authority, file, request, nowMs);
  return true;
}

export async function issueInto(authority: Authority, file: string, request: Request, nowMs: number): Promise<void> {
  writeAtomically(file, await issue(authority, request, nowMs), 'durable');
}

function serves(pem: string, authority: Authority, { names, uri }: Request, nowMs: number): boolean {
  let certificate: X509Certificate;
  try {
    certificate = new X509Certificate(pem.slice(pem.indexOf('-----BEGIN CERTIFICATE-----')));
  } catch {
    return false;
  }
  const issuer = new X509Certificate(authority.certificate.toString('pem'));
  if (!certificate.verify(issuer.publicKey)) return false;
  if (Date.parse(certificate.validTo) < nowMs + RENEW_DAYS * DAY_MS) return false;
  const certified = (certificate.subjectAltName ?? '').split(', ');
  if (uri !== null && !certified.includes(`URI:${uri}`)) return false;
  return names.every((name) =>
    isIP(name) === 0 ? certified.includes(`DNS:${name}`) : certificate.checkIP(name) !== undefined,
  );
}

const unique = (names: readonly string[]): readonly string[] => [...new Set(names)];
