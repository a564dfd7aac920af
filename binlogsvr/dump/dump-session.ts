// Speaks the MySQL protocol with one binlog client on the dump port.

import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import type { Socket } from 'node:net';
import { type SecureContext, TLSSocket } from 'node:tls';
import { BATCH_USER } from '../../base/accounts.ts';
import { LinkedAbort } from '../../base/async.ts';
import { PhxError, reasonOf } from '../../base/errors.ts';
import type { Clock, Logger } from '../../base/ports.ts';
import { encodeHeartbeat } from '../../mysql/binlog/binlog-event.ts';
import { GtidSet } from '../../mysql/gtid/gtid-set.ts';
import { AUTH_PLUGIN, FAST_AUTH_OK, verifyCachingSha2 } from '../../mysql/protocol/auth.ts';
import { CAPABILITY } from '../../mysql/protocol/capabilities.ts';
import {
  BINLOG_DUMP_HEARTBEAT_V2,
  type BinlogDump,
  COMMAND,
  parseBinlogDump,
  parseBinlogDumpGtid,
  parseRegisterReplica,
} from '../../mysql/protocol/command.ts';
import {
  encodeAuthMoreData,
  encodeAuthSwitch,
  encodeHandshake,
  isSslRequest,
  parseHandshakeResponse,
} from '../../mysql/protocol/handshake.ts';
import { encodePacket, PacketReader } from '../../mysql/protocol/packet.ts';
import { encodeEof, encodeErr, encodeOk, encodeResultSet } from '../../mysql/protocol/result.ts';
import type { LogSource } from '../log/log-source.ts';
import type { RepairedTables } from './delete-repair.ts';
import { answerQuery, type DumpFacts } from './dump-queries.ts';
import type { DumpSlots } from './dump-slots.ts';
import { type DumpStart, dumpFileName, endPosition, purgedOf } from './dump-stream.ts';
import { EventWriter } from './event-writer.ts';
import { DumpFeed, type Waiting } from './feed.ts';
import type { RowTotals } from './row-totals.ts';

export type DumpServerOptions = Readonly<{
  host: string;
  port: number;
  /** The server id and UUID that the dump port reports. They differ from those of every mysqld in the cluster. */
  serverId: number;
  serverUuid: string;
  /** The server id of the node's own mysqld, which always gets a slot. */
  ownServerId: number;
  /** The server version that is announced. Replicas adapt to it. */
  serverVersion: string;
  /** The settings of the node's mysqld, by system variable name. */
  settings?: Readonly<Record<string, string>>;
  account: DumpAccount;
  /** The certificate for clients that ask for TLS. Without it, TLS is not offered. */
  tls?: Readonly<{ context: SecureContext }> | null;
  source: LogSource;
  /** Returns who is waiting for the node's own mysqld. Without it, that mysqld is sent no batches. */
  waiting?: () => Waiting;
  /** Counts the rows that are sent. */
  totals?: RowTotals;
  repaired?: RepairedTables;
  clock: Clock;
  log: Logger;
}>;

/** The passwords in `others` are accepted too, for example while the cluster secret is being rotated. */
export type DumpAccount = Readonly<{ user: string; password: string; others?: readonly string[] }>;

/** A replica sends only short commands before its dump, so a longer one comes from something else. */
const COMMAND_BYTES_MAX = 4 * 1024 * 1024;
/** The most unprocessed input that is buffered for a client. The limit is much lower before login. */
const INPUT_BYTES_MAX = 2 * COMMAND_BYTES_MAX;
const LOGIN_INPUT_BYTES_MAX = 256 * 1024;
const LOGIN_TIMEOUT_MS = 10_000;
/**
 * The time that a client has to close the connection after the last reply. If the server closed first, late input would
 * reset the connection and that reply could be lost.
 */
const LINGER_MS = 1_000;
const HEARTBEAT_DEFAULT_MS = 30_000;
const HEARTBEAT_MIN_MS = 10;
const DUMP_NON_BLOCK = 0x01;

const SERVER_CAPABILITIES =
  CAPABILITY.LONG_PASSWORD |
  CAPABILITY.LONG_FLAG |
  CAPABILITY.CONNECT_WITH_DB |
  CAPABILITY.PROTOCOL_41 |
  CAPABILITY.TRANSACTIONS |
  CAPABILITY.SECURE_CONNECTION |
  CAPABILITY.MULTI_RESULTS |
  CAPABILITY.PLUGIN_AUTH |
  CAPABILITY.PLUGIN_AUTH_LENENC_CLIENT_DATA |
  CAPABILITY.CONNECT_ATTRS;

