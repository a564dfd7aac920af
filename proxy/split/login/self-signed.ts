import { randomBytes, webcrypto } from 'node:crypto';

const ALGORITHM = { name: 'ECDSA', namedCurve: 'P-256', hash: 'SHA-256' } as const;
const DAY_MS = 86_400_000;
const VALID_DAYS = 3650;

/**
 * Generates a self-signed certificate, as mysqld does for itself. It encrypts the connection but proves no identity.
 * The library is loaded on demand, which keeps workers small.
 */
export async function makeSelfSigned(name: string, wallMs: number): Promise<Readonly<{ key: string; cert: string }>> {
  await import('reflect-metadata');
  const { PemConverter, X509CertificateGenerator } = await import('@peculiar/x509');
  const keys = await webcrypto.subtle.generateKey(ALGORITHM, true, ['sign', 'verify']);
  const certificate = await X509CertificateGenerator.createSelfSigned({
    serialNumber: `4${randomBytes(15).toString('hex').slice(1)}`,
    name: `CN=${name}`,
    notBefore: new Date(wallMs - DAY_MS),
    notAfter: new Date(wallMs + VALID_DAYS * DAY_MS),
    signingAlgorithm: ALGORITHM,
    keys,
  });
  const key = PemConverter.encode(await webcrypto.subtle.exportKey('pkcs8', keys.privateKey), 'PRIVATE KEY');
  return { key, cert: certificate.toString('pem') };
}
