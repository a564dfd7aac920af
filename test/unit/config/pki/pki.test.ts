import { X509Certificate } from 'node:crypto';
import { copyFileSync, mkdtempSync, readFileSync, rmSync, statSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, test } from 'vitest';
import {
  beginAuthority,
  daysWithAuthority,
  finishAuthority,
  renew,
} from '../../../../cli/local/certificate-rotation.ts';
import { provideClusterCertificates } from '../../../../cli/local/cluster-certificates.ts';
import { type Cluster, nodeDirOf, planCluster } from '../../../../cli/local/cluster-dir.ts';
import { CA_DAYS, createAuthority, issue, loadAuthority } from '../../../../config/pki/authority.ts';
import { nodeRequest, provideAuthority, RENEW_DAYS, readAuthority } from '../../../../config/pki/certificates.ts';
import {
  adminFileOf,
  caDirOf,
  caFileOf,
  caKeyFileOf,
  mysqlCertificateOf,
  nodeFileOf,
} from '../../../../config/pki/paths.ts';
import { identityOf } from '../../../../proto/identity.ts';
import { certificateFiles, certificateStatus, certificatesIn } from '../../../../proto/tls-files.ts';

const NOW = Date.parse('2026-12-01T00:00:00Z');
const DAY = 86_400_000;

let dir: string;
const cluster: Cluster = planCluster(3, 0);
const files = (): string[] => [
  adminFileOf(caDirOf(dir)),
  ...cluster.nodes.flatMap(({ id }) => [nodeFileOf(nodeDirOf(dir, id)), mysqlCertificateOf(nodeDirOf(dir, id))]),
];
const certificate = (file: string): X509Certificate => certificatesIn(readFileSync(file, 'utf8'))[0]!;
const authority = (): readonly X509Certificate[] => certificatesIn(readFileSync(caFileOf(caDirOf(dir)), 'utf8'));

beforeEach(() => {
  dir = mkdtempSync(join(tmpdir(), 'phxsql-pki-'));
});
afterEach(() => rmSync(dir, { recursive: true, force: true }));

