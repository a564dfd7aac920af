// Converts between PhxError and gRPC errors.

import { Metadata, type ServiceError, status } from '@grpc/grpc-js';
import { type ErrorCode, PhxError, reasonOf } from '../base/errors.ts';
import { CallError, type CertificateFailure, callFailureOf, failureInDetails } from './call-failure.ts';

/** The trailer that carries a PhxError's code, because gRPC has too few codes of its own. */
const CODE_KEY = 'phx-code';

const STATUS_OF: Partial<Record<ErrorCode, status>> = {
  TIMEOUT: status.DEADLINE_EXCEEDED,
  CANCELLED: status.CANCELLED,
  UNAVAILABLE: status.UNAVAILABLE,
  PEER_REFUSED: status.UNAUTHENTICATED,
  BUSY: status.RESOURCE_EXHAUSTED,
  TOO_LARGE: status.RESOURCE_EXHAUSTED,
  GTID_INVALID: status.INVALID_ARGUMENT,
};

const CODE_OF: ReadonlyMap<status, ErrorCode> = new Map([
  [status.DEADLINE_EXCEEDED, 'TIMEOUT'],
  [status.CANCELLED, 'CANCELLED'],
  [status.UNAUTHENTICATED, 'PEER_REFUSED'],
  [status.RESOURCE_EXHAUSTED, 'TOO_LARGE'],
]);

/** Converts anything that a server threw into a gRPC error. */
export function toServiceError(error: unknown): Partial<ServiceError> {
  const code: ErrorCode | null = error instanceof PhxError ? error.code : null;
  const metadata = new Metadata();
  if (code !== null) metadata.set(CODE_KEY, code);
  return {
    code: code === null ? status.INTERNAL : (STATUS_OF[code] ?? status.FAILED_PRECONDITION),
    details: reasonOf(error),
    metadata,
  };
}

/** Converts a failed call into a PhxError that knows why it failed. `what` names the call and the address. */
export function fromServiceError(error: unknown, what: string): PhxError {
  if (error instanceof PhxError) return error;
  const { code, details, metadata } = error as Partial<ServiceError>;
  const told = metadata?.get(CODE_KEY)[0];
  const why = details ?? reasonOf(error);
  const ofStatus = (code === undefined ? undefined : CODE_OF.get(code)) ?? 'UNAVAILABLE';
  const ownCode = typeof told === 'string' ? (told as ErrorCode) : ofStatus;
  return new CallError(ownCode, `${what}: ${why}`, failureInDetails(why), error);
}

/** Returns the error without the method and the address of its call, which mean nothing to a MySQL client. */
export function withoutCall(error: PhxError): PhxError {
  const details = (error.cause as Partial<ServiceError> | undefined)?.details;
  return details === undefined ? error : new PhxError(error.code, details, { cause: error });
}

/** Adds a fault of the caller's own certificate. It counts as the cause, unless the call did not get as far as TLS. */
export function withOwnCertificate(error: PhxError, fault: CertificateFailure): PhxError {
  const failure = callFailureOf(error);
  const isBeforeTls = failure.kind === 'refused' || failure.kind === 'route' || failure.kind === 'name';
  return new CallError(error.code, `${error.message}; ${fault.words}`, isBeforeTls ? failure : fault, error.cause);
}

export const UNAUTHENTICATED = new PhxError('PEER_REFUSED', 'the caller does not hold the secret of this cluster');

/** True if the call failed because the server is of an older release, which lacks the method. */
export function isUnimplemented({ cause }: PhxError): boolean {
  return (cause as Partial<ServiceError> | undefined)?.code === status.UNIMPLEMENTED;
}
