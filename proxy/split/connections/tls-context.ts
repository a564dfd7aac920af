// Shares one TLS context among the connections to servers, so that a pool's logins do not each build their own.

import { createSecureContext, type SecureContext } from 'node:tls';

let last: Readonly<{ pem: string | null; context: SecureContext }> | null = null;

/** `authorities` may change while the node runs. It is null if certificates are not verified. */
export function contextTrusting(authorities: Buffer | null): SecureContext {
  const pem = authorities?.toString('latin1') ?? null;
  if (last?.pem !== pem) last = { pem, context: createSecureContext(authorities === null ? {} : { ca: authorities }) };
  return last.context;
}
