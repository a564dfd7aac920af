// Sync's client connection to the local mysqld.

import { createConnection, type Socket } from 'node:net';
import { PhxError } from '../base/errors.ts';
import { copyOf, writeTo } from '../base/system/direct-io.ts';
import { noteArrived } from '../base/system/heap.ts';
import { CAPABILITY } from '../mysql/protocol/capabilities.ts';
import { logIn } from '../mysql/protocol/client-login.ts';
import {
  BINLOG_DUMP_HEARTBEAT_V2,
  BINLOG_DUMP_NON_BLOCK,
  COMMAND,
  encodeBinlogDumpGtid,
  encodeQuery,
} from '../mysql/protocol/command.ts';
import { parseHandshake } from '../mysql/protocol/handshake.ts';
import { encodePacket, PacketReader } from '../mysql/protocol/packet.ts';
import { isErr, isOk, parseErr } from '../mysql/protocol/result.ts';
import { type QueryResult, ResultReader } from '../mysql/protocol/result-reader.ts';
import type { ConnectSource, DumpRequest, SourceConnection } from './source-connection.ts';

const MAX_PACKET_BYTES = 0x4000_0000;
const LARGE_PACKET_STEP_BYTES = 4 * 1024 * 1024;
/** All connections read into this buffer, and copy what they have read. */
const ARRIVED = Buffer.allocUnsafeSlow(64 * 1024);
const CLIENT_CAPABILITIES =
  CAPABILITY.LONG_PASSWORD |
  CAPABILITY.LONG_FLAG |
  CAPABILITY.PROTOCOL_41 |
  CAPABILITY.TRANSACTIONS |
  CAPABILITY.SECURE_CONNECTION |
  CAPABILITY.PLUGIN_AUTH;

type Waiter = Readonly<{ resolve(payload: Buffer): void; reject(error: Error): void }>;

/**
 * One connection to the local mysqld over its unix socket. It logs in, sets session variables and then acts as a
 * replica. Because the socket is local, a full caching_sha2_password exchange may send the password in clear text
 * (MySQL manual, 8.4.1.2).
 *
 * It fails with MYSQL_AUTH if the login is refused, with MYSQL_DOWN if it cannot connect or loses the connection, and
 * otherwise with MYSQL_PROTOCOL.
 */
export class MysqldSource implements SourceConnection {
  serverUuid = '';
  readonly #socket: Socket;
  readonly #reader = new PacketReader({ maxPayloadBytes: MAX_PACKET_BYTES });
  readonly #waiters: Waiter[] = [];
  /** Packets that arrived before anything waited for them. mysqld sends "fast auth ok" and OK in one segment. */
  readonly #inbox: Buffer[] = [];
  #onPacket: ((payload: Buffer) => void) | null = null;
  #onLargePacketStep: (() => void) | undefined;
  #closed: Error | null = null;
  readonly #closeListeners: ((error: Error) => void)[] = [];