/**
 * One client of the dump port. After the greeting, optional TLS and the login, it may send queries and
 * REGISTER_REPLICA, and then a dump command. The dump runs until either side disconnects. A wrong account gets error
 * 1045, and a client for which there is no slot (dump-slots.ts) gets error 1040.
 */
export class DumpSession {
  /** The plain socket, which is replaced with a TLS socket if the client asks for TLS. */
  #socket: Socket;
  readonly address: string;
  readonly #id: number;
  readonly #options: DumpServerOptions;
  readonly #slots: DumpSlots<DumpSession>;
  readonly #reader = new PacketReader({ maxPayloadBytes: COMMAND_BYTES_MAX });
  readonly #gone = new AbortController();
  readonly #variables = new Map<string, string>();
  #wake: (() => void) | null = null;
  #inputMax = LOGIN_INPUT_BYTES_MAX;
  #user = '';

  constructor(socket: Socket, id: number, options: DumpServerOptions, slots: DumpSlots<DumpSession>) {
    this.#socket = socket;
    this.#id = id;
    this.#options = options;
    this.#slots = slots;
    this.address = socket.remoteAddress ?? '';
    this.#listen();
  }

  #listen(): void {
    this.#socket.on('data', this.#onData);
    this.#socket.on('error', () => this.close());
    this.#socket.on('close', () => this.close());
  }

  readonly #onData = (chunk: Buffer): void => this.#receive(chunk);

  get name(): string {
    return `${this.#user || 'unauthenticated'}#${this.#id}`;
  }

  close(): void {
    this.#gone.abort();
    this.#socket.destroy();
    this.#wake?.();
  }

  /** Serves the client until its connection is closed. Rejects with the reason if the server ended the session. */
  async run(): Promise<void> {
    try {
      const cancel = this.#options.clock.after(LOGIN_TIMEOUT_MS, () => this.close());
      try {
        await this.#logIn();
      } finally {
        cancel();
      }
      this.#inputMax = INPUT_BYTES_MAX;
      this.#slots.loggedIn(this);
      await this.#commands();
    } catch (error) {
      if (!this.#gone.signal.aborted) throw error;
    } finally {
      await this.#leave();
    }
  }

  async #leave(): Promise<void> {
    const socket = this.#socket;
    this.#gone.abort();
    this.#ignoreInput();
    if (socket.closed) return;
    let cancel = (): void => {};
    await new Promise<void>((resolve) => {
      socket.once('close', () => resolve());
      socket.end(() => {
        cancel = this.#options.clock.after(LINGER_MS, () => socket.destroy());
      });
    });
    cancel();
  }

  /** Discards further input. It must still be read, or the client's disconnect would go unnoticed. */
  #ignoreInput(): void {
    this.#socket.off('data', this.#onData).resume();
  }

  async #logIn(): Promise<void> {
    const { account, serverVersion, tls = null } = this.#options;
    const nonce = randomNonce();
    this.#send(
      encodeHandshake({
        serverVersion,
        connectionId: this.#id,
        scramble: nonce,
        authPlugin: AUTH_PLUGIN.CACHING_SHA2,
        capabilities: tls === null ? SERVER_CAPABILITIES : SERVER_CAPABILITIES | CAPABILITY.SSL,
        charset: 255,
        status: 2,
      }),
      0,
    );
    let packet = await this.#next();
    if (tls !== null && isSslRequest(packet.payload)) {
      this.#startTls(tls.context);
      packet = await this.#next();
    }
    const response = parseHandshakeResponse(packet.payload);
    this.#user = response.user;
    let proof: Uint8Array = response.authResponse;
    if (response.plugin !== AUTH_PLUGIN.CACHING_SHA2) {
      this.#send(encodeAuthSwitch({ plugin: AUTH_PLUGIN.CACHING_SHA2, scramble: nonce }), packet.sequence + 1);
      packet = await this.#next();
      proof = packet.payload;
    }
    const passwords = [account.password, ...(account.others ?? [])];
    const fits = passwords.map((password) => verifyCachingSha2(password, nonce, proof)).includes(true);
    if (![account.user, BATCH_USER].includes(response.user) || !fits) {
      const message = `Access denied for user '${response.user}' (using password: ${proof.length > 0 ? 'YES' : 'NO'})`;
      this.#send(encodeErr({ errno: 1045, sqlState: '28000', message }), packet.sequence + 1);
      throw new PhxError('MYSQL_AUTH', `log in: wrong account or password for '${response.user}'`);
    }
    this.#send(encodeAuthMoreData(Buffer.from([FAST_AUTH_OK])), packet.sequence + 1);
    this.#send(encodeOk({}), packet.sequence + 2);
  }

  /** Any bytes after the SSL request are the client's first TLS record and must never be parsed as a packet. */
  #startTls(secureContext: SecureContext): void {
    const plain = this.#socket;
    plain.off('data', this.#onData);
    plain.pause();
    const rest = this.#reader.takeRest();
    if (rest.length > 0) plain.unshift(rest);
    this.#socket = new TLSSocket(plain, { isServer: true, secureContext });
    this.#listen();
  }

  async #commands(): Promise<void> {
    for (;;) {
      const { payload } = await this.#next();
      switch (payload[0]) {
        case COMMAND.QUIT:
          return;
        case COMMAND.PING:
        case COMMAND.INIT_DB:
          this.#send(encodeOk({}), 1);
          break;
        case COMMAND.QUERY:
          await this.#answer(payload.subarray(1).toString());
          break;
        case COMMAND.REGISTER_REPLICA:
          parseRegisterReplica(payload);
          this.#send(encodeOk({}), 1);
          break;
        case COMMAND.BINLOG_DUMP: {
          const { file, position, ...asked } = parseBinlogDump(payload);
          return this.#dump({ kind: 'file', name: file, position }, asked);
        }
        case COMMAND.BINLOG_DUMP_GTID: {
          const { gtidSet, ...asked } = parseBinlogDumpGtid(payload);
          return this.#dump({ kind: 'gtid', has: GtidSet.decode(gtidSet) }, asked);
        }
        default:
          this.#send(encodeErr({ errno: 1047, sqlState: '08S01', message: 'Unknown command' }), 1);
      }
    }
  }

  async #answer(sql: string): Promise<void> {
    const answer = answerQuery(sql, this.#variables, await this.#facts());
    if (answer.kind === 'ok') this.#send(encodeOk({}), 1);
    else if (answer.kind === 'error') this.#send(encodeErr(answer), 1);
    else {
      this.#socket.write(
        encodeResultSet(
          [...answer.columns],
          answer.rows.map((row) => [...row]),
          1,
          { deprecateEof: false },
        ),
      );
    }
  }

  async #facts(): Promise<DumpFacts> {
    const { source } = this.#options;
    const { state } = source;
    return {
      serverId: this.#options.serverId,
      serverUuid: this.#options.serverUuid,
      serverVersion: this.#options.serverVersion,
      file: state.file === null ? '' : dumpFileName(state.file.epoch, state.file.name),
      position: await endPosition(source, state),
      gtidSet: state.gtidSet,
      purged: purgedOf(source, (await source.sampleFor(null)).state),
      settings: this.#options.settings ?? {},
      nowWallMs: this.#options.clock.wall(),
    };
  }

  async #dump(start: DumpStart, { serverId, flags }: Pick<BinlogDump, 'serverId' | 'flags'>): Promise<void> {
    const own = serverId === this.#options.ownServerId;
    // A replica made from a copy of this node's files has the same UUID as its mysqld, so the prefix separates them.
    if (!this.#slots.dump(this, own, `${own ? 'own ' : ''}${this.#clientName(serverId)}`)) {
      this.#send(encodeErr({ errno: 1040, sqlState: '08004', message: 'Too many connections' }), 1);
      return;
    }
    this.#ignoreInput();
    const checksum = this.#variables.get('source_binlog_checksum') ?? this.#variables.get('master_binlog_checksum');
    if (checksum === undefined) {
      this.#fatal(
        'the log holds CRC32 checksums: SET @source_binlog_checksum = @@global.binlog_checksum before the dump',
      );
      return;
    }
    const { serverId: ownId } = this.#options;
    const socket = this.#socket;
    const writer = new EventWriter(
      {
        write: (piece) => socket.write(piece),
        cork: () => socket.cork(),
        uncork: () => socket.uncork(),
        drained: () => once(socket, 'drain', { signal: this.#gone.signal }),
      },
      1,
    );
    let sentAt = this.#options.clock.now();
    const flush = async (): Promise<void> => {
      if (!writer.holds) return;
      await writer.flush();
      sentAt = this.#options.clock.now();
    };
    const periodMs = this.#heartbeatMs();
    const version = (flags & BINLOG_DUMP_HEARTBEAT_V2) === 0 ? 1 : 2;
    // Heartbeats are also due while the log grows with nothing to send, as when a large transaction is incomplete.
    const beat = async (stream: DumpFeed): Promise<void> => {
      await flush();
      if (this.#options.clock.now() - sentAt < periodMs) return;
      sentAt = this.#options.clock.now();
      const { at } = stream;
      if (at === null) return;
      await writer.push([encodeHeartbeat({ file: at.file, logPos: at.position, serverId: ownId, version })]);
      await flush();
    };
    try {
      const { source, totals, repaired, waiting, clock, log } = this.#options;
      const stream = await DumpFeed.open(source, start, {
        serverId: ownId,
        // mysqlbinlog asks for NONE.
        crc: checksum.toUpperCase() === 'CRC32',
        ...(totals === undefined ? {} : { totals }),
        ...(own && this.#user === BATCH_USER && waiting !== undefined ? { batches: { waiting } } : {}),
        ...(own && repaired !== undefined ? { repaired } : {}),
        outsideReplica: !own && this.#replicaUuid !== '',
        clock,
        log,
      });
      this.#options.log.info('dump started', { client: this.name, from: describe(start) });
      for (;;) {
        for await (const events of stream.events()) {
          if (events.length > 0) await writer.push(events);
          else await beat(stream);
        }
        await flush();
        if ((flags & DUMP_NON_BLOCK) !== 0) {
          this.#send(encodeEof(), writer.sequence);
          return;
        }
        await this.#waitForLog(stream, sentAt + periodMs - this.#options.clock.now());
        await beat(stream);
      }
    } catch (error) {
      if (this.#gone.signal.aborted) return;
      void writer.flush().catch(() => {}); // The valid events are sent before the error.
      if (!isTemporary(error)) this.#fatal(reasonOf(error), writer.sequence);
      throw error;
    }
  }

  /** A MySQL replica sends its server_uuid before it asks for the dump. */
  get #replicaUuid(): string {
    return this.#variables.get('replica_uuid') ?? this.#variables.get('slave_uuid') ?? '';
  }

  /** Identifies the client by its UUID, or else its server id. mysqlbinlog sends server id 0 and gets no name. */
  #clientName(serverId: number): string {
    const uuid = this.#replicaUuid;
    return uuid !== '' || serverId === 0 ? uuid : `server id ${serverId}`;
  }

  #heartbeatMs(): number {
    const asked = this.#variables.get('source_heartbeat_period') ?? this.#variables.get('master_heartbeat_period');
    return Math.max(HEARTBEAT_MIN_MS, asked === undefined ? HEARTBEAT_DEFAULT_MS : Number(asked) / 1e6);
  }

  /** Waits until something new is applied, for at most `ms`. */
  async #waitForLog(stream: DumpFeed, ms: number): Promise<void> {
    using timeout = new LinkedAbort(this.#gone.signal);
    const cancel = this.#options.clock.after(Math.max(0, ms), () => timeout.abort());
    try {
      await stream.wait(timeout.signal);
    } catch (error) {
      if (this.#gone.signal.aborted || !timeout.signal.aborted) throw error;
    } finally {
      cancel();
    }
  }

  #fatal(message: string, sequence = 1): void {
    this.#send(encodeErr({ errno: 1236, sqlState: 'HY000', message }), sequence);
  }

  #send(payload: Uint8Array, sequence: number): void {
    if (!this.#gone.signal.aborted) this.#socket.write(encodePacket(payload, sequence & 0xff));
  }

  #receive(chunk: Buffer): void {
    this.#reader.push(chunk);
    if (this.#reader.pendingBytes > this.#inputMax) {
      this.#options.log.warn('dump client sent too much data', { client: this.name, bytes: this.#reader.pendingBytes });
      this.close();
    }
    this.#wake?.();
  }

  async #next(): Promise<{ sequence: number; payload: Buffer }> {
    for (;;) {
      const packet = this.#reader.next();
      if (packet !== null) return packet;
      if (this.#gone.signal.aborted) throw new PhxError('CANCELLED', 'client left');
      await new Promise<void>((resolve) => {
        this.#wake = resolve;
      });
      this.#wake = null;
    }
  }
}

/** Returns 20 bytes without NUL or '$', as mysqld does, because some clients treat the nonce as a string. */
function randomNonce(): Buffer {
  return Buffer.from(
    randomBytes(20)
      .map((byte) => 33 + (byte % 90))
      .map((byte) => (byte === 36 ? 37 : byte)),
  );
}

/**
 * Returns true for a temporary error, which is not sent to the client. A replica that receives an error stops until it
 * is started again, whereas one whose connection just ends reconnects by itself.
 */
function isTemporary(error: unknown): boolean {
  // A damaged log entry is fetched again from a peer.
  return error instanceof PhxError && (error.retryable || error.code === 'STORE_CORRUPT');
}

function describe(start: DumpStart): string {
  return start.kind === 'gtid' ? `after ${start.has.toString() || 'nothing'}` : `${start.name}:${start.position}`;
}
