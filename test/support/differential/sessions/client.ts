// Runs commands over a raw session, and describes each answer as a text that two servers can agree on.

import { u32le } from '../../../../mysql/lenenc.ts';
import { CAPABILITY, SERVER_STATUS } from '../../../../mysql/protocol/capabilities.ts';
import { COMMAND } from '../../../../mysql/protocol/command.ts';
import { isErr, parseColumnName, parseErr, parseTextRow } from '../../../../mysql/protocol/result.ts';
import { parseEofAsOk, parseTrackedOk } from '../../../../mysql/protocol/session-track.ts';
import { encodeStatementCommand, parsePrepared } from '../../../../mysql/protocol/statement.ts';
import { REMEDY_MARK } from '../../../../mysql/restrictions/privileges.ts';
import { RawSession } from '../../../e2e/proxy/raw-session.ts';
import type { Seat } from './seat.ts';

export const CLOSED = 'the connection is closed';
const SHUTDOWN = 1053;
/** These flags are about the plan and the duration of a query. */
const NOT_COMPARED = 0x0010 | 0x0020 | 0x0800;
/** SHOW WARNINGS shows no more of an error that the port has raised again. */
const MESSAGE_LENGTH = 120;

/** Leaves out the remedy that the cluster adds, connection ids, and the client's address, for which mysqld has the proxy's. */
const wordsOf = (message: string): string =>
  message
    .split(REMEDY_MARK)[0]!
    .replace(/(thread|thread id:) \d+/, '$1 N')
    .replace(/'@'127[\d.]+'/, "'@'ADDRESS'")
    .slice(0, MESSAGE_LENGTH);

export class Client implements Disposable {
  readonly #session: RawSession;
  readonly #eofPackets: boolean;
  #statement: number | null = null;

  private constructor(session: RawSession, eofPackets: boolean) {
    this.#session = session;
    this.#eofPackets = eofPackets;
  }

  static async open(
    port: number,
    { from, tls }: Seat,
    user: string,
    database: string,
    eofPackets = false,
  ): Promise<Client> {
    const flags = CAPABILITY.MULTI_STATEMENTS | (eofPackets ? 0 : CAPABILITY.DEPRECATE_EOF);
    return new Client(await RawSession.open(port, { user, password: '', database, from, tls }, flags), eofPackets);
  }

  get id(): number {
    return this.#session.greeting.connectionId;
  }

  /** Runs SQL, or one of the commands of a step. */
  async run(text: string): Promise<string> {
    const [, command, rest = ''] = /^\\(\w+) ?(.*)$/s.exec(text) ?? [];
    const send = (type: number, body = ''): void => this.#session.send(Buffer.from([type, ...Buffer.from(body)]));
    try {
      if (command === 'prepare') {
        send(COMMAND.STMT_PREPARE, rest);
        return await this.#prepared();
      }
      if (command === 'execute') {
        if (this.#statement === null) return 'nothing is prepared';
        const head = encodeStatementCommand(COMMAND.STMT_EXECUTE, this.#statement);
        this.#session.send(Buffer.concat([head, Buffer.from([0]), u32le(1)]));
      } else if (command === 'reset') {
        this.#statement = null;
        send(COMMAND.RESET_CONNECTION);
      } else if (command === 'ping') send(COMMAND.PING);
      else if (command === 'use') send(COMMAND.INIT_DB, rest);
      else send(COMMAND.QUERY, text);
      return await this.#results(command === 'execute');
    } catch (error) {
      if (error instanceof Error && error.message === CLOSED) return CLOSED;
      throw error;
    }
  }

  async #prepared(): Promise<string> {
    const first = await this.#next();
    if (isErr(first)) return this.#error(first);
    const { statementId, columns } = parsePrepared(first);
    this.#statement = statementId;
    return `prepared (${await this.#columns(columns)})`;
  }

  async #results(binary: boolean): Promise<string> {
    const parts: string[] = [];
    for (;;) {
      let packet = await this.#next();
      if (packet[0] !== 0 && !isErr(packet)) {
        const count = packet[0]!;
        parts.push(`rows (${await this.#columns(count)})`);
        for (packet = await this.#next(); packet[0]! < 0xfe; packet = await this.#next()) {
          const values = binary ? [packet.toString('hex')] : parseTextRow(packet, count);
          parts.push(`[${values.map((value) => wordsOf(value ?? 'NULL')).join(', ')}]`);
        }
      }
      if (isErr(packet)) return [...parts, this.#error(packet)].join(' ');
      const ok = packet[0] === 0xfe && this.#eofPackets ? parseEofAsOk(packet) : parseTrackedOk(packet);
      const status = (ok.status & ~NOT_COMPARED).toString(16);
      parts.push(`ok counts=${ok.counts.toString('hex')} status=${status} warnings=${ok.warnings} ${ok.info}`.trim());
      if ((ok.status & SERVER_STATUS.MORE_RESULTS) === 0) return parts.join(' ');
    }
  }

  async #columns(count: number): Promise<string> {
    const names: string[] = [];
    while (names.length < count) names.push(parseColumnName(await this.#next()));
    if (count > 0 && this.#eofPackets) await this.#next();
    return names.join(', ');
  }

  #error(packet: Buffer): string {
    const { errno, sqlState, message } = parseErr(packet);
    return `${errno === SHUTDOWN ? `${CLOSED} with ` : ''}error ${errno} ${sqlState} ${wordsOf(message)}`;
  }

  async #next(): Promise<Buffer> {
    return Buffer.from((await this.#session.next()).payload);
  }

  [Symbol.dispose](): void {
    this.#session[Symbol.dispose]();
  }
}
