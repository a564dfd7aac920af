import { createServer, type IncomingMessage, type Server, type ServerResponse } from 'node:http';
import type { Socket } from 'node:net';
import { createServer as createTlsServer, TLSSocket, type Server as TlsServer } from 'node:tls';
import { ConnectionsBySubnet } from '../../base/connections-by-subnet.ts';
import { PhxError, reasonOf } from '../../base/errors.ts';
import type { Logger } from '../../base/ports.ts';
import type { CertificateFiles } from '../../proto/tls-files.ts';
import { type HttpRequest, type HttpResponse, json } from './answer.ts';

// This file implements the server behind a node's HTTP port.

/** These limits bound the memory and the time that unauthenticated clients can take. */
const CONNECTIONS_MAX = 256;
const HEADER_BYTES_MAX = 8 * 1024;
const BODY_BYTES_MAX = 4 * 1024;
const HEADERS_MS_MAX = 5_000;
const REQUEST_MS_MAX = 10_000;
const KEEPALIVE_MS = 5_000;
/** A response that its client does not read is abandoned after this time. */
const UNREAD_MS = 10_000;
const TLS_HANDSHAKE_MS = 5_000;
/** The first byte of a TLS connection. No HTTP request begins with it. */
const TLS_HANDSHAKE_RECORD = 0x16;

/** The page may load only its own files, and no other site may frame it. */
const HEADERS = {
  'cache-control': 'no-store',
  'content-security-policy':
    "default-src 'none'; style-src 'self'; script-src 'self'; connect-src 'self'; img-src 'self'; base-uri 'none'; form-action 'none'; frame-ancestors 'none'",
  'referrer-policy': 'no-referrer',
  'x-content-type-options': 'nosniff',
} as const;

export type HttpOptions = Readonly<{
  host: string;
  port: number;
  tls: Pick<CertificateFiles, 'identity' | 'onChange'> | null;
  /** With `tls`: also accept plain HTTP on the same port, for load balancers and Prometheus. */
  alsoPlain?: boolean;
  answer: (question: HttpRequest) => Promise<HttpResponse>;
  log: Logger;
}>;

/** A TLS server that does not listen itself. It takes a rotated certificate into use while it runs. */
function createDecrypter(tls: NonNullable<HttpOptions['tls']>, serveHttp: (socket: Socket) => void): TlsServer {
  const settings = { ...tls.identity, handshakeTimeout: TLS_HANDSHAKE_MS, ALPNProtocols: ['http/1.1'] };
  const server = createTlsServer(settings, serveHttp);
  server.on('tlsClientError', (_, socket) => socket.destroy());
  tls.onChange(() => server.setSecureContext(tls.identity));
  return server;
}

/** Calls `use` with the first byte that the client sends, and leaves that byte in the stream. */
function peekFirstByte(socket: Socket, use: (byte: number | undefined) => void): void {
  const giveUp = (): void => void socket.destroy();
  socket.on('error', giveUp).setTimeout(HEADERS_MS_MAX, giveUp);
  socket.once('readable', () => {
    const bytes = socket.read() as Buffer | null;
    if (bytes === null) return giveUp();
    socket.setTimeout(0, giveUp).unshift(bytes);
    use(bytes[0]);
  });
}

/** The listener of a node's HTTP port. routes.ts decides what it answers. */
export class HttpServer implements AsyncDisposable {
  readonly #options: HttpOptions;
  readonly #server: Server;
  readonly #sockets = new Set<Socket>();
  readonly #clients = new ConnectionsBySubnet<Readonly<{ address: string; socket: Socket }>>();

