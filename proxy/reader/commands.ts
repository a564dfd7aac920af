// Serves the commands of a reader that has logged in.

import { PhxError } from '../../base/errors.ts';
import { CAPABILITY, hasCapability, SERVER_STATUS } from '../../mysql/protocol/capabilities.ts';
import { COMMAND } from '../../mysql/protocol/command.ts';
import { firstParameter, parseExecute, queryTextAt, statementIdOf } from '../../mysql/protocol/statement.ts';
import { LOGIN_ERROR, portError } from '../split/accounts/login-errors.ts';
import { UNKNOWN_COMMAND } from '../split/commands.ts';
import type { ClientChannel, Command } from '../split/connections/client-channel.ts';
import type { ReplyShape } from '../split/connections/reply.ts';
import { ServerRefused } from '../split/connections/server-connection.ts';
import type { Greeted } from '../split/login/greet.ts';
import { STATEMENT_COMMAND_BYTES } from '../split/prepared-commands.ts';
import { namesProcessList } from '../split/process-list/statements.ts';
import { SessionOver } from '../split/servers/session-opener.ts';
import { connectionIdOf, type KillRequest } from '../split/sql/kill-statement.ts';
import { Exchange } from './exchange.ts';
import type { ReaderHost } from './host.ts';
import { Judge, refused, type Verdict } from './judge.ts';
import { ReaderKills } from './kill.ts';
import type { Placed } from './login.ts';
import { mayBeSeveral, trimmed } from './statement-text.ts';

/** The commands without SQL text that a server gets as they are, and the form of their answers. */
const SHAPES: ReadonlyMap<number, ReplyShape> = new Map([
  [COMMAND.PING, 'ok'],
  [COMMAND.INIT_DB, 'ok'],
  [COMMAND.DEBUG, 'ok'],
  [COMMAND.RESET_CONNECTION, 'ok'],
  [COMMAND.STMT_RESET, 'ok'],
  [COMMAND.STATISTICS, 'text'],
  [COMMAND.PROCESS_INFO, 'results'],
  [COMMAND.FIELD_LIST, 'rows'],
  [COMMAND.STMT_FETCH, 'rows'],
]);
const REFUSED: ReadonlyMap<number, string> = new Map([
  [COMMAND.REFRESH, 'COM_REFRESH'],
  [COMMAND.SHUTDOWN, 'COM_SHUTDOWN'],
]);
/** mysqldump sends this before its lock and stops at an error. Only the LOCAL form stays out of the binlog. */
const FLUSH_OF_DUMPS = Buffer.from('FLUSH TABLES');
const MALFORMED = portError(LOGIN_ERROR.MALFORMED_PACKET, 'HY000', 'the command is malformed');

/** A prepared statement that needs a step of the port at each execution. A KILL keeps the types of its parameter. */
type Noted = { verdict: Verdict; parameters: number; types: Buffer | null };

export class ReaderCommands {
  readonly exchange: Exchange;
  readonly #channel: ClientChannel;
  readonly #host: ReaderHost;
  readonly #placed: Placed;
  readonly #judge: Judge;
  readonly #kills: ReaderKills;
  readonly #hasAttributes: boolean;
  readonly #noted = new Map<number, Noted>();
  /** The client may send several statements in one query. */
  several: boolean;
  #lastType = 0;

  constructor(channel: ClientChannel, host: ReaderHost, placed: Placed, { identity, capabilities }: Greeted) {
    this.exchange = new Exchange(channel, placed.server, hasCapability(capabilities, CAPABILITY.SESSION_TRACK));
    this.#channel = channel;
    this.#host = host;
    this.#placed = placed;
    this.#judge = new Judge(placed, host);
    this.#kills = new ReaderKills(host.shared, identity, placed.server, this.exchange);
    this.#hasAttributes = hasCapability(capabilities, CAPABILITY.QUERY_ATTRIBUTES);
    this.several = hasCapability(capabilities, CAPABILITY.MULTI_STATEMENTS);
  }

  /** Whether the packets show a transaction, a cursor or long data. Only mysqld can say that there is no open work. */
  get showsOpenWork(): boolean {
    const { status, failed } = this.exchange;
    const hasCursor =
      (status & (SERVER_STATUS.CURSOR_EXISTS | SERVER_STATUS.LAST_ROW_SENT)) === SERVER_STATUS.CURSOR_EXISTS;
    const isOpen = hasCursor || (status & SERVER_STATUS.IN_TRANS) !== 0;
    return this.#lastType === COMMAND.STMT_SEND_LONG_DATA || (isOpen && !failed);
  }

