import { createServer, type Server, type Socket } from 'node:net';
import { ConnectionsBySubnet, plainAddress } from '../base/connections-by-subnet.ts';
import { PhxError } from '../base/errors.ts';
import type { Clock, Logger } from '../base/ports.ts';
import { AddressCount } from './address-count.ts';
import { encodeRefusal, type RefusalCode } from './client-error.ts';
import type { AdmissionLimits } from './limits.ts';
import { Networks } from './networks.ts';
import { type HeaderSource, parseProxyHeader } from './proxy-header.ts';
import { LingeringClose } from './relay/lingering-close.ts';
import { Wire } from './relay/wire.ts';

const BACKLOG = 4096;
const KEEPALIVE_MS = 30_000;
/** Clients that are being told why they are refused; further ones are closed without a word. */
const REFUSING_MAX = 1000;

/** A client that was let in. Call `loggedIn` when it is, and `leave` once it is gone. */
export type Admitted = Readonly<{
  socket: Socket;
  source: HeaderSource;
  /** What it sent behind its PROXY header. */
  early: Buffer | null;
  loggedIn: () => void;
  leave: () => void;
}>;

export type AdmissionOptions = Readonly<{
  /** For log lines. */
  port: string;
  limits: AdmissionLimits;
  /** Who sends a PROXY header first, and is believed. */
  headersFrom: Networks;
  clock: Clock;
  log: Logger;
  /** The socket is paused, and nobody listens to it yet. Returns what closes it at once, should it have to make room. */
  admit: (client: Admitted) => () => void;
}>;

type Stranger = Readonly<{ address: string; drop: () => void }>;

export type AdmissionStats = Readonly<{ connections: number; accepted: number; refused: number; addresses: number }>;

/**
 * The listener of one port, and what a client has to pass before it is a connection of that port:
 *
 *   accepted                            refused (error 1040) ──► Leaving
 *      │                                  ▲          ▲
 *      │ from headersFrom                 │ none     │ too many on the port, or from its address
 *      ├────────────────► PROXY header? ──┘          │
 *      └─────────────────────┴───► address counted ──┴──► admitted
 */
export class Admission {
  readonly #options: AdmissionOptions;
  readonly #server: Server;
  readonly #counts = new AddressCount();
  /** Admitted, and not logged in. */
  readonly #strangers = new ConnectionsBySubnet<Stranger>();
  readonly #heads = new Set<Socket>();
  readonly #refusing = new Set<LingeringClose>();
  #admitted = 0;
  #accepted = 0;
  #refused = 0;
  #warnedAt = 0;
  /** `limits.allowFrom` in parsed form. A reload of the configuration replaces the list. */
  #allowed: Readonly<{ list: readonly string[]; networks: Networks }> | null = null;

