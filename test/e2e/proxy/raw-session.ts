// Provides a MySQL client that sends and receives single packets.

import { once } from 'node:events';
import { connect, type Socket } from 'node:net';
import { connect as connectTls } from 'node:tls';
import { CAPABILITY, CHARSET_UTF8MB4, hasCapability } from '../../../mysql/protocol/capabilities.ts';
import { ClientLogin } from '../../../mysql/protocol/client-login.ts';
import { CompressedStream, compressionOf } from '../../../mysql/protocol/compressed.ts';
import { type Handshake, parseHandshake, sslRequestOf } from '../../../mysql/protocol/handshake.ts';
import { encodePackets, PacketReader } from '../../../mysql/protocol/packet.ts';
import { parseErr } from '../../../mysql/protocol/result.ts';
import { encryptForServer } from '../../../proxy/split/connections/server-connection.ts';

const BASE =
  CAPABILITY.LONG_PASSWORD |
  CAPABILITY.PROTOCOL_41 |
  CAPABILITY.TRANSACTIONS |
  CAPABILITY.SECURE_CONNECTION |
  CAPABILITY.MULTI_RESULTS |
  CAPABILITY.PS_MULTI_RESULTS |
  CAPABILITY.PLUGIN_AUTH |
  CAPABILITY.PLUGIN_AUTH_LENENC_CLIENT_DATA;
const ZSTD_LEVEL = 3;

type Packet = Readonly<{ payload: Buffer; sequence: number }>;

/** A client that lets a test choose every flag and packet, which drivers do not. */
export class RawSession implements Disposable {
  #socket: Socket;
  readonly #reader = new PacketReader();
  readonly #ready: Packet[] = [];
  #wake: (() => void) | null = null;
  #ended = false;
  #compressed: CompressedStream | null = null;
  /** The server's greeting. */
  greeting!: Handshake;
  bytesIn = 0;

  private constructor(socket: Socket) {
    this.#socket = socket;
    this.#listen(socket);
  }

  #listen(socket: Socket): void {
    socket.on('data', (chunk: Buffer) => {
      this.bytesIn += chunk.length;
      const compressed = this.#compressed;
      compressed?.push(chunk);
      for (let bytes = compressed?.next() ?? null; bytes !== null; bytes = compressed?.next() ?? null) {
        this.#reader.push(bytes);
      }
      if (compressed === null) this.#reader.push(chunk);
      for (let packet = this.#reader.next(); packet !== null; packet = this.#reader.next()) this.#ready.push(packet);
      this.#wake?.();
    });
    socket.on('error', () => {});
    socket.on('close', () => {
      this.#ended = true;
      this.#wake?.();
    });
  }

  /** Logs in, with `flags` added to the usual capabilities. Throws the server's error if it refuses. */
  static async open(
    port: number,
    /** `from` is the client's own address. */
    who: Readonly<{ user: string; password: string; database?: string; from?: string; tls?: boolean }>,
    flags = 0,
    /** The bytes that a load balancer would send first. */
    header: Uint8Array = Buffer.alloc(0),
  ): Promise<RawSession> {
    const socket = connect({ host: '127.0.0.1', port, noDelay: true, localAddress: who.from });
    const session = new RawSession(socket);
    await once(socket, 'connect');
    socket.write(header);
    const hello = await session.next();
    if (hello.payload[0] === 0xff) throw new Error(parseErr(hello.payload).message);
    const greeting = parseHandshake(hello.payload);
    session.greeting = greeting;
    const capabilities = (BASE | flags | (who.tls ? CAPABILITY.SSL : 0)) >>> 0;
    if (!hasCapability(greeting.capabilities, capabilities)) throw new Error('the server does not offer that');
    const login = new ClientLogin({
      encrypt: encryptForServer,
      greeting,
      credentials: { user: who.user, password: Buffer.from(who.password) },
      database: who.database ?? '',
      capabilities,
      charset: CHARSET_UTF8MB4,
      attributes: {},
      secure: who.tls === true,
    });
    const zstd = hasCapability(capabilities, CAPABILITY.ZSTD_COMPRESSION_ALGORITHM);
    const first = login.first();
    if (who.tls) await session.#startTls(sslRequestOf(first));
    session.send(zstd ? Buffer.concat([first, Buffer.from([ZSTD_LEVEL])]) : first, who.tls ? 2 : 1);
    await session.logIn(login);
    const compression = compressionOf(capabilities, ZSTD_LEVEL);
    if (compression !== null) session.#compressed = new CompressedStream(compression);
    return session;
  }

  async #startTls(request: Buffer): Promise<void> {
    this.send(request, 1);
    this.#socket = connectTls({ socket: this.#socket, rejectUnauthorized: false });
    this.#listen(this.#socket);
    await once(this.#socket, 'secureConnect');
  }

  /** Runs the steps of a login after its first packet. COM_CHANGE_USER uses them too. */
  async logIn(login: ClientLogin): Promise<void> {
    for (;;) {
      const { payload, sequence } = await this.next();
      const step = login.next(payload);
      if (step.kind === 'ok') return;
      if (step.kind === 'refused') throw new Error(parseErr(step.err).message);
      if (step.kind === 'unable') throw new Error(step.why);
      if (step.kind === 'send') this.send(step.payload, sequence + 1);
    }
  }

  send(payload: Uint8Array, sequence = 0): void {
    if (sequence === 0 && this.#compressed !== null) this.#compressed.sequence = 0;
    const bytes = encodePackets([payload], sequence);
    this.#socket.write(this.#compressed?.frames(bytes) ?? bytes);
  }

  /** Sends the bytes unchanged. */
  sendRaw(bytes: Uint8Array): void {
    this.#socket.write(bytes);
  }

  /** From here on nothing is read. */
  stopReading(): void {
    this.#socket.pause();
  }

  async next(): Promise<Packet> {
    for (;;) {
      const packet = this.#ready.shift();
      if (packet !== undefined) return packet;
      if (this.#ended) throw new Error('the connection is closed');
      await new Promise<void>((resolve) => {
        this.#wake = resolve;
      });
    }
  }

  /** Sends a command and returns the next `count` packets of the answer. */
  async ask(payload: Uint8Array, count: number): Promise<readonly Buffer[]> {
    this.send(payload);
    const answer: Buffer[] = [];
    while (answer.length < count) {
      const { payload: packet, sequence } = await this.next();
      if (sequence !== ((answer.length + 1) & 0xff))
        throw new Error(`packet ${sequence} at place ${answer.length + 1}`);
      answer.push(packet);
      if (packet[0] === 0xff) break;
    }
    return answer;
  }

  [Symbol.dispose](): void {
    this.#socket.destroy();
  }
}
