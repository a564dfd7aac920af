// The options, credentials and authorization checks that all gRPC clients and servers share.

import { timingSafeEqual } from 'node:crypto';
import type { PeerCertificate } from 'node:tls';
import { ChannelCredentials, type ChannelOptions, experimental, Metadata, ServerCredentials } from '@grpc/grpc-js';
import { rpcToken } from '../base/accounts.ts';
import { PhxError } from '../base/errors.ts';
import { isLoopback, type Security, type TlsFiles } from '../base/topology.ts';
import { BoundedCredentials } from './bounded-credentials.ts';
import { describeIdentity, identityOf } from './identity.ts';
import { UNAUTHENTICATED } from './rpc-errors.ts';
import { certificateFiles } from './tls-files.ts';

export const MESSAGE_BYTES_MAX = 64 * 1024 * 1024;

/**
 * The defaults of grpc-js are unsuitable: a 4 MiB message limit, no keepalive, up to 120 s
 * before a reconnect, and a 64 KiB window, which allows 3.4 MB/s at a round trip of 10 ms. The window can be raised
 * only for what a client receives.
 */
export const CHANNEL_OPTIONS: ChannelOptions = {
  'grpc.max_receive_message_length': MESSAGE_BYTES_MAX,
  'grpc.max_send_message_length': MESSAGE_BYTES_MAX,
  'grpc.keepalive_time_ms': 1000,
  // A ping may wait behind binlog data on a distant link.
  'grpc.keepalive_timeout_ms': 2000,
  'grpc.keepalive_permit_without_calls': 1,
  'grpc.initial_reconnect_backoff_ms': 100,
  'grpc.max_reconnect_backoff_ms': 1000,
  'grpc.dns_min_time_between_resolutions_ms': 1000,
  'grpc-node.flow_control_window': 8 * 1024 * 1024,
  // Closing an unshared channel drops a hanging connection attempt, which a shared channel would keep.
  'grpc.use_local_subchannel_pool': 1,
  'grpc.enable_http_proxy': 0,
  'grpc.service_config_disable_resolution': 1,
  'grpc.enable_retries': 0,
  // Channelz keeps debugging counters for every call, and nothing here reads them.
  'grpc.enable_channelz': 0,
  // A server is recognised by its certificate's identity. An IP address is not a valid server name (RFC 6066).
  'grpc.ssl_target_name_override': 'phxsql',
};

/** A ping wakes both processes. Where other messages show sooner that a connection is dead, pings only clean up. */
const SELDOM_PING_MS = 10_000;

const PINGS = {
  always: {},
  /** This is for a client that is idle most of the time. */
  'during calls': { 'grpc.keepalive_permit_without_calls': 0 },
  /** This is for a client whose owner notices a silent connection and replaces it. */
  seldom: { 'grpc.keepalive_time_ms': SELDOM_PING_MS },
} as const satisfies Record<string, ChannelOptions>;

export type Pings = keyof typeof PINGS;

/**
 * Turns keepalives off on loopback. They detect dead hosts, whereas a local process closes its connections when it
 * exits and misses deadlines when it hangs.
 */
export function clientOptions(address: string, pings: Pings): ChannelOptions {
  const host = address.slice(0, address.lastIndexOf(':')).replace(/^\[|\]$/g, '');
  return { ...CHANNEL_OPTIONS, ...(isLoopback(host) ? { 'grpc.keepalive_time_ms': -1 } : PINGS[pings]) };
}

export const SERVER_OPTIONS: ChannelOptions = {
  'grpc.max_receive_message_length': MESSAGE_BYTES_MAX,
  'grpc.max_send_message_length': MESSAGE_BYTES_MAX,
  'grpc.keepalive_time_ms': SELDOM_PING_MS,
  'grpc.keepalive_timeout_ms': 2000,
  'grpc-node.flow_control_window': 8 * 1024 * 1024,
  'grpc.enable_channelz': 0,
  // A second server on the same port must fail instead of sharing it.
  'grpc.so_reuseport': 0,
};

/**
 * Accepts only the certificate of `node`, or of any node if that is null. Host names and addresses are not compared, so
 * a node keeps its identity when it moves.
 */