  constructor(options: AdmissionOptions) {
    this.#options = options;
    this.#server = createServer(
      // Half-open: a client that has sent its last request still gets the answer.
      {
        allowHalfOpen: true,
        pauseOnConnect: true,
        noDelay: true,
        keepAlive: true,
        keepAliveInitialDelay: KEEPALIVE_MS,
      },
      (socket) => this.#accept(socket),
    );
  }

  /** Binds; the port number it got. Other workers of the node listen on the same one. Rejects with PORT_IN_USE. */
  listen(host: string, port: number): Promise<number> {
    const server = this.#server;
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
        // accept() fails when descriptors run out: the client is dropped by the kernel, the listener lives on.
        server.on('error', (error) => {
          this.#options.log.error('accept failed', { port: this.#options.port, reason: error.message });
        });
        const address = server.address();
        resolve(typeof address === 'object' && address !== null ? address.port : port);
      });
    });
  }

  /** Stops listening and ends those that were not let in. Connections are their owners'. */
  close(): Promise<void> {
    const closed = new Promise<void>((resolve) => this.#server.close(() => resolve()));
    for (const socket of [...this.#heads]) socket.destroy();
    for (const leaving of [...this.#refusing]) leaving.end();
    return closed;
  }

  get stats(): AdmissionStats {
    const connections = this.#admitted + this.#heads.size;
    return { connections, accepted: this.#accepted, refused: this.#refused, addresses: this.#counts.addresses };
  }

  #accept(socket: Socket): void {
    this.#accepted += 1;
    const { limits, headersFrom } = this.#options;
    const source = { address: plainAddress(socket.remoteAddress ?? ''), port: socket.remotePort ?? 0 };
    if (!headersFrom.has(source.address)) this.#admit(socket, source, null);
    else if (this.#heads.size < limits.connectionsMax) this.#readHeader(socket, source);
    else this.#refuseFull(socket);
  }

  #refuseFull(socket: Socket): void {
    const most = this.#options.limits.connectionsMax;
    this.#refuse(socket, 'TOO_MANY_CONNECTIONS', `too many connections (max_connections = ${most} on this port)`);
  }

  /**
   * Of those who have not logged in the oldest of the largest crowd gives way to who comes from elsewhere, until both have as many. So
   * one address does not fill the port without a password; and while all wait for a master nobody pushes out his own for nothing.
   */
  #makeRoom(address: string): boolean {
    const crowd = this.#strangers.largest;
    const [oldest] = crowd;
    if (oldest === undefined || crowd.size <= this.#strangers.of(address).size + 1) return false;
    this.#strangers.delete(oldest);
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
    // Else what is full is the port.
    const bounded = limits.addressConnectionsMax < limits.connectionsMax;
    if (bounded && this.#counts.of(address) >= limits.addressConnectionsMax) {
      const most = limits.addressConnectionsMax;
      const reason = `too many connections from ${address} (max_connections_per_address = ${most} on this port)`;
      this.#refuse(socket, 'TOO_MANY_CONNECTIONS', reason);
      return;
    }
    if (this.#admitted + this.#heads.size >= limits.connectionsMax && !this.#makeRoom(address)) {
      this.#refuseFull(socket);
      return;
    }
    this.#counts.add(address);
    this.#admitted += 1;
    let here = true;
    let drop = (): void => {};
    const stranger = { address, drop: () => drop() };
    this.#strangers.add(stranger);
    const loggedIn = (): void => this.#strangers.delete(stranger);
    const leave = (): void => {
      if (!here) return;
      here = false;
      this.#admitted -= 1;
      this.#counts.remove(address);
      loggedIn();
    };
    drop = admit({ socket, source, early, loggedIn, leave });
  }

  /** From a load balancer the header comes first; until then nothing is known of the client, and no server is asked. */
  #readHeader(socket: Socket, peer: HeaderSource): void {
    const { clock, limits } = this.#options;
    let bytes = Buffer.alloc(0);
    const over = (): boolean => {
      cancel();
      socket.removeAllListeners();
      return this.#heads.delete(socket);
    };
    const bad = (what: string): void => {
      if (!over()) return;
      const whence = `${peer.address} is listed in proxy_protocol_from`;
      this.#warn(`a connection without a PROXY header`, { address: peer.address, reason: what });
      this.#refuse(socket, 'BAD_HEADER', `${whence}, and its PROXY header is missing: ${what}`);
    };
    const cancel = clock.after(limits.handshakeMs, () => bad(`none within handshake_ms = ${limits.handshakeMs}`));
    this.#heads.add(socket);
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
      this.#admit(socket, result.source ?? peer, early);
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
    const leaving: LingeringClose = new LingeringClose(wire, this.#options.clock, encodeRefusal(code, reason), () => {
      this.#refusing.delete(leaving);
    });
    this.#refusing.add(leaving);
  }

  /** At most one line a second: whoever connects decides how often there is something to say. */
  #warn(message: string, fields: Readonly<Record<string, unknown>>): void {
    const now = this.#options.clock.now();
    if (now - this.#warnedAt < 1000) return;
    this.#warnedAt = now;
    this.#options.log.warn(message, { port: this.#options.port, ...fields });
  }
}

/** What refused clients still send is read into it, and looked at by nobody. */
const REFUSED_BYTES = Buffer.allocUnsafeSlow(16 * 1024);
