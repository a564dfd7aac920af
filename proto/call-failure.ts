// Says why a call to a node failed. It is apart from rpc-errors.ts, so that a command can use it without loading gRPC.

import { type ErrorCode, PhxError, reasonOf } from '../base/errors.ts';

/** A 'foreign' certificate is from another authority, cluster or node than expected. */
export type CertificateFault = 'expired' | 'authorityExpired' | 'notYetValid' | 'foreign';

export type CertificateFailure = Readonly<{ kind: 'certificate'; fault: CertificateFault; words: string }>;

/** `words` say it briefly and without the address. The kind 'other' means that the node itself gave a reason. */
export type CallFailure =
  | CertificateFailure
  | Readonly<{
      kind: 'refused' | 'timeout' | 'name' | 'route' | 'tls' | 'secret' | 'dropped' | 'older' | 'other';
      words: string;
    }>;

export class CallError extends PhxError {
  readonly failure: CallFailure;

  constructor(code: ErrorCode, message: string, failure: CallFailure, cause: unknown) {
    super(code, message, { cause });
    this.failure = failure;
  }
}

export const certificateFailure = (fault: CertificateFault, words: string): CertificateFailure => ({
  kind: 'certificate',
  fault,
  words,
});

export const NAME_SERVER_IS_LATE = 'the name server did not answer in time';

const TIMEOUT: CallFailure = { kind: 'timeout', words: 'no answer in time' };

/** gRPC gives the cause only as text. The first match counts, because it wraps that in "No connection established". */
const FAILURES: readonly (readonly [RegExp, CallFailure])[] = [
  [/ECONNREFUSED/, { kind: 'refused', words: 'connection refused' }],
  [/EHOSTUNREACH|ENETUNREACH/, { kind: 'route', words: 'no route to the host' }],
  [/Name resolution failed|ENOTFOUND|EAI_AGAIN/, { kind: 'name', words: 'the host name does not resolve' }],
  [/waiting for name resolution/, { kind: 'timeout', words: NAME_SERVER_IS_LATE }],
  [/does not hold the secret/, { kind: 'secret', words: 'it has a different cluster secret' }],
  [
    /No connection established.*(?:certificate has expired|CERT_HAS_EXPIRED)/,
    certificateFailure('expired', "the node's certificate has expired"),
  ],
  [
    /No connection established.*(?:certificate is not yet valid|CERT_NOT_YET_VALID)/,
    certificateFailure('notYetValid', "the node's certificate is not yet valid"),
  ],
  [
    /No connection established.*(?:self.signed cert|unable.to.(?:verify|get.local.issuer)|signature.failure)/i,
    certificateFailure('foreign', "the node's certificate is from another authority than this host trusts"),
  ],
  [
    /the certificate is (that of .*?, not of .*? of cluster [\w-]+)/,
    certificateFailure('foreign', "the node's certificate is $1"),
  ],
  [
    /the caller's certificate is that of no node/,
    certificateFailure('foreign', "this host's certificate belongs to another cluster"),
  ],
  [/No connection established.*(certificate|SSL|TLS)/i, { kind: 'tls', words: 'the TLS handshake failed' }],
  [/Deadline exceeded|ETIMEDOUT/, TIMEOUT],
  [
    /Connection dropped|ECONNRESET|EPIPE|RST_STREAM|Stream refused|Call cancelled/,
    { kind: 'dropped', words: 'the connection was closed' },
  ],
  [/No connection established/, { kind: 'dropped', words: 'the connection failed' }],
  [/does not implement the method/, { kind: 'older', words: 'it runs an older release of PhxSQL' }],
];

/** Classifies the details of a gRPC error. */
export function failureInDetails(details: string): CallFailure {
  for (const [pattern, failure] of FAILURES) {
    const match = pattern.exec(details);
    if (match !== null) return { ...failure, words: failure.words.replace('$1', () => match[1] ?? '') };
  }
  return { kind: 'other', words: details };
}

/** Takes whatever a call has thrown, including the end of the caller's own deadline. */
export function callFailureOf(error: unknown): CallFailure {
  if (error instanceof CallError) return error.failure;
  return error instanceof PhxError && error.code === 'TIMEOUT' ? TIMEOUT : { kind: 'other', words: reasonOf(error) };
}
