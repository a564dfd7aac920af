// This file accepts the connections of a client port, and refuses those that its rules or limits forbid.

import { createServer, type Server, type Socket } from 'node:net';
import { ConnectionsBySubnet, plainAddress } from '../../base/connections-by-subnet.ts';
import { PhxError } from '../../base/errors.ts';
import { INCIDENTS } from '../../base/journal.ts';
import type { Clock, Logger } from '../../base/ports.ts';
import { isLoopback } from '../../base/topology.ts';
import { AddressCount } from './address-count.ts';
import { encodeRefusal, type RefusalCode } from './client-error.ts';
import { isNearLimit, readFileLimit } from './file-limit.ts';
import type { AdmissionLimits } from './limits.ts';
import { LingeringClose } from './lingering-close.ts';
import { Networks } from './networks.ts';
import { type HeaderSource, parseProxyHeader } from './proxy-header.ts';
import { Wire } from './wire.ts';

const BACKLOG = 4096;
const KEEPALIVE_MS = 30_000;
/** At most this many clients are being sent a refusal at once. Further ones are closed without an error packet. */
const REFUSING_MAX = 1000;
const NO_FILES_EVENT_MS = 600_000;

/** An admitted client. Call `loggedIn` after its login, and `leave` once it is gone. */
export type Admitted = Readonly<{
  socket: Socket;
  source: HeaderSource;
  /** The bytes that followed its PROXY header. */
  early: Buffer | null;
  loggedIn: () => void;
  leave: () => void;
}>;

export type AdmissionOptions = Readonly<{
  /** The name of the port, for log lines. */
  port: string;
  limits: AdmissionLimits;
  /** Connections from these networks must begin with a PROXY header, which is trusted. */
  headersFrom: Networks;
  clock: Clock;
  log: Logger;
  /** Takes over a paused socket without listeners. Returns a function that closes it, should it have to make room. */
  admit: (client: Admitted) => () => void;
}>;

type PendingLogin = Readonly<{ address: string; drop: () => void }>;

export type AdmissionStats = Readonly<{ connections: number; accepted: number; refused: number; addresses: number }>;

/**
 * The listener of one port, and the checks that a client must pass before the port serves it.
 *
 *   accepted                            refused with an error ──► LingeringClose
 *      │                                  ▲          ▲
 *      │ from headersFrom                 │ none     │ not in allow_from, or too many connections
 *      ├────────────────► PROXY header? ──┘          │
 *      └─────────────────────┴───► address counted ──┴──► admitted
 */
export class Admission {
  readonly #options: AdmissionOptions;
  readonly #servers: Server[] = [];
  readonly #counts = new AddressCount();
  /** The clients that are admitted and have not logged in. */
  readonly #pendingLogins = new ConnectionsBySubnet<PendingLogin>();
  readonly #awaitingHeader = new Set<Socket>();
  readonly #refusing = new Set<LingeringClose>();
  #admitted = 0;
  #accepted = 0;
  #refused = 0;
  #warnedAt = 0;
  readonly #fileLimit = readFileLimit();
  #noFilesAt = Number.NEGATIVE_INFINITY;
  /** `limits.allowFrom` in parsed form. A reload of the configuration replaces the list. */
  #allowed: Readonly<{ list: readonly string[]; networks: Networks }> | null = null;

  constructor(options: AdmissionOptions) {
    this.#options = options;
  }

