// Provides a fake mysqld for the tests of the statement-aware port.

import type { Socket } from 'node:net';
import { type SecureContext, TLSSocket } from 'node:tls';
import { encodeLenencBytes } from '../../../../mysql/lenenc.ts';
import { CAPABILITY } from '../../../../mysql/protocol/capabilities.ts';
import { COMMAND } from '../../../../mysql/protocol/command.ts';
import {
  encodeHandshake,
  type HandshakeResponse,
  isSslRequest,
  parseHandshakeResponse,
} from '../../../../mysql/protocol/handshake.ts';
import { encodePacket, PacketReader } from '../../../../mysql/protocol/packet.ts';
import { encodeErr, encodeOk, encodeResultSet } from '../../../../mysql/protocol/result.ts';
import { queryTextAt } from '../../../../mysql/protocol/statement.ts';
import { FakeBackend } from '../fakes.ts';

/** It offers every capability, including compression, which the port never asks for. */
const CAPABILITIES = 0xffff_ffff;
/** Statement 1, of no parameters and no columns. */
const PREPARED = Buffer.from([0, 1, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0]);
const DENIED = encodeErr({ errno: 1045, sqlState: '28000', message: 'Access denied' });
const READ_ONLY = encodeErr({ errno: 1290, sqlState: 'HY000', message: 'read only' });

/** The connection id of the first login. Later logins count up from it. */
export const FIRST_ID = 100;

/** Returns the answer to a statement: null for none at all, or undefined for the default. */
export type Script = (sql: string, socket: Socket) => Buffer | null | undefined;

export const ok = (changes: readonly (readonly [string, string])[] = [], status = 2): Buffer => {
  if (changes.length === 0) return Buffer.from([0, 0, 0, status, 0, 0, 0]);
  const entries = Buffer.concat(
    changes.map(([name, value]) => {
      const data = Buffer.concat([encodeLenencBytes(name), encodeLenencBytes(value)]);
      return Buffer.concat([Buffer.from([0]), encodeLenencBytes(data)]);
    }),
  );
  return Buffer.concat([Buffer.from([0, 0, 0, status, 0x40, 0, 0]), encodeLenencBytes(''), encodeLenencBytes(entries)]);
};

/** 'silent': it greets, hears a login, and says nothing more. */
type Welcome = 'answered' | 'silent' | 'refused';

/** The UUID of the one log that all servers execute. */
export const LOG = '00000000-0000-0000-0000-000000000001';

/** An OK packet, or the end of a result, from a server that has executed the log up to `gno`. */
function okTelling(marker: 0x00 | 0xfe, gno: number): Buffer {
  const gtids = Buffer.concat([Buffer.from([0]), encodeLenencBytes(`${LOG}:1-${gno}`)]);
  const entry = Buffer.concat([Buffer.from([3]), encodeLenencBytes(gtids)]);
  return Buffer.concat([Buffer.from([marker, 0, 0, 2, 0x40, 0, 0]), encodeLenencBytes(''), encodeLenencBytes(entry)]);
}

/** A fake server that lets everybody in and answers each SELECT with its own name. */
export class FakeMysqld implements AsyncDisposable {
  readonly statements: string[] = [];
  /** How many statements were prepared, and how often any of them was executed. */
  prepared = 0;
  executions = 0;
  readonly logins: HandshakeResponse[] = [];
  readonly name: string;
  #executed: number | null = null;
  readonly #waiting = new Set<() => void>();
  readonly #tls: (() => SecureContext) | null;
  readonly #welcome: Welcome;
  #backend!: FakeBackend;

  private constructor(name: string, tls: (() => SecureContext) | null, welcome: Welcome) {
    this.name = name;
    this.#tls = tls;
    this.#welcome = welcome;
  }

  static async start(
    name: string,
    script: Script = () => undefined,
    tls: (() => SecureContext) | null = null,
    logins: Welcome = 'answered',
  ): Promise<FakeMysqld> {
    const server = new FakeMysqld(name, tls, logins);
    const capabilities = (tls === null ? CAPABILITIES & ~CAPABILITY.SSL : CAPABILITIES) >>> 0;
    const scramble = Buffer.alloc(20, 65);
    const greeting = { serverVersion: '9.7.4', connectionId: 7, scramble, authPlugin: 'caching_sha2_password' };
    const hello = encodeHandshake({ ...greeting, capabilities, charset: 255, status: 2 });
    server.#backend = await FakeBackend.start((socket) => server.#serve(socket, script), encodePacket(hello, 0));
    return server;
  }

