// Connects two peers by a plain socket.
//
//   the dialler                            the other node
//   PLAIN_MARK                     ──►     rpc-port.ts tells the socket from gRPC
//   a handshake, if TLS is on      ◄─►
//   a length byte and the token    ──►     it checks the token and the certificate
//                                  ◄──     PLAIN_MARK, or else REFUSAL_MARK, a length byte and the reason
//   frames (frame-socket.ts)       ◄─►

import { promises as dns } from 'node:dns';
import { once } from 'node:events';
import { connect, type LookupFunction, type Socket } from 'node:net';
import { connect as connectTls, createServer as createTlsServer, TLSSocket } from 'node:tls';
import { Metadata } from '@grpc/grpc-js';
import type { NodeId } from '../../../base/brands.ts';
import type { NodeAddress, Security, TlsFiles } from '../../../base/topology.ts';
import { bearerOf, type IncomingCall, nodeOf, objectionTo, serverIdentityCheck } from '../../../proto/rpc-channel.ts';
import { certificateFiles } from '../../../proto/tls-files.ts';
import { FrameSocket } from './frame-socket.ts';
import type { Link } from './peer-stream.ts';

/** Neither TLS nor HTTP/2 begins with this byte. */
export const PLAIN_MARK = 1;
const REFUSAL_MARK = 0;

/** If a name has further addresses, each gets this long to answer, which covers a round trip between continents. */
const ADDRESS_MS = 500;

export type Endpoint = Pick<NodeAddress, 'host' | 'rpc'>;
/** A connection from a node that holds the cluster secret. `certified` is the node in its certificate, if it has one. */
export type Incoming = Link & Readonly<{ from: string; certified: number | null }>;

/** Resolves a name to the same addresses as gRPC does. */
const lookup: LookupFunction = (host, _options, done) => {
  dns.lookup(host, { all: true }).then(
    (addresses) => done(null, addresses),
    (error: NodeJS.ErrnoException) => done(error, []),
  );
};

/** Dials `node`, and also returns the IP address that answered. @throws Error with the reason, if the peer refuses */
export async function dialPeer(
  { host, rpc }: Endpoint,
  node: NodeId,
  security: Security,
  signal: AbortSignal,
  connected: () => void = ignore,
): Promise<Link & Readonly<{ reached: Endpoint }>> {
  const addresses = { lookup, autoSelectFamily: true, autoSelectFamilyAttemptTimeout: ADDRESS_MS };
  const tcp = connect({ host, port: rpc, ...addresses, noDelay: true, signal }).on('error', ignore);
  await once(tcp, 'connect').catch((error: unknown) => {
    // A name with several addresses fails with all their errors and no message of its own.
    throw error instanceof AggregateError ? error.errors[0] : error;
  });
  connected();
  const reached = { host: tcp.remoteAddress ?? host, rpc };
  try {
    await new Promise((resolve) => tcp.write(Uint8Array.of(PLAIN_MARK), resolve));
    const socket = security.tls === null ? tcp : await secureAsClient(tcp, security.tls, node);
    socket.write(withLength(bearerOf(security)));
    if ((await readBytes(socket, 1))[0] === PLAIN_MARK) return { ...linkOf(socket), reached };
    throw new Error(await readText(socket));
  } catch (error) {
    tcp.destroy();
    throw error;
  }
}

/** Continues after PLAIN_MARK was read. @throws Error if the dialler is not a node that holds the cluster secret */
export async function acceptPeer(tcp: Socket, security: Security): Promise<Incoming> {
  const from = `${tcp.remoteAddress}:${tcp.remotePort}`;
  const socket = security.tls === null ? tcp : await secureAsServer(tcp, security.tls);
  const metadata = new Metadata();
  metadata.set('authorization', await readText(socket));
  const context = socket instanceof TLSSocket ? { sslPeerCertificate: socket.getPeerCertificate() } : {};
  const caller: IncomingCall = { metadata, getAuthContext: () => context };
  const objection = objectionTo(caller, security, 'nodes');
  if (objection !== null) {
    const refusal = Buffer.concat([Uint8Array.of(REFUSAL_MARK), withLength(objection.message)]);
    await new Promise((resolve) => socket.write(refusal, resolve));
    throw objection;
  }
  socket.write(Uint8Array.of(PLAIN_MARK));
  return { ...linkOf(socket), from, certified: nodeOf(caller, security) };
}

/** Reads exactly `count` bytes, and leaves the rest in the socket. @throws Error if the socket closes first */
export function readBytes(socket: Socket, count: number): Promise<Buffer> {
  return new Promise((resolve, reject) => {
    const recheck = (): void => {
      const bytes = socket.read(count) as Buffer | null;
      if (bytes === null && !socket.destroyed) return;
      socket.off('readable', recheck).off('close', recheck);
      if (bytes?.length === count) resolve(bytes);
      else reject(new Error('the connection was closed'));
    };
    socket.on('readable', recheck).on('close', recheck);
    recheck();
  });
}

const ignore = (): void => {};

function withLength(text: string): Buffer {
  const bytes = Buffer.from(text).subarray(0, 255);
  return Buffer.concat([Uint8Array.of(bytes.length), bytes]);
}

async function readText(socket: Socket): Promise<string> {
  const length = (await readBytes(socket, 1)).readUInt8();
  return (await readBytes(socket, Math.max(1, length))).toString();
}

const linkOf = (socket: Socket): Link => ({ call: new FrameSocket(socket), destroy: () => socket.destroy() });

function secureAsClient(tcp: Socket, tls: TlsFiles, node: NodeId): Promise<TLSSocket> {
  return new Promise((resolve, reject) => {
    const secureContext = certificateFiles(tls).context;
    const checkServerIdentity = serverIdentityCheck(tls, node);
    const socket = connectTls({ socket: tcp, secureContext, checkServerIdentity, rejectUnauthorized: true });
    socket.once('secureConnect', () => resolve(socket));
    socket.on('error', reject).on('close', () => reject(new Error('the connection was closed')));
  });
}

/** Each connection gets a server of its own, which has the newest certificates and resumes no session. */
function secureAsServer(tcp: Socket, tls: TlsFiles): Promise<TLSSocket> {
  return new Promise((resolve, reject) => {
    const { ca, identity } = certificateFiles(tls);
    createTlsServer({ ca, ...identity, requestCert: true, rejectUnauthorized: true })
      .on('secureConnection', (socket) => resolve(socket.on('error', ignore)))
      .on('tlsClientError', reject)
      .emit('connection', tcp);
    tcp.on('close', () => reject(new Error('the connection was closed')));
  });
}