  private constructor(path: string) {
    const callback = (length: number): boolean => {
      noteArrived(length);
      this.#receive(copyOf(ARRIVED, 0, length));
      return true;
    };
    const socket = createConnection({ path, onread: { buffer: ARRIVED, callback } });
    this.#socket = socket;
    socket.on('error', (error) => this.#fail(new PhxError('MYSQL_DOWN', `read mysqld: ${error.message}`)));
    socket.on('close', () => this.#fail(new PhxError('MYSQL_DOWN', 'mysqld closed the connection')));
  }

  /** Connects and logs in. The caller limits the time through `signal`. */
  static async open(
    options: Readonly<{ socketPath: string; user: string; password: string; signal: AbortSignal }>,
  ): Promise<MysqldSource> {
    const connection = new MysqldSource(options.socketPath);
    const abort = (): void => connection.destroy(new PhxError('TIMEOUT', 'log in to mysqld: no answer in time'));
    options.signal.addEventListener('abort', abort, { once: true });
    try {
      if (options.signal.aborted) abort();
      await connection.#logIn(options.user, options.password);
      const answer = await connection.query('SELECT @@GLOBAL.server_uuid');
      connection.serverUuid = answer.kind === 'rows' ? String(answer.rows[0]?.[0]) : '';
      return connection;
    } catch (error) {
      connection.destroy();
      throw error;
    } finally {
      options.signal.removeEventListener('abort', abort);
    }
  }

  get alive(): boolean {
    return this.#closed === null;
  }

  onClose(listener: (error: Error) => void): void {
    if (this.#closed !== null) listener(this.#closed);
    else this.#closeListeners.push(listener);
  }

  /** Runs one statement. Rejects with MYSQL_PROTOCOL if mysqld refuses it. */
  async query(sql: string): Promise<Exclude<QueryResult, { kind: 'err' }>> {
    this.#write(encodeQuery(sql), 0);
    const reader = new ResultReader({ deprecateEof: false });
    for (;;) {
      const result = reader.push(await this.#next());
      if (result?.kind === 'err') throw new PhxError('MYSQL_PROTOCOL', `mysqld refused ${sql}: ${result.err.message}`);
      if (result !== null) return result;
    }
  }

  async ping(): Promise<void> {
    this.#write(Buffer.from([COMMAND.PING]), 0);
    const reply = await this.#next();
    if (!isOk(reply)) throw new PhxError('MYSQL_PROTOCOL', 'mysqld does not answer a ping with OK');
  }

  startDump({ onPacket, onLargePacketStep, stopsAtEnd, ...from }: DumpRequest): void {
    this.#onPacket = onPacket;
    this.#onLargePacketStep = onLargePacketStep;
    const flags = BINLOG_DUMP_HEARTBEAT_V2 | (stopsAtEnd ? BINLOG_DUMP_NON_BLOCK : 0);
    this.#write(encodeBinlogDumpGtid({ ...from, flags, position: 4 }), 0);
  }

  /**
   * Writes the ack as one packet with sequence number 0, in a single write, because mysqld's ack receiver gives up on a
   * packet that arrives in pieces (docs/SCHEDULES.md 9.9).
   */
  sendAck(payload: Uint8Array): void {
    this.#write(payload, 0);
  }

  pause(): void {
    this.#socket.pause();
  }

  resume(): void {
    this.#socket.resume();
  }

  destroy(error: Error = new PhxError('CANCELLED', 'sync closed the connection')): void {
    this.#fail(error);
  }

  async #logIn(user: string, password: string): Promise<void> {
    const first = await this.#next();
    if (isErr(first)) throw refused(first);
    const result = await logIn(
      { send: (payload, sequence) => this.#write(payload, sequence), next: () => this.#next() },
      {
        greeting: parseHandshake(first),
        credentials: { user, password: Buffer.from(password) },
        capabilities: CLIENT_CAPABILITIES,
        charset: 45,
        secure: true,
      },
    );
    if (result.kind === 'refused') throw refused(result.err);
    if (result.kind === 'unable') throw new PhxError('MYSQL_PROTOCOL', `log in to mysqld: ${result.why}`);
  }

  #next(): Promise<Buffer> {
    return new Promise((resolve, reject) => {
      const ready = this.#inbox.shift();
      if (ready !== undefined) resolve(ready);
      else if (this.#closed !== null) reject(this.#closed);
      else this.#waiters.push({ resolve, reject });
    });
  }

  #write(payload: Uint8Array, sequence: number): void {
    if (this.#closed === null) writeTo(this.#socket, encodePacket(payload, sequence));
  }

  #receive(chunk: Buffer): void {
    try {
      const steps = stepsIn(this.#reader.pendingBytes);
      this.#reader.push(chunk);
      if (stepsIn(this.#reader.pendingBytes) > steps) this.#onLargePacketStep?.();
      for (let packet = this.#reader.next(); packet !== null; packet = this.#reader.next()) {
        this.#deliver(packet.payload);
        if (this.#closed !== null) return;
      }
    } catch (error) {
      this.#fail(error as Error);
    }
  }

  #deliver(payload: Buffer): void {
    if (this.#onPacket !== null) this.#onPacket(payload);
    else if (this.#waiters.length > 0) (this.#waiters.shift() as Waiter).resolve(payload);
    else this.#inbox.push(payload);
  }

  #fail(error: Error): void {
    if (this.#closed !== null) return;
    this.#closed = error;
    this.#socket.destroy();
    for (const waiter of this.#waiters.splice(0)) waiter.reject(error);
    for (const listener of this.#closeListeners.splice(0)) listener(error);
  }
}

const stepsIn = (bytes: number): number => Math.floor(bytes / LARGE_PACKET_STEP_BYTES);

function refused(payload: Buffer): PhxError {
  const { errno, message } = parseErr(payload);
  return new PhxError('MYSQL_AUTH', `log in to mysqld: ${message} (${errno})`);
}

/** Returns a function that logs in to the local mysqld. If the password is refused, it tries those in `others`. */
export function mysqldSource(
  account: Readonly<{ user: string; password: string; others?: readonly string[] }>,
): ConnectSource {
  const { user, password, others = [] } = account;
  return async (socketPath, signal) => {
    try {
      return await MysqldSource.open({ socketPath, user, password, signal });
    } catch (error) {
      if (!(error instanceof PhxError) || error.code !== 'MYSQL_AUTH') throw error;
      for (const other of others) {
        const open = await MysqldSource.open({ socketPath, user, password: other, signal }).catch(() => null);
        if (open !== null) return open;
      }
      throw error;
    }
  };
}