describe('the authority of a cluster', () => {
  test('lasts ten years, cannot issue further authorities, and matches its key', async () => {
    const made = await createAuthority('c', NOW);
    const own = new X509Certificate(made.certificate);
    expect(own.ca).toBe(true);
    expect((Date.parse(own.validTo) - NOW) / DAY).toBe(CA_DAYS);
    const leaf = await issue(await loadAuthority(made, 'x'), nodeRequest('c', 1, 'db1'), NOW);
    const [issued] = certificatesIn(leaf);
    expect(issued?.verify(own.publicKey)).toBe(true);
    expect(issued?.ca).toBe(false);
    const other = await createAuthority('c', NOW);
    await expect(loadAuthority({ ...made, key: other.key }, 'x')).rejects.toThrow(/do not belong together/);
    await expect(
      loadAuthority({ certificate: leaf.slice(leaf.indexOf('-----BEGIN C')), key: made.key }, 'x'),
    ).rejects.toThrow(/not the certificate of an authority/);
    await expect(loadAuthority({ ...made, key: '' }, 'x')).rejects.toThrow(/read certificate authority in x/);
  });

  test('creates each file only once, readable only by its owner', async () => {
    expect(await provideClusterCertificates(dir, cluster, NOW), 'no authority, no certificates').toEqual([]);
    await provideAuthority(caDirOf(dir), cluster.name, NOW);
    expect((await provideClusterCertificates(dir, cluster, NOW)).toSorted()).toEqual(files().toSorted());
    for (const file of [...files(), caKeyFileOf(caDirOf(dir))]) expect(statSync(file).mode & 0o777, file).toBe(0o600);
    expect(await provideClusterCertificates(dir, cluster, NOW)).toEqual([]);
  });

  test('puts an identity into node certificates, and all names but no identity into those of mysqld', async () => {
    await provideAuthority(caDirOf(dir), cluster.name, NOW);
    await provideClusterCertificates(dir, cluster, NOW, { serviceNames: ['db.example.com', '*.svc'] });
    const speaksFor = (file: string) => identityOf({ subjectaltname: certificate(file).subjectAltName ?? '' }, 'local');
    expect(speaksFor(nodeFileOf(nodeDirOf(dir, 2)))).toEqual({ kind: 'node', node: 2 });
    expect(speaksFor(adminFileOf(caDirOf(dir)))).toEqual({ kind: 'admin' });
    const mysql = mysqlCertificateOf(nodeDirOf(dir, 2));
    expect(speaksFor(mysql)).toBeNull();
    for (const name of ['db.example.com', 'localhost']) expect(certificate(mysql).checkHost(name)).toBe(name);
    expect(certificate(mysql).checkIP('127.0.0.1')).toBe('127.0.0.1');
    // A service name is remembered, and adding another one reissues the certificates.
    expect(await provideClusterCertificates(dir, cluster, NOW)).toEqual([]);
    const again = await provideClusterCertificates(dir, cluster, NOW, { serviceNames: ['db2'] });
    expect(again).toEqual(cluster.nodes.map(({ id }) => mysqlCertificateOf(nodeDirOf(dir, id))));
    expect(certificate(mysql).checkHost('db.example.com')).toBe('db.example.com');
  });

  test('reissues certificates that expire soon', async () => {
    await provideAuthority(caDirOf(dir), cluster.name, NOW);
    await provideClusterCertificates(dir, cluster, NOW);
    const end = Date.parse(certificate(files()[1]!).validTo);
    expect(await provideClusterCertificates(dir, cluster, end - (RENEW_DAYS + 1) * DAY)).toEqual([]);
    expect(await provideClusterCertificates(dir, cluster, end - (RENEW_DAYS - 1) * DAY)).toHaveLength(files().length);
  });

  test('is replaced in three steps, and all nodes trust each other in every step', async () => {
    await provideAuthority(caDirOf(dir), cluster.name, NOW);
    await provideClusterCertificates(dir, cluster, NOW);
    const [before] = authority();
    const trusted = (file: string) => authority().some((each) => certificate(file).verify(each.publicKey));
    await beginAuthority(dir, cluster, NOW + DAY);
    await beginAuthority(dir, cluster, NOW + 2 * DAY); // asked again
    expect(authority()).toHaveLength(2);
    expect(files().every(trusted)).toBe(true);
    expect(() => finishAuthority(dir, cluster)).toThrow(/was not issued by it/);
    await renew(dir, cluster, NOW + DAY);
    expect(files().every(trusted)).toBe(true);
    expect(files().some((file) => certificate(file).verify(before!.publicKey))).toBe(false);
    finishAuthority(dir, cluster);
    expect(authority()).toHaveLength(1);
    expect(files().every(trusted)).toBe(true);
    await readAuthority(caDirOf(dir));
  });

  test('expires together with its certificates, and nodes say that reissuing them does not help', async () => {
    await provideAuthority(caDirOf(dir), cluster.name, NOW);
    const late = NOW + (CA_DAYS - 20) * DAY;
    const [ca, cert] = [caFileOf(caDirOf(dir)), nodeFileOf(nodeDirOf(dir, 1))];
    const shown = (mysqlCa: string) => {
      const tls = { cluster: cluster.name, ca, cert, key: cert, mysql: cert, mysqlCa };
      certificateFiles(tls).poll();
      return certificateStatus(tls, late).map(({ endsInMs, renewal }) => [Math.round(endsInMs / DAY), renewal]);
    };
    await renew(dir, cluster, NOW);
    expect(daysWithAuthority(dir, NOW)).toBeNull();
    await renew(dir, cluster, late);
    expect(daysWithAuthority(dir, late)).toBe(20);
    expect(shown(ca)).toEqual([
      [20, 'authority'],
      [20, 'authority'],
    ]);
    const another = join(dir, 'company.pem');
    copyFileSync(ca, another);
    expect(shown(another)[1]).toEqual([20, 'user']);
    await beginAuthority(dir, cluster, late);
    expect(daysWithAuthority(dir, late)).toBeNull();
    expect(shown(ca)[0], 'what there is is still of the old one').toEqual([20, '']);
  });
});

test.each([
  ['URI:phxsql://c/node/3', { kind: 'node', node: 3 }],
  ['DNS:localhost, URI:phxsql://c/node/3, IP Address:127.0.0.1', { kind: 'node', node: 3 }],
  ['URI:phxsql://c/admin', { kind: 'admin' }],
  ['URI:phxsql://other/node/3', null],
  ['URI:phxsql://c/node/03', null],
  ['URI:phxsql://c/node/0', null],
  ['URI:phxsql://c/node/3/admin', null],
  ['URI:phxsql://c/node/33333', null],
  ['DNS:phxsql://c/node/3', null],
  ['DNS:"a, URI:phxsql://c/node/3, b"', null],
  ['', null],
])('a certificate with the name %s has the identity %o', (subjectaltname, identity) => {
  expect(identityOf({ subjectaltname }, 'c')).toEqual(identity);
});