  /** Sets how far it has executed the log. It reports that from now on, and wakes whoever waits for it. */
  set executed(gno: number) {
    this.#executed = gno;
    for (const look of [...this.#waiting]) look();
  }

  get port(): number {
    return this.#backend.port;
  }

  get sessions(): number {
    return this.#backend.sockets.size;
  }

  /** All its connections end, as when it dies. */
  crash(): void {
    for (const socket of this.#backend.sockets) socket.resetAndDestroy();
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.#backend[Symbol.asyncDispose]();
  }

  #serve(socket: Socket, script: Script): void {
    const reader = new PacketReader();
    let attributes: boolean | null = null;
    let deprecateEof = true;
    /** A command that was sent behind a read waits for that read's answer. */
    let answered: Promise<void> | null = null;
    const report = (bytes: Buffer): void => {
      if (answered === null) socket.write(encodePacket(bytes, 1));
      else void answered.then(() => socket.write(encodePacket(bytes, 1)));
    };
    socket.on('data', (chunk: Buffer) => {
      reader.push(chunk);
      for (let packet = reader.next(); packet !== null; packet = reader.next()) {
        const { payload, sequence } = packet;
        if (this.#tls !== null && isSslRequest(payload)) {
          socket.pause();
          socket.removeAllListeners('data');
          const behind = chunk.subarray(4 + payload.length);
          if (behind.length > 0) socket.unshift(behind);
          const secure = new TLSSocket(socket, { isServer: true, secureContext: this.#tls() });
          secure.on('error', () => {}); // the client does not trust us
          this.#serve(secure, script);
          return;
        }
        if (attributes === null) {
          const login = parseHandshakeResponse(payload);
          this.logins.push(login);
          attributes = (login.capabilities & CAPABILITY.QUERY_ATTRIBUTES) !== 0;
          deprecateEof = (login.capabilities & CAPABILITY.DEPRECATE_EOF) !== 0;
          if (this.#welcome === 'answered') socket.write(encodePacket(ok(), sequence + 1));
          if (this.#welcome === 'refused') socket.end(encodePacket(DENIED, sequence + 1));
        } else if (payload[0] === COMMAND.QUERY) {
          const sql = payload.toString('utf8', queryTextAt(payload, attributes));
          if (sql.startsWith('GET DIAGNOSTICS @phxsql_')) {
            report(this.#telling);
            continue;
          }
          this.statements.push(sql);
          const answer = script(sql, socket);
          answered = answer === null && sql.includes('SELECT') ? Promise.withResolvers<void>().promise : null;
          if (answer === null) continue;
          if (answer !== undefined) socket.write(encodePacket(answer, 1));
          else if (sql.includes('WAIT_FOR_EXECUTED')) answered = this.#wait(sql, socket, deprecateEof);
          else socket.write(this.#answer(sql, deprecateEof));
        } else if (payload[0] === COMMAND.PING) {
          report(ok());
        } else if (payload[0] === COMMAND.QUIT) socket.end();
        else if (payload[0] === COMMAND.STMT_PREPARE) {
          this.prepared += 1;
          socket.write(encodePacket(PREPARED, 1));
        } else if (payload[0] === COMMAND.STMT_EXECUTE) {
          this.executions += 1;
          socket.write(encodePacket(encodeOk({ affectedRows: this.executions }), 1));
        } else socket.write(encodePacket(ok(), 1));
      }
    });
  }

  #wait(sql: string, socket: Socket, deprecateEof: boolean): Promise<void> {
    const answered = Promise.withResolvers<void>();
    const [, gno, seconds] = /:(\d+)', ([\d.]+)\)/.exec(sql) ?? [];
    const answer = (timedOut: string): void => {
      clearTimeout(timer);
      this.#waiting.delete(look);
      socket.write(encodeResultSet(['w'], [[timedOut]], 1, { deprecateEof }));
      answered.resolve();
    };
    const look = (): void => {
      if (this.#executed === null || this.#executed >= Number(gno)) answer('0');
    };
    const timer = setTimeout(() => answer('1'), Number(seconds) * 1000);
    this.#waiting.add(look);
    look();
    return answered.promise;
  }

  get #telling(): Buffer {
    return this.#executed === null ? ok() : okTelling(0x00, this.#executed);
  }

  #answer(sql: string, deprecateEof: boolean): Buffer {
    if (sql === 'DO 0') return encodePacket(this.#telling, 1);
    const session = /ATTR_VALUE = _utf8mb4'(\d+)'/.exec(sql)?.[1];
    if (session !== undefined) {
      const at = this.logins.findIndex(({ attributes }) => attributes?.['phxsql_session'] === session);
      return encodeResultSet(['id'], at < 0 ? [] : [[String(FIRST_ID + at)]], 1, { deprecateEof });
    }
    if (sql.includes('sql_mode=@@SESSION')) {
      return encodePacket(
        ok([
          ['sql_mode', ''],
          ['character_set_client', 'utf8mb4'],
        ]),
        1,
      );
    }
    if (/SELECT/.test(sql)) {
      const rows = encodeResultSet(['name'], [[this.name]], 1, { deprecateEof });
      if (this.#executed === null || !deprecateEof) return rows;
      const end = encodePacket(encodeOk(), 4);
      return Buffer.concat([rows.subarray(0, -end.length), encodePacket(okTelling(0xfe, this.#executed), 4)]);
    }
    if (this.name === 'slave' && /INSERT/.test(sql)) return encodePacket(READ_ONLY, 1);
    return encodePacket(ok(), 1);
  }
}