  /** Rejects with SessionOver, with MYSQL_DOWN if the server is lost, or if the client breaks the protocol. */
  async serve(command: Command): Promise<void> {
    this.#lastType = command.payload[0]!;
    try {
      await this.#serve(command);
    } catch (error) {
      // A question of the port has failed before the statement was sent.
      const isAnswerable = error instanceof ServerRefused || (error instanceof PhxError && error.code === 'MYSQL_DOWN');
      if (!isAnswerable || this.#placed.server.lost !== null) throw error;
      const err = error instanceof ServerRefused ? error.err : portError(1105, 'HY000', error.message);
      await this.exchange.refuse(command, err);
    }
  }

  #serve(command: Command): Promise<unknown> {
    const { payload } = command;
    const type = payload[0]!;
    const { exchange } = this;
    if (payload.length < (STATEMENT_COMMAND_BYTES.get(type) ?? 0)) return exchange.refuse(command, MALFORMED);
    switch (type) {
      case COMMAND.QUERY:
        return this.#query(command);
      case COMMAND.STMT_PREPARE:
        return this.#prepare(command);
      case COMMAND.STMT_EXECUTE:
        return this.#run(command, this.#verdictOfExecute(command), 'results');
      case COMMAND.STMT_CLOSE:
        this.#noted.delete(statementIdOf(payload));
        return exchange.send(command);
      case COMMAND.STMT_SEND_LONG_DATA:
        return exchange.send(command);
      case COMMAND.SET_OPTION:
        return this.#setOption(command);
      case COMMAND.PROCESS_KILL:
        if (payload.length !== 5) return exchange.refuse(command, MALFORMED);
        return this.#run(command, { kind: 'kill', what: 'CONNECTION', id: payload.readUInt32LE(1) }, 'ok');
    }
    if (type === COMMAND.RESET_CONNECTION) this.#noted.clear();
    if (type === COMMAND.PROCESS_INFO) this.#kills.hasListed = true;
    const shape = SHAPES.get(type);
    if (shape !== undefined) return this.#run(command, this.#judge.ofCommand(type), shape);
    const name = REFUSED.get(type);
    return exchange.refuse(command, name === undefined ? UNKNOWN_COMMAND : refused(name).err);
  }

  #query(command: Command): Promise<unknown> {
    const { payload, long } = command;
    let textAt: number;
    try {
      textAt = queryTextAt(payload, this.#hasAttributes);
    } catch {
      return this.exchange.refuse(command, refused('a query with attributes that it cannot read').err);
    }
    const sql = trimmed(payload, textAt);
    if (sql.length === FLUSH_OF_DUMPS.length && this.#placed.role === 'replica' && sql.equals(FLUSH_OF_DUMPS)) {
      return this.exchange.pass(
        { ...command, payload: this.#placed.server.connection.encodeQuery('FLUSH LOCAL TABLES') },
        'results',
      );
    }
    if (this.several && long === null && this.#placed.role !== 'master as itself' && mayBeSeveral(sql))
      return this.#runEach(command, textAt, sql);
    const verdict = this.#verdictOfText(sql, long === null);
    return verdict instanceof Promise
      ? verdict.then((known) => this.#run(command, known, 'results'))
      : this.#run(command, verdict, 'results');
  }

  /** Runs the statements of `text` one by one. It begins at `textAt` in the command. */
  async #runEach(command: Command, textAt: number, text: Buffer): Promise<void> {
    const { payload } = command;
    for (let rest = text, goesOn = true; goesOn && rest.length > 0;) {
      const tooOld = this.#host.whyTooOld(this.#placed);
      if (tooOld !== null) throw new SessionOver(tooOld);
      const sql = rest.subarray(0, await this.#judge.endOfFirst(rest));
      rest = rest.subarray(sql.length + 1);
      const one = { ...command, payload: Buffer.concat([payload.subarray(0, textAt), sql]) };
      goesOn = await this.#run(one, await this.#verdictOfText(sql, true), 'results', rest.length > 0);
      await this.#channel.drained();
    }
  }

  #verdictOfText(sql: Buffer, whole: boolean): Verdict | Promise<Verdict> {
    this.#kills.hasListed ||= namesProcessList(sql);
    return this.#judge.ofText(sql, whole);
  }

  async #prepare(command: Command): Promise<unknown> {
    const verdict = await this.#verdictOfText(trimmed(command.payload, 1), command.long === null);
    const err = await this.#judge.clear(verdict);
    if (err !== null) return this.exchange.refuse(command, err);
    return this.exchange.pass(command, 'prepared', false, ({ statementId, parameters }) => {
      if (verdict.kind === 'kill' || verdict.kind === 'call')
        this.#noted.set(statementId, { verdict, parameters, types: null });
      return statementId;
    });
  }

  #verdictOfExecute({ payload }: Command): Verdict {
    const noted = this.#noted.get(statementIdOf(payload));
    if (noted === undefined) return this.#judge.ofCommand(COMMAND.STMT_EXECUTE);
    const { verdict } = noted;
    if (verdict.kind !== 'kill' || verdict.id !== null) return verdict;
    const layout = parseExecute(payload, noted.parameters, this.#hasAttributes);
    noted.types = layout.types ?? noted.types;
    return { ...verdict, id: connectionIdOf((noted.types && firstParameter(payload, layout, noted.types)) ?? '') };
  }

  /** The server keeps taking one statement at a time, and still judges the command. */
  #setOption(command: Command): Promise<unknown> {
    const { payload } = command;
    const option = payload.length < 3 ? -1 : payload.readUInt16LE(1);
    if (option === 0 || option === 1) this.several = option === 0;
    if (option === 0 && this.#placed.role !== 'master as itself') payload[1] = 1;
    return this.exchange.pass(command, 'ok');
  }

  /** Returns false if the client has got an error. */
  #run(command: Command, verdict: Verdict, shape: ReplyShape, more = false): Promise<boolean> {
    const { exchange } = this;
    if (verdict.kind === 'inert') return exchange.pass(command, shape, more);
    if (verdict.kind === 'kill') return this.#kill(command, verdict, more);
    return this.#judge
      .clear(verdict)
      .then((err) => (err === null ? exchange.pass(command, shape, more) : exchange.refuse(command, err)));
  }

  async #kill(command: Command, { what, id }: KillRequest, more: boolean): Promise<boolean> {
    const { exchange } = this;
    if (id === null) return exchange.refuse(command, refused('KILL with an id that is not a plain number').err);
    const err = await this.#kills.kill(what, id);
    if (err === null) {
      await this.#channel.discard(command);
      return exchange.done(more);
    }
    await exchange.refuse(command, err);
    if (what === 'CONNECTION' && this.#kills.isSelf(id)) this.#channel.end(null);
    return false;
  }
}
