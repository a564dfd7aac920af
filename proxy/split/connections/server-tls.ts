// Begins TLS on a connection to a server. The connections share one context, and resume a session where they can.

import type { Socket } from 'node:net';
import { checkServerIdentity, connect, createSecureContext, type SecureContext, type TLSSocket } from 'node:tls';
import type { Backend } from '../../routing/view.ts';

export type ServerTrust = Readonly<{
  /**
   * Returns the authorities that must have signed the servers' certificates, which may change while the node runs. Null
   * accepts any certificate, because MySQL's default ones are self-signed.
   */
  serverCa: (() => Buffer) | null;
  /** Whether a certificate must also name the host that was dialled. */
  serverNames: boolean;
}>;

/** `sessions` has one for each server whose certificate these authorities have been found to sign. */
type Trusting = Readonly<{ pem: string | null; context: SecureContext; sessions: Map<string, Buffer> }>;

let last: Trusting | null = null;

function trusting(authorities: Buffer | null): Trusting {
  const pem = authorities?.toString('latin1') ?? null;
  if (last?.pem !== pem) {
    last = { pem, context: createSecureContext(authorities === null ? {} : { ca: authorities }), sessions: new Map() };
  }
  return last;
}

/**
 * A resumed session spares both sides the certificate. It holds nothing of a client, and in TLS 1.3 it still gets keys
 * of its own. Only a full handshake gives a session, so the certificate is checked again whenever the server lets that
 * one expire (ssl_session_cache_timeout) or loads a new certificate.
 */
export function connectTls(socket: Socket, { host, port }: Backend, { serverCa, serverNames }: ServerTrust): TLSSocket {
  const { context, sessions } = trusting(serverCa?.() ?? null);
  const key = `${host}:${port} ${serverNames}`;
  const secure = connect({
    socket,
    // A certificate's name is often arbitrary, so by default only its authority is checked.
    rejectUnauthorized: serverCa !== null,
    checkServerIdentity: (_, certificate) => (serverNames ? checkServerIdentity(host, certificate) : undefined),
    secureContext: context,
    session: sessions.get(key),
  });
  secure.once('secureConnect', () => {
    if (secure.isSessionReused() || secure.getProtocol() !== 'TLSv1.3') return;
    secure.once('session', (session) => sessions.set(key, session));
  });
  return secure;
}
