// Reads a node's log through its dump port, from a GTID set to the present end.

import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { connect, isIP, type Socket } from 'node:net';
import { checkServerIdentity, connect as connectTls } from 'node:tls';
import { INTERNAL_ACCOUNTS, internalPassword } from '../../base/accounts.ts';
import { PhxError, reasonOf } from '../../base/errors.ts';
import { addressText } from '../../base/text/wording.ts';
import type { Security, TlsFiles } from '../../base/topology.ts';
import type { GtidSet } from '../../mysql/gtid/gtid-set.ts';
import { CAPABILITY } from '../../mysql/protocol/capabilities.ts';
import { logIn } from '../../mysql/protocol/client-login.ts';
import { BINLOG_DUMP_NON_BLOCK, encodeBinlogDumpGtid, encodeQuery } from '../../mysql/protocol/command.ts';
import { parseHandshake } from '../../mysql/protocol/handshake.ts';
import { encodePacket, PacketReader } from '../../mysql/protocol/packet.ts';
import { isEof, isErr, parseErr } from '../../mysql/protocol/result.ts';
import { namesCount } from '../../proto/tls-files.ts';

export type DumpPort = Readonly<{ host: string; port: number; security: Security }>;

/** The dump port sends heartbeats far more often than this. */
const SILENCE_MS_MAX = 60_000;
const UTF8MB4 = 45;
const CAPABILITIES =
  CAPABILITY.LONG_PASSWORD | CAPABILITY.PROTOCOL_41 | CAPABILITY.SECURE_CONNECTION | CAPABILITY.PLUGIN_AUTH;

/**
 * Yields the events of all transactions that are not in `has`. It returns only when the port has announced the end of
 * its log, and throws if the connection ends in any other way.
 */
export async function* dumpEvents(port: DumpPort, has: GtidSet, signal: AbortSignal): AsyncGenerator<Buffer[]> {
  const connection = new DumpConnection(port);
  const close = (): void => connection.close();
  signal.addEventListener('abort', close);
  try {
    signal.throwIfAborted();
    await connection.logIn();
    connection.send(encodeQuery("SET @source_binlog_checksum = 'CRC32'"), 0);
    await connection.next();
    const request = { flags: BINLOG_DUMP_NON_BLOCK, serverId: 0, file: '', position: 4, gtidSet: has.encode() };
    connection.send(encodeBinlogDumpGtid(request), 0);
    for (;;) {
      const events: Buffer[] = [];
      let payload: Buffer | null = await connection.next();
      for (; payload !== null && !isEof(payload); payload = connection.buffered()) events.push(payload.subarray(1));
      yield events;
      if (payload !== null) return;
    }
  } catch (error) {
    throw new PhxError('UNAVAILABLE', `Cannot read the log from ${addressText(port)}: ${reasonOf(error)}`);
  } finally {
    signal.removeEventListener('abort', close);
    close();
  }
}

class DumpConnection {
  readonly #port: DumpPort;
  readonly #reader = new PacketReader();
  #socket: Socket;

  constructor(port: DumpPort) {
    this.#port = port;
    // An error is reported by the next read.
    this.#socket = connect(port.port, port.host).on('error', () => {});
  }

  async logIn(): Promise<void> {
    const { security } = this.#port;
    const greeting = parseHandshake(await this.next());
    // The dump port offers TLS only with [tls] mysql. A connection within one machine needs none.
    const isLocal = this.#socket.localAddress === this.#socket.remoteAddress;
    const tls = isLocal || security.tls?.mysql == null ? null : security.tls;
    const password = Buffer.from(internalPassword(security.clusterSecret, 'replica'));
    const result = await logIn(
      {
        send: (payload, sequence) => this.send(payload, sequence),
        next: () => this.next(),
        startTls: tls === null ? undefined : () => this.#startTls(tls),
      },
      {
        greeting,
        credentials: { user: INTERNAL_ACCOUNTS.replica, password },
        capabilities: CAPABILITIES,
        charset: UTF8MB4,
        secure: tls !== null,
      },
    );
    // `next` has thrown if the port refused the login.
    if (result.kind === 'unable') throw new Error(result.why);
  }

  /** As between nodes, any certificate from the cluster's own authority is accepted, whatever host it names. */
  #startTls(tls: TlsFiles): void {
    const { host } = this.#port;
    this.#socket = connectTls({
      socket: this.#socket,
      ca: readFileSync(tls.mysqlCa),
      ...(isIP(host) === 0 ? { servername: host } : {}),
      checkServerIdentity: (_, certificate) => (namesCount(tls) ? checkServerIdentity(host, certificate) : undefined),
    }).on('error', () => {});
  }

  send(payload: Uint8Array, sequence: number): void {
    this.#socket.write(encodePacket(payload, sequence));
  }

  /** Returns the next packet if it has already arrived. */
  buffered(): Buffer | null {
    const payload = this.#reader.next()?.payload ?? null;
    if (payload !== null && isErr(payload)) throw new Error(parseErr(payload).message);
    return payload;
  }

  async next(): Promise<Buffer> {
    for (;;) {
      const payload = this.buffered();
      if (payload !== null) return payload;
      const chunk: Buffer | null = this.#socket.read();
      if (chunk === null) await this.#readable();
      else this.#reader.push(chunk);
    }
  }

  async #readable(): Promise<void> {
    const socket = this.#socket;
    if (socket.destroyed) throw socket.errored ?? new Error('the connection was closed');
    const done = new AbortController();
    const silence = setTimeout(() => socket.destroy(new Error('it does not answer')), SILENCE_MS_MAX);
    try {
      await Promise.race(['readable', 'close'].map((event) => once(socket, event, { signal: done.signal })));
    } finally {
      clearTimeout(silence);
      done.abort();
    }
  }

  close(): void {
    this.#socket.destroy();
  }
}