  /**
   * Binds and returns the port number. The other workers of the node share it. A second call gives the port a second
   * number. Rejects with PORT_IN_USE.
   */
  listen(host: string, port: number): Promise<number> {
    const server = createServer(
      // With half-open sockets, a client that has closed its side still gets the answer to its last request.
      {
        allowHalfOpen: true,
        pauseOnConnect: true,
        noDelay: true,
        keepAlive: true,
        keepAliveInitialDelay: KEEPALIVE_MS,
      },
      (socket) => this.#accept(socket),
    );
    this.#servers.push(server);
    return new Promise((resolve, reject) => {
      server.once('error', (cause: NodeJS.ErrnoException) => {
        const inUse = cause.code === 'EADDRINUSE';
        reject(
          new PhxError(inUse ? 'PORT_IN_USE' : 'CONFIG_INVALID', `listen on ${host}:${port}: ${cause.message}`, {
            cause,
            hint: inUse ? 'end the program that holds the port, or configure another one' : 'check the address',
          }),
        );
      });
      server.listen({ host, port, backlog: BACKLOG, reusePort: true }, () => {
        server.removeAllListeners('error');
        // accept() fails when file descriptors run out. The kernel drops that client, and the listener goes on.
        server.on('error', (error) => {
          this.#options.log.error('accept failed', { port: this.#options.port, reason: error.message });
        });
        const address = server.address();
        resolve(typeof address === 'object' && address !== null ? address.port : port);
      });
    });
  }

