// Listens on the rpc port, which gRPC shares with the plain sockets of peers.

import { promises as dns } from 'node:dns';
import { once } from 'node:events';
import { createServer, isIP, type Server as Listener, type Socket } from 'node:net';
import type { Server } from '@grpc/grpc-js';
import { PhxError, reasonOf } from '../../base/errors.ts';
import type { Logger } from '../../base/ports.ts';
import { rpcAddress, type Security } from '../../base/topology.ts';
import { serverCredentials } from '../../proto/rpc-channel.ts';
import { acceptPeer, type Endpoint, type Incoming, PLAIN_MARK, readBytes } from '../core/peers/peer-dial.ts';

/** How long running calls may take to finish during shutdown. */
const CLOSE_MS = 500;
/** A connection is dropped unless it has turned out to be gRPC or a peer within this time. */
const HANDSHAKE_MS = 10_000;

/** The first byte of a connection decides whether gRPC gets it. */
export class RpcPort {
  readonly #server: Server;
  readonly #grpc: ReturnType<Server['createConnectionInjector']>;
  readonly #security: Security;
  readonly #log: Logger;
  readonly #onPeer: (incoming: Incoming) => void;
  readonly #listeners: Listener[] = [];
  readonly #sockets = new Set<Socket>();

  constructor(server: Server, security: Security, log: Logger, onPeer: (incoming: Incoming) => void) {
    this.#server = server;
    this.#grpc = server.createConnectionInjector(serverCredentials(security));
    this.#security = security;
    this.#log = log;
    this.#onPeer = onPeer;
  }

  /** Listens on each address of the host that it can. @throws PhxError PORT_IN_USE if there is none */
  async listen(endpoint: Endpoint): Promise<void> {
    let cause: unknown;
    const failed = (error: unknown): [] => {
      cause ??= error;
      return [];
    };
    const { host } = endpoint;
    const addresses = isIP(host) ? [{ address: host }] : await dns.lookup(host, { all: true }).catch(failed);
    for (const { address } of addresses) {
      const listener = createServer({ noDelay: true }, (socket) => this.#accept(socket));
      // An error of accept(), such as a lack of file descriptors, concerns only that connection.
      listener.on('error', () => {}).listen(endpoint.rpc, address);
      await once(listener, 'listening').then(() => this.#listeners.push(listener), failed);
    }
    if (this.#listeners.length > 0) return;
    throw new PhxError('PORT_IN_USE', `listen on ${rpcAddress(endpoint)}: ${reasonOf(cause)}`, { cause });
  }

  async close(): Promise<void> {
    const closed = this.#listeners.map((listener) => new Promise((resolve) => listener.close(resolve)));
    // gRPC waits for running calls and unfinished handshakes, so the remaining sockets are dropped here.
    const force = setTimeout(() => {
      for (const socket of this.#sockets) socket.destroy();
    }, CLOSE_MS);
    this.#server.tryShutdown(() => {});
    await Promise.all(closed);
    clearTimeout(force);
  }

  #accept(socket: Socket): void {
    this.#sockets.add(socket);
    socket.on('error', () => {}).on('close', () => this.#sockets.delete(socket));
    const timer = setTimeout(() => socket.destroy(), HANDSHAKE_MS);
    const peer = `${socket.remoteAddress}:${socket.remotePort}`;
    void this.#route(socket)
      .catch((error: unknown) => {
        if (error instanceof PhxError) this.#log.warn('refused a peer', { peer, reason: error.message });
        else this.#log.debug('a handshake failed', { peer, reason: reasonOf(error) });
        socket.destroy();
      })
      .finally(() => clearTimeout(timer));
  }

  async #route(socket: Socket): Promise<void> {
    const first = await readBytes(socket, 1);
    if (first[0] === PLAIN_MARK) {
      this.#onPeer(await acceptPeer(socket, this.#security));
      return;
    }
    socket.unshift(first);
    this.#grpc.injectConnection(socket);
  }
}
