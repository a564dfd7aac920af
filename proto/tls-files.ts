// Loads TLS certificates and reloads them when their files change.

import { X509Certificate } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { createSecureContext, type SecureContext } from 'node:tls';
import type { experimental } from '@grpc/grpc-js';
import { PhxError, reasonOf } from '../base/errors.ts';
import { atEveryBeat } from '../base/heartbeat.ts';
import type { Clock } from '../base/ports.ts';
import type { TlsFiles } from '../base/topology.ts';
import type { CertificateStatus } from './binlogsvr-types.ts';
import { type CertificateFailure, certificateFailure } from './call-failure.ts';

/** How often the files are checked for changes. */
const POLL_EVERY_MS = 2_000;

/** A command must be able to exit, so its timers do not keep the process alive. */
let repeat = (poll: () => void): unknown => setInterval(poll, POLL_EVERY_MS).unref();

/** Checks the files that are loaded from now on with the heartbeat. This is for processes that run until they are stopped. */
export function pollCertificatesOnBeats(clock: Clock): void {
  repeat = (poll) => atEveryBeat(clock, POLL_EVERY_MS, poll);
}

type Material = Readonly<{ ca: Buffer; cert: Buffer; key: Buffer }>;
type CaListener = experimental.CaCertificateUpdateListener;
type IdentityListener = experimental.IdentityCertificateUpdateListener;

/** What the status and the logs report about the certificate files. */
export type CertificateFacts = Readonly<{
  /** The expiry time in milliseconds since 1970. */
  notAfterMs: number;
  /** True if no trusted CA outlives the certificate, so that a renewed one would expire just as soon. */
  authorityEnds: boolean;
  notBeforeMs: number;
  /** True if a trusted CA has signed the certificate, or an intermediate one that comes with it. */
  isTrusted: boolean;
  serial: string;
  /** The serial numbers of the trusted CA certificates. */
  trusts: readonly string[];
  /** The reason why the files now on disk are not in use, or '' if they are. */
  problem: string;
}>;

/**
 * The PEM files that a process presents and trusts. They are reread while it runs, so that they can be rotated without
 * a restart. New files are used only as a complete set with a matching key. Until then the previous ones stay in use,
 * and `facts.problem` says why.
 */
export class CertificateFiles implements experimental.CertificateProvider {
  readonly #files: Files;
  readonly #caListeners = new Set<CaListener>();
  readonly #identityListeners = new Set<IdentityListener>();
  #material: Material;
  #facts: CertificateFacts;
  #context: SecureContext | null = null;

  /** @throws PhxError CONFIG_INVALID if a file is missing or not PEM, or if the key does not match */
  constructor(files: Files) {
    this.#files = files;
    this.#material = readMaterial(files);
    this.#facts = factsOf(this.#material);
    repeat(() => this.poll());
  }

  get facts(): CertificateFacts {
    return this.#facts;
  }

  /** The TLS context for connections other than gRPC. It is the same object until the files change. */
  get context(): SecureContext {
    this.#context ??= createSecureContext(this.#material);
    return this.#context;
  }

  /** The certificate and key for servers other than gRPC. */
  get identity(): Readonly<{ cert: Buffer; key: Buffer }> {
    const { cert, key } = this.#material;
    return { cert, key };
  }

  /** The trusted CA certificates as PEM. */
  get ca(): Buffer {
    return this.#material.ca;
  }

  onChange(listener: () => void): void {
    this.#identityListeners.add(listener);
  }