  /** Stops listening and closes the sockets that were not admitted. Admitted ones are closed by their owners. */
  async close(): Promise<void> {
    const closed = Promise.all(this.#servers.map((server) => new Promise((resolve) => server.close(resolve))));
    for (const socket of [...this.#awaitingHeader]) socket.destroy();
    for (const closing of [...this.#refusing]) closing.end();
    await closed;
  }

  get stats(): AdmissionStats {
    const connections = this.#admitted + this.#awaitingHeader.size;
    return { connections, accepted: this.#accepted, refused: this.#refused, addresses: this.#counts.addresses };
  }

  #accept(socket: Socket): void {
    this.#accepted += 1;
    const { limits, headersFrom } = this.#options;
    const source = { address: plainAddress(socket.remoteAddress ?? ''), port: socket.remotePort ?? 0 };
    if (isNearLimit(socket, this.#fileLimit)) this.#refuseForFiles(socket);
    else if (!headersFrom.has(source.address)) this.#admit(socket, source, null);
    else if (this.#awaitingHeader.size < limits.connectionsMax) this.#readHeader(socket, source);
    else this.#refuseFull(socket);
  }

  /** Without a free descriptor, Node would close the client unseen. */
  #refuseForFiles(socket: Socket): void {
    const { clock, log, port } = this.#options;
    const limit = this.#fileLimit;
    this.#refuse(socket, 'TOO_MANY_CONNECTIONS', `too many connections (the proxy may open only ${limit} files)`);
    if (clock.now() - this.#noFilesAt < NO_FILES_EVENT_MS) return;
    this.#noFilesAt = clock.now();
    log.event('process', INCIDENTS.noFiles, { port, limit });
  }

  #refuseFull(socket: Socket): void {
    const most = this.#options.limits.connectionsMax;
    this.#refuse(socket, 'TOO_MANY_CONNECTIONS', `too many connections (max_connections = ${most} on this port)`);
  }

  /**
   * Makes room on a full port by closing the oldest pending login of the subnet that has the most. So one address
   * cannot fill the port without a password. A subnet never displaces its own clients, which would gain nothing while
   * they all wait for a master.
   */
  #makeRoom(address: string): boolean {
    const largest = this.#pendingLogins.largest;
    const [oldest] = largest;
    if (oldest === undefined || largest.size <= this.#pendingLogins.of(address).size + 1) return false;
    this.#pendingLogins.delete(oldest);
    oldest.drop();
    return true;
  }

  #isAllowed(address: string): boolean {
    const list = this.#options.limits.allowFrom;
    if (this.#allowed?.list !== list) this.#allowed = { list, networks: new Networks(list) };
    return this.#allowed.networks.empty || this.#allowed.networks.has(plainAddress(address));
  }

  #admit(socket: Socket, source: HeaderSource, early: Buffer | null): void {
    const { limits, admit } = this.#options;
    const { address } = source;
    if (!this.#isAllowed(address)) {
      this.#warn('refused a client whose address is not in allow_from', { address });
      this.#refuse(socket, 'HOST_NOT_ALLOWED', `host '${address}' is not allowed to connect (see [proxy] allow_from)`);
      return;
    }
    // If the limit for an address is not the lower one, the error should name the limit of the port.
    const bounded = limits.addressConnectionsMax < limits.connectionsMax;
    if (bounded && this.#counts.of(address) >= limits.addressConnectionsMax) {
      const most = limits.addressConnectionsMax;
      const reason = `too many connections from ${address} (max_connections_per_address = ${most} on this port)`;
      this.#refuse(socket, 'TOO_MANY_CONNECTIONS', reason);
      return;
    }
    if (this.#admitted + this.#awaitingHeader.size >= limits.connectionsMax && !this.#makeRoom(address)) {
      this.#refuseFull(socket);
      return;
    }
    this.#counts.add(address);
    this.#admitted += 1;
    let here = true;
    let drop = (): void => {};
    const pending = { address, drop: () => drop() };
    this.#pendingLogins.add(pending);
    const loggedIn = (): void => this.#pendingLogins.delete(pending);
    const leave = (): void => {
      if (!here) return;
      here = false;
      this.#admitted -= 1;
      this.#counts.remove(address);
      loggedIn();
    };
    drop = admit({ socket, source, early, loggedIn, leave });
  }

  /** A load balancer sends the header first. Until then the client is unknown, and no server is contacted. */
  #readHeader(socket: Socket, peer: HeaderSource): void {
    const { clock, limits } = this.#options;
    let bytes = Buffer.alloc(0);
    const over = (): boolean => {
      cancel();
      socket.removeAllListeners();
      return this.#awaitingHeader.delete(socket);
    };
    const bad = (what: string): void => {
      if (!over()) return;
      const whence = `${peer.address} is listed in proxy_protocol_from`;
      this.#warn(`a connection without a PROXY header`, { address: peer.address, reason: what });
      this.#refuse(socket, 'BAD_HEADER', `${whence}, and its PROXY header is missing: ${what}`);
    };
    const cancel = clock.after(limits.handshakeMs, () => bad(`none within handshake_ms = ${limits.handshakeMs}`));
    this.#awaitingHeader.add(socket);
    socket.on('error', () => {});
    socket.on('close', over);
    socket.on('end', () => over() && socket.destroy());
    socket.on('data', (chunk: Buffer) => {
      bytes = Buffer.concat([bytes, chunk]);
      const result = parseProxyHeader(bytes);
      if (result.kind === 'invalid') bad(result.reason);
      if (result.kind !== 'header') return;
      over();
      socket.pause();
      const early = result.length === bytes.length ? null : bytes.subarray(result.length);
      // The loopback of another host is not this node's, whose clients are trusted with more accounts.
      const { source } = result;
      const isOnBalancer = source === null || (isLoopback(plainAddress(source.address)) && !isLoopback(peer.address));
      this.#admit(socket, isOnBalancer ? peer : source, early);
    });
    socket.resume();
  }

  #refuse(socket: Socket, code: RefusalCode, reason: string): void {
    this.#refused += 1;
    if (this.#refusing.size >= REFUSING_MAX) {
      socket.destroy();
      return;
    }
    const wire = new Wire(socket);
    wire.start(REFUSED_BYTES);
    const closing: LingeringClose = new LingeringClose(wire, this.#options.clock, encodeRefusal(code, reason), () => {
      this.#refusing.delete(closing);
    });
    this.#refusing.add(closing);
  }

  /** Logs at most one line a second, because clients decide how often this is called. */
  #warn(message: string, fields: Readonly<Record<string, unknown>>): void {
    const now = this.#options.clock.now();
    if (now - this.#warnedAt < 1000) return;
    this.#warnedAt = now;
    this.#options.log.warn(message, { port: this.#options.port, ...fields });
  }
}

/** Whatever refused clients still send is read into this buffer and ignored. */
const REFUSED_BYTES = Buffer.allocUnsafeSlow(16 * 1024);