  constructor(options: HttpOptions) {
    this.#options = options;
    const bounds = {
      maxHeaderSize: HEADER_BYTES_MAX,
      headersTimeout: HEADERS_MS_MAX,
      requestTimeout: REQUEST_MS_MAX,
      keepAliveTimeout: KEEPALIVE_MS,
      connectionsCheckingInterval: 1_000,
    };
    this.#server = createServer(bounds, (request, response) => void this.#serve(request, response));
    // Node's own listener starts to parse HTTP at once. We call it later, when a TLS connection has been decrypted.
    const [parseHttp] = this.#server.listeners('connection') as [(socket: Socket) => void];
    const serveHttp = parseHttp.bind(this.#server);
    const decrypter = options.tls === null ? null : createDecrypter(options.tls, serveHttp);
    this.#server.off('connection', parseHttp).on('connection', (socket: Socket) => {
      this.#admit(socket);
      if (decrypter === null) return serveHttp(socket);
      peekFirstByte(socket, (byte) => {
        if (options.alsoPlain && byte !== TLS_HANDSHAKE_RECORD) return serveHttp(socket);
        socket.allowHalfOpen = false; // A client that leaves during the handshake frees its place at once.
        decrypter.emit('connection', socket);
      });
    });
  }

  /** A full listener closes the oldest connection of the subnet with the most, so that health checks still get in. */
  #admit(socket: Socket): void {
    if (this.#clients.size >= CONNECTIONS_MAX) {
      const [oldest] = this.#clients.largest;
      if (oldest !== undefined) this.#clients.delete(oldest);
      oldest?.socket.destroy();
    }
    const client = { address: socket.remoteAddress ?? '', socket };
    this.#clients.add(client);
    this.#sockets.add(socket);
    socket.once('close', () => {
      this.#clients.delete(client);
      this.#sockets.delete(socket);
    });
  }

  /** Returns the port on which it listens. @throws PhxError PORT_IN_USE */
  listen(): Promise<number> {
    const { host, port, log } = this.#options;
    return new Promise((resolve, reject) => {
      this.#server.once('error', (cause) =>
        reject(
          new PhxError('PORT_IN_USE', `listen on ${host}:${port} (HTTP): ${cause.message}`, {
            cause,
            hint: 'Stop the program that uses the port, or give this node another `http` port in [[nodes]].',
          }),
        ),
      );
      this.#server.listen({ host, port }, () => {
        this.#server.removeAllListeners('error');
        this.#server.on('error', (error) => log.error('accept failed', { reason: error.message }));
        const address = this.#server.address();
        resolve(typeof address === 'object' && address !== null ? address.port : port);
      });
    });
  }

  async #serve(request: IncomingMessage, response: ServerResponse): Promise<void> {
    let answer: HttpResponse;
    try {
      answer = await this.#answer(request);
    } catch (error) {
      this.#options.log.error('request failed', { path: request.url, reason: reasonOf(error) });
      answer = json(500, { reason: 'The request failed. See log/monitor.log in the data directory of this node.' });
    }
    const body = typeof answer.body === 'string' ? Buffer.from(answer.body) : answer.body;
    response.setTimeout(UNREAD_MS);
    response.writeHead(answer.code, {
      ...HEADERS,
      ...answer.headers,
      'content-type': answer.type,
      'content-length': body.length,
    });
    response.end(request.method === 'HEAD' ? undefined : body);
  }

  async #answer(request: IncomingMessage): Promise<HttpResponse> {
    // The path is neither decoded nor normalised, so it matches a route exactly or not at all.
    const [path = '', query = ''] = (request.url ?? '').split('?', 2);
    const body = await bodyOf(request);
    if (body === null)
      return json(413, { reason: `The request body is larger than ${BODY_BYTES_MAX} bytes.` }, { connection: 'close' });
    return this.#options.answer({
      method: request.method ?? '',
      path,
      query: new URLSearchParams(query),
      authorization: request.headers.authorization,
      address: request.socket.remoteAddress,
      host: request.headers.host,
      shouldUseTls: this.#options.tls !== null && !(request.socket instanceof TLSSocket),
      body,
    });
  }

  close(): Promise<void> {
    return new Promise((resolve) => {
      this.#server.close(() => resolve());
      for (const socket of this.#sockets) socket.destroy();
    });
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }
}

/** Returns null if the body is too long. */
async function bodyOf(request: IncomingMessage): Promise<string | null> {
  if (request.method === 'GET' || request.method === 'HEAD') {
    request.resume();
    return '';
  }
  const chunks: Buffer[] = [];
  let bytes = 0;
  for await (const chunk of request as AsyncIterable<Buffer>) {
    bytes += chunk.length;
    if (bytes > BODY_BYTES_MAX) return null;
    chunks.push(chunk);
  }
  return Buffer.concat(chunks).toString();
}
