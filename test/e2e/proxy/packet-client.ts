/** Sends commands over a raw session and records each packet of the answers, so that two servers can be compared. */

import { ByteReader } from '../../../mysql/byte-reader.ts';
import { encodeLenencBytes, u32le } from '../../../mysql/lenenc.ts';
import { CAPABILITY, SERVER_STATUS } from '../../../mysql/protocol/capabilities.ts';
import { COMMAND } from '../../../mysql/protocol/command.ts';
import {
  encodeQueryFor,
  encodeStatementCommand,
  parsePrepared,
  showsCursor,
} from '../../../mysql/protocol/statement.ts';
import type { RawSession } from './raw-session.ts';

export class PacketClient {
  readonly #session: RawSession;
  readonly #eofPackets: boolean;
  readonly #attributes: boolean;
  readonly #optionalMetadata: boolean;
  readonly #compressed: boolean;
  #packets: { sequence: number; payload: Buffer }[] = [];

  constructor(session: RawSession, flags: number) {
    this.#session = session;
    this.#eofPackets = (flags & CAPABILITY.DEPRECATE_EOF) === 0;
    this.#optionalMetadata = (flags & CAPABILITY.OPTIONAL_RESULTSET_METADATA) !== 0;
    this.#attributes = (flags & CAPABILITY.QUERY_ATTRIBUTES) !== 0;
    this.#compressed = (flags & (CAPABILITY.COMPRESS | CAPABILITY.ZSTD_COMPRESSION_ALGORITHM)) !== 0;
  }

  /** The packets since the last call. With compression, clients ignore the packets' own sequence numbers. */
  take(): string[] {
    return this.#packets
      .splice(0)
      .map(({ sequence, payload }) => `${this.#compressed ? '' : sequence} ${payload.toString('hex')}`);
  }

  query(sql: string): Promise<void> {
    return this.command(encodeQueryFor(sql, this.#attributes));
  }

  /** Any command that is answered like a query. */
  async command(payload: Buffer): Promise<void> {
    this.#session.send(payload);
    while (((await this.#result()) & SERVER_STATUS.MORE_RESULTS) !== 0);
  }

  /** A command that is answered with a list of packets and an end, such as COM_STMT_FETCH. */
  async rows(payload: Buffer): Promise<void> {
    this.#session.send(payload);
    await this.#untilEnd();
  }

  /** Returns the statement's id, or null if it was refused. */
  async prepare(sql: string): Promise<number | null> {
    this.#session.send(Buffer.concat([Buffer.from([COMMAND.STMT_PREPARE]), Buffer.from(sql)]));
    const first = await this.#next();
    if (first[0] === 0xff) return null;
    const { statementId, parameters, columns } = parsePrepared(first);
    for (const count of [parameters, columns]) {
      const definitions = this.#optionalMetadata && first[12] === 0 ? 0 : count;
      for (let left = definitions + Number(count > 0 && this.#eofPackets); left > 0; left -= 1) await this.#next();
    }
    return statementId;
  }

  /** Executes a statement with string parameters. */
  execute(id: number, values: readonly string[], cursor = false): Promise<void> {
    const head = [encodeStatementCommand(COMMAND.STMT_EXECUTE, id), Buffer.from([Number(cursor)]), u32le(1)];
    if (values.length === 0) return this.command(Buffer.concat(head));
    const type = this.#attributes ? [0xfd, 0, 0] : [0xfd, 0];
    const types = Buffer.from([...(this.#attributes ? [values.length] : []), 0, 1, ...values.flatMap(() => type)]);
    return this.command(Buffer.concat([...head, types, ...values.map((value) => encodeLenencBytes(value))]));
  }

  /** Reads one result and returns its status flags. */
  async #result(): Promise<number> {
    const first = await this.#next();
    if (first[0] === 0xfb) {
      const { sequence } = this.#packets.at(-1)!;
      this.#session.send(Buffer.from('7\tseven\n8\teight\n'), sequence + 1);
      this.#session.send(Buffer.alloc(0), sequence + 2);
      return this.#result();
    }
    if (first[0] === 0 || first[0]! >= 0xfe) return this.#statusOf(first);
    for (let left = this.#optionalMetadata && first[1] === 0 ? 0 : first[0]!; left > 0; left -= 1) await this.#next();
    if (!this.#eofPackets) return this.#statusOf(await this.#untilEnd());
    const eof = await this.#next();
    if (eof[0] === 0xff || showsCursor(this.#statusOf(eof))) return 0;
    const end = await this.#untilEnd();
    const outParameters = (this.#statusOf(eof) & SERVER_STATUS.PS_OUT_PARAMS) !== 0;
    return this.#statusOf(end) | (outParameters ? SERVER_STATUS.MORE_RESULTS : 0);
  }

  async #untilEnd(): Promise<Buffer> {
    for (;;) {
      const payload = await this.#next();
      if (payload[0]! >= 0xfe) return payload;
    }
  }

  #statusOf(payload: Buffer): number {
    if (payload[0] === 0xff) return 0;
    if (payload[0] === 0xfe && this.#eofPackets) return payload.readUInt16LE(3);
    const reader = new ByteReader(payload, 'OK packet');
    reader.skip(1);
    reader.lenenc();
    reader.lenenc();
    return reader.u16();
  }

  async #next(): Promise<Buffer> {
    const { sequence, payload } = await this.#session.next();
    this.#packets.push({ sequence, payload: Buffer.from(payload) });
    return this.#packets.at(-1)!.payload;
  }
}