  poll(): void {
    let found: Material;
    try {
      found = readFiles(this.#files);
      // Creating a TLS context costs every process a millisecond or two, so only changed files are checked.
      if (sameBytes(found, this.#material)) {
        if (this.#facts.problem !== '') this.#facts = factsOf(found);
        return;
      }
      check(found);
    } catch (error) {
      this.#facts = { ...this.#facts, problem: reasonOf(unreadable(this.#files, error)) };
      return;
    }
    const { ca, cert, key } = this.#material;
    this.#facts = factsOf(found);
    const identityChanged = !found.cert.equals(cert) || !found.key.equals(key);
    this.#material = found;
    this.#context = null;
    if (!found.ca.equals(ca)) for (const listener of this.#caListeners) listener({ caCertificate: found.ca });
    if (!identityChanged) return;
    for (const listener of this.#identityListeners) listener({ certificate: found.cert, privateKey: found.key });
  }

  addCaCertificateListener(listener: CaListener): void {
    this.#caListeners.add(listener);
    // The call is deferred because grpc-js's server is not yet listening for updates of its credentials.
    process.nextTick(() => listener({ caCertificate: this.#material.ca }));
  }

  removeCaCertificateListener(listener: CaListener): void {
    this.#caListeners.delete(listener);
  }

  addIdentityCertificateListener(listener: IdentityListener): void {
    this.#identityListeners.add(listener);
    process.nextTick(() => listener({ certificate: this.#material.cert, privateKey: this.#material.key }));
  }

  removeIdentityCertificateListener(listener: IdentityListener): void {
    this.#identityListeners.delete(listener);
  }
}

const known = new Map<string, CertificateFiles>();

/** Returns the process's single instance for these files. @throws PhxError CONFIG_INVALID */
export function certificateFiles(files: Files): CertificateFiles {
  const name = [files.ca, files.cert, files.key].join('\0');
  let found = known.get(name);
  if (found === undefined) {
    found = new CertificateFiles(files);
    known.set(name, found);
  }
  return found;
}

/** Returns the certificate that is presented to MySQL clients. They are not asked for a certificate. */
export function mysqlCertificateFiles({ mysqlCa, mysql }: TlsFiles): CertificateFiles | null {
  return mysql === null ? null : certificateFiles({ ca: mysqlCa, cert: mysql, key: mysql });
}

/**
 * True if host names in MySQL certificates must be verified, as any client would do. That is the case with the user's
 * own CA, which also issues certificates to servers other than these mysqlds.
 */
export const namesCount = ({ ca, mysqlCa }: TlsFiles): boolean => mysqlCa !== ca;

const BLOCK = /-----BEGIN CERTIFICATE-----[^-]+-----END CERTIFICATE-----/g;

/** Returns every certificate in a PEM text. */
export const certificatesIn = (pem: string): readonly X509Certificate[] =>
  [...pem.matchAll(BLOCK)].map(([block]) => new X509Certificate(block));

type Files = Pick<TlsFiles, 'ca' | 'cert' | 'key'>;

function readMaterial(files: Files): Material {
  try {
    const material = readFiles(files);
    check(material);
    return material;
  } catch (error) {
    throw unreadable(files, error);
  }
}

const unreadable = ({ ca, cert }: Files, error: unknown): PhxError =>
  new PhxError('CONFIG_INVALID', `read certificates ${ca}, ${cert}: ${reasonOf(error)}`, { cause: error });

/** A file that holds both the certificate and the key is read once, so that old and new content are never mixed. */
function readFiles({ ca, cert, key }: Files): Material {
  const certPem = readFileSync(cert);
  return { ca: readFileSync(ca), cert: certPem, key: key === cert ? certPem : readFileSync(key) };
}

/** @throws Error if a file is not PEM or the key does not match */
function check(material: Material): void {
  if (certificatesIn(material.ca.toString()).length === 0) throw new Error('no certificate in the CA file');
  createSecureContext(material);
}

const sameBytes = (a: Material, b: Material): boolean =>
  a.ca.equals(b.ca) && a.cert.equals(b.cert) && a.key.equals(b.key);

function factsOf({ ca, cert }: Material): CertificateFacts {
  const chain = certificatesIn(cert.toString());
  const [own] = chain;
  const authorities = certificatesIn(ca.toString());
  const endOf = ({ validTo }: X509Certificate): number => Date.parse(validTo);
  // A certificate is valid no longer than its issuer.
  const issuers = authorities.filter((authority) => own?.checkIssued(authority) === true).map(endOf);
  const notAfterMs =
    own === undefined ? 0 : Math.min(endOf(own), ...(issuers.length === 0 ? [] : [Math.max(...issuers)]));
  return {
    notAfterMs,
    authorityEnds: Math.max(...authorities.map(endOf)) <= notAfterMs,
    notBeforeMs: own === undefined ? 0 : Date.parse(own.validFrom),
    isTrusted: chain.some((each) => authorities.some(({ publicKey }) => each.verify(publicKey))),
    serial: own?.serialNumber ?? '',
    trusts: authorities.map(({ serialNumber }) => serialNumber),
    problem: '',
  };
}

/** Says why the nodes will reject the certificate that this process presents, or returns null. */
export function ownCertificateFault(tls: TlsFiles | null, nowWallMs: number): CertificateFailure | null {
  if (tls === null) return null;
  const { isTrusted, notBeforeMs, notAfterMs, authorityEnds } = certificateFiles(tls).facts;
  const certificate = `this host's certificate ${tls.cert}`;
  if (!isTrusted) return certificateFailure('foreign', `${certificate} is from another authority than ${tls.ca}`);
  if (nowWallMs < notBeforeMs) {
    const begin = new Date(notBeforeMs).toISOString();
    return certificateFailure('notYetValid', `${certificate} is not yet valid (it begins at ${begin})`);
  }
  if (nowWallMs <= notAfterMs) return null;
  const end = new Date(notAfterMs).toISOString();
  return authorityEnds
    ? certificateFailure('authorityExpired', `${certificate} has expired with its authority (at ${end})`)
    : certificateFailure('expired', `${certificate} has expired (at ${end})`);
}

/** Returns the status of every certificate that a process presents. */
export function certificateStatus(tls: TlsFiles | null, nowWallMs: number): readonly CertificateStatus[] {
  if (tls === null) return [];
  const shown = [
    { use: 'node' as const, files: certificateFiles(tls) },
    { use: 'mysql' as const, files: mysqlCertificateFiles(tls) },
  ];
  return shown.flatMap(({ use, files }) => {
    if (files === null) return [];
    const { serial, notAfterMs, authorityEnds, trusts, problem } = files.facts;
    const ofUser = use === 'mysql' && namesCount(tls);
    const renewal = ofUser ? 'user' : authorityEnds ? 'authority' : '';
    return [{ use, serial, endsInMs: notAfterMs - nowWallMs, trusts, problem, renewal }];
  });
}
