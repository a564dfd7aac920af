import 'reflect-metadata'; // @peculiar/x509 needs this import before it is loaded.
import { randomBytes, webcrypto } from 'node:crypto';
import { isIP } from 'node:net';
import {
  AuthorityKeyIdentifierExtension,
  BasicConstraintsExtension,
  ExtendedKeyUsage,
  ExtendedKeyUsageExtension,
  type Extension,
  type JsonGeneralName,
  KeyUsageFlags,
  KeyUsagesExtension,
  PemConverter,
  SubjectAlternativeNameExtension,
  SubjectKeyIdentifierExtension,
  X509Certificate,
  X509CertificateGenerator,
} from '@peculiar/x509';
import { PhxError, reasonOf } from '../../base/errors.ts';

/**
 * The cluster's own certificate authority (X.509, RFC 5280), with ECDSA over P-256. It issues certificates for nodes,
 * for mysqld and for administrators. None of those may issue further certificates.
 */
export type Authority = Readonly<{ certificate: X509Certificate; key: CryptoKey }>;

type CryptoKey = webcrypto.CryptoKey;

/** What to put into a certificate. `names` are host names and addresses; proto/identity.ts describes `uri`. */
export type Request = Readonly<{
  commonName: string;
  names: readonly string[];
  uri: string | null;
  /** Whether the certificate is also used as a client certificate. */
  client: boolean;
  days: number;
}>;

export const CA_DAYS = 3653;
/** Certificates are renewed long before they expire. Two years leave room for an operator who forgets. */
export const LEAF_DAYS = 730;

export const DAY_MS = 86_400_000;
/** The clocks of a cluster may differ, so a new certificate is valid from an hour ago. */
const BACKDATE_MS = 3_600_000;
const ALGORITHM = { name: 'ECDSA', namedCurve: 'P-256', hash: 'SHA-256' } as const;

/** Both in PEM; the key is PKCS #8. */
export type PemPair = Readonly<{ certificate: string; key: string }>;

export async function createAuthority(cluster: string, nowMs: number, days = CA_DAYS): Promise<PemPair> {
  const keys = await generateKeys();
  const certificate = await X509CertificateGenerator.createSelfSigned({
    serialNumber: serialNumber(),
    name: distinguishedName(`phxsql ${cluster} ${new Date(nowMs).toISOString().slice(0, 10)}`),
    ...validity(nowMs, days),
    signingAlgorithm: ALGORITHM,
    keys,
    extensions: [
      new BasicConstraintsExtension(true, 0, true),
      new KeyUsagesExtension(KeyUsageFlags.keyCertSign | KeyUsageFlags.cRLSign, true),
      await SubjectKeyIdentifierExtension.create(keys.publicKey),
    ],
  });
  return { certificate: pemOf(certificate), key: await exportKey(keys.privateKey) };
}

/** Throws CONFIG_INVALID if the certificate is not that of an authority, or if the key does not match it. */
export async function loadAuthority({ certificate, key }: PemPair, where: string): Promise<Authority> {
  try {
    const loaded = new X509Certificate(certificate);
    const [pkcs8] = PemConverter.decode(key);
    if (pkcs8 === undefined) throw new Error('no private key in it');
    const imported = await webcrypto.subtle.importKey('pkcs8', pkcs8, ALGORITHM, true, ['sign']);
    if (loaded.getExtension(BasicConstraintsExtension)?.ca !== true)
      throw new Error('not the certificate of an authority');
    if (!(await belongTogether(loaded, imported))) throw new Error('certificate and key do not belong together');
    return { certificate: loaded, key: imported };
  } catch (error) {
    throw new PhxError('CONFIG_INVALID', `read certificate authority in ${where}: ${reasonOf(error)}`, {
      cause: error,
    });
  }
}

/** Returns the key and the certificate in one text, so that a reader of the file never gets one without the other. */
export async function issue(authority: Authority, request: Request, nowMs: number): Promise<string> {
  const keys = await generateKeys();
  const usages = [ExtendedKeyUsage.serverAuth, ...(request.client ? [ExtendedKeyUsage.clientAuth] : [])];
  const names: JsonGeneralName[] = [
    ...request.names.map((name): JsonGeneralName => ({ type: isIP(name) === 0 ? 'dns' : 'ip', value: name })),
    ...(request.uri === null ? [] : [{ type: 'url', value: request.uri } satisfies JsonGeneralName]),
  ];
  const extensions: Extension[] = [
    new BasicConstraintsExtension(false, undefined, true),
    new KeyUsagesExtension(KeyUsageFlags.digitalSignature, true),
    new ExtendedKeyUsageExtension(usages, false),
    new SubjectAlternativeNameExtension(names, false),
    await SubjectKeyIdentifierExtension.create(keys.publicKey),
    await AuthorityKeyIdentifierExtension.create(authority.certificate),
  ];
  const certificate = await X509CertificateGenerator.create({
    serialNumber: serialNumber(),
    subject: distinguishedName(request.commonName),
    issuer: authority.certificate.subjectName,
    ...validity(nowMs, request.days),
    signingKey: authority.key,
    publicKey: keys.publicKey,
    signingAlgorithm: ALGORITHM,
    extensions,
  });
  return `${await exportKey(keys.privateKey)}${pemOf(certificate)}`;
}

async function generateKeys(): Promise<{ publicKey: CryptoKey; privateKey: CryptoKey }> {
  return webcrypto.subtle.generateKey(ALGORITHM, true, ['sign', 'verify']);
}

async function exportKey(key: CryptoKey): Promise<string> {
  return `${PemConverter.encode(await webcrypto.subtle.exportKey('pkcs8', key), 'PRIVATE KEY')}\n`;
}

async function belongTogether(certificate: X509Certificate, key: CryptoKey): Promise<boolean> {
  const probe = randomBytes(32);
  const signature = await webcrypto.subtle.sign(ALGORITHM, key, probe);
  return webcrypto.subtle.verify(ALGORITHM, await certificate.publicKey.export(), signature, probe);
}

const pemOf = (certificate: X509Certificate): string => `${certificate.toString('pem')}\n`;

/** A positive number of at most 20 bytes (RFC 5280 section 4.1.2.2). */
const serialNumber = (): string => `4${randomBytes(16).toString('hex').slice(1)}`;

const distinguishedName = (commonName: string): string => `CN=${commonName.replace(/[,+"\\<>;=#]/g, '_').slice(0, 64)}`;

const validity = (nowMs: number, days: number): { notBefore: Date; notAfter: Date } => ({
  notBefore: new Date(nowMs - BACKDATE_MS),
  notAfter: new Date(nowMs + days * DAY_MS),
});