export function serverIdentityCheck(
  { cluster }: TlsFiles,
  node: number | null,
): (host: string, certificate: PeerCertificate) => Error | undefined {
  return (_host, certificate) => {
    const identity = identityOf(certificate, cluster);
    if (identity?.kind === 'node' && (node === null || identity.node === node)) return undefined;
    const wanted = node === null ? `a node of cluster ${cluster}` : `node ${node} of cluster ${cluster}`;
    return new Error(`the certificate is that of ${describeIdentity(identity)}, not of ${wanted}`);
  };
}

export function channelCredentials(
  { tls }: Security,
  node: number | null = null,
  onProgress?: () => void,
): ChannelCredentials {
  if (tls === null) return ChannelCredentials.createInsecure();
  const files = certificateFiles(tls);
  const options = { checkServerIdentity: serverIdentityCheck(tls, node) };
  return new BoundedCredentials(
    experimental.createCertificateProviderChannelCredentials(files, files, options),
    onProgress,
  );
}

/** With TLS, both sides present a certificate from the cluster's CA. */
export function serverCredentials({ tls }: Security): ServerCredentials {
  if (tls === null) return ServerCredentials.createInsecure();
  const files = certificateFiles(tls);
  return experimental.createCertificateProviderServerCredentials(files, files, true);
}

/** The bearer tokens, derived once. A client presents the first, and a server accepts any of them. */
const bearers = new WeakMap<Security, readonly string[]>();

function bearersOf(security: Security): readonly string[] {
  let known = bearers.get(security);
  if (known === undefined) {
    known = [security.clusterSecret, ...(security.otherSecrets ?? [])].map((secret) => `Bearer ${rpcToken(secret)}`);
    bearers.set(security, known);
  }
  return known;
}

export const bearerOf = (security: Security): string => bearersOf(security)[0] as string;

export function authMetadata(security: Security): Metadata {
  const metadata = new Metadata();
  metadata.set('authorization', bearerOf(security));
  return metadata;
}

/**
 * Who may make a call. Only certificates tell callers apart. Without TLS, on loopback, the secret allows every call.
 */
export type Callers = 'own node' | 'nodes' | 'administrators' | 'members';

/** What all incoming calls have in common. */
export type IncomingCall = Readonly<{
  metadata: Metadata;
  getAuthContext(): Readonly<{ sslPeerCertificate?: PeerCertificate }>;
}>;

/**
 * Returns the error with which to refuse a call, or null if the caller has the cluster secret and, with TLS, a
 * certificate that `callers` allows. `self` is this node's id.
 */
export function objectionTo(
  call: IncomingCall,
  security: Security,
  callers: Callers,
  self: number | null = null,
): PhxError | null {
  if (!holdsSecret(call.metadata, security)) return UNAUTHENTICATED;
  if (security.tls === null) return null;
  const identity = identityOf(call.getAuthContext().sslPeerCertificate, security.tls.cluster);
  if (identity !== null && isAmong(identity, callers, self)) return null;
  return new PhxError(
    'PEER_REFUSED',
    `the caller's certificate is that of ${describeIdentity(identity)}, ${WANTED[callers]}`,
  );
}

const WANTED: Readonly<Record<Callers, string>> = {
  'own node': 'and only this node itself may ask for that',
  nodes: 'and only nodes may ask for that',
  administrators: "and this needs an administrator's certificate ([tls] admin, made by phxsql ca issue --admin)",
  members: 'and only nodes and administrators of this cluster may ask',
};

function isAmong(identity: NonNullable<ReturnType<typeof identityOf>>, callers: Callers, self: number | null): boolean {
  if (identity.kind === 'admin') return callers === 'administrators' || callers === 'members';
  if (callers === 'own node') return identity.node === self;
  return callers === 'nodes' || callers === 'members';
}

/** Returns the node id in the caller's certificate, or null without TLS or if it is not a node's certificate. */
export function nodeOf(call: IncomingCall, { tls }: Security): number | null {
  if (tls === null) return null;
  const identity = identityOf(call.getAuthContext().sslPeerCertificate, tls.cluster);
  return identity?.kind === 'node' ? identity.node : null;
}

/** Compares in constant time, whatever token is presented. */
function holdsSecret(metadata: Metadata, security: Security): boolean {
  return bearersOf(security)
    .map((bearer) => holds(metadata, bearer))
    .includes(true);
}

function holds(metadata: Metadata, bearer: string): boolean {
  const expected = Buffer.from(bearer);
  const given = Buffer.alloc(expected.length);
  const presented = Buffer.from(String(metadata.get('authorization')[0] ?? ''));
  presented.copy(given);
  return timingSafeEqual(given, expected) && presented.length === expected.length;
}
