import { createServer, type IncomingMessage, type Server, type ServerResponse } from 'node:http';
import type { Socket } from 'node:net';
import { createServer as createTlsServer, TLSSocket, type Server as TlsServer } from 'node:tls';
import { ConnectionsBySubnet } from '../../base/connections-by-subnet.ts';
import { PhxError, reasonOf } from '../../base/errors.ts';
import type { Logger } from '../../base/ports.ts';
import type { CertificateFiles } from '../../proto/tls-files.ts';
import { type Answer, json, type Question } from './answer.ts';

/** Bounds of what strangers can make this process hold. */
const CONNECTIONS_MAX = 256;
const HEADER_BYTES_MAX = 8 * 1024;
const BODY_BYTES_MAX = 4 * 1024;
const HEADERS_MS_MAX = 5_000;
const REQUEST_MS_MAX = 10_000;
const KEEPALIVE_MS = 5_000;
/** An answer that its client does not read is given up after this. */
const UNREAD_MS = 10_000;
const TLS_HANDSHAKE_MS = 5_000;
/** The first byte of a TLS connection. No HTTP request begins with it. */
const TLS_HANDSHAKE_RECORD = 0x16;

/** The page is all there is: nothing of anybody else's, and nobody may frame it. */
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
  answer: (question: Question) => Promise<Answer>;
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

/** One listener; what it says is decided elsewhere (routes.ts). */
export class HttpServer implements AsyncDisposable {
  readonly #options: HttpOptions;
  readonly #server: Server;
  readonly #sockets = new Set<Socket>();
  readonly #guests = new ConnectionsBySubnet<Readonly<{ address: string; socket: Socket }>>();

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
      this.#receive(socket);
      if (decrypter === null) return serveHttp(socket);
      peekFirstByte(socket, (byte) => {
        if (options.alsoPlain && byte !== TLS_HANDSHAKE_RECORD) return serveHttp(socket);
        socket.allowHalfOpen = false; // A client that leaves during the handshake frees its place at once.
        decrypter.emit('connection', socket);
      });
    });
  }

  /** The oldest of the largest crowd makes room, so that nobody keeps out who asks whether this node is healthy. */
  #receive(socket: Socket): void {
    if (this.#guests.size >= CONNECTIONS_MAX) {
      const [oldest] = this.#guests.largest;
      if (oldest !== undefined) this.#guests.delete(oldest);
      oldest?.socket.destroy();
    }
    const guest = { address: socket.remoteAddress ?? '', socket };
    this.#guests.add(guest);
    this.#sockets.add(socket);
    socket.once('close', () => {
      this.#guests.delete(guest);
      this.#sockets.delete(socket);
    });
  }

  /** The port it got. @throws PhxError PORT_IN_USE */
  listen(): Promise<number> {
    const { host, port, log } = this.#options;
    return new Promise((resolve, reject) => {
      this.#server.once('error', (cause) =>
        reject(
          new PhxError('PORT_IN_USE', `listen on ${host}:${port} (HTTP): ${cause.message}`, {
            cause,
            hint: 'end the program that holds the port, or give this node another `http` in [[nodes]]',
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
    let answer: Answer;
    try {
      answer = await this.#answer(request);
    } catch (error) {
      this.#options.log.error('request failed', { path: request.url, reason: reasonOf(error) });
      answer = json(500, { reason: 'it failed: the log of the monitor says why' });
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

  async #answer(request: IncomingMessage): Promise<Answer> {
    // Taken as it was sent: nothing is decoded or resolved, so that a path is exactly one we know or none.
    const [path = '', query = ''] = (request.url ?? '').split('?', 2);
    const body = await bodyOf(request);
    if (body === null) return json(413, { reason: `more than ${BODY_BYTES_MAX} bytes` }, { connection: 'close' });
    return this.#options.answer({
      method: request.method ?? '',
      path,
      query: new URLSearchParams(query),
      authorization: request.headers.authorization,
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

/** Null: it is too long. */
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
