import { PhxError, reasonOf } from '../../base/errors.ts';
import { CAPABILITY, hasCapability, SERVER_STATUS } from '../../mysql/protocol/capabilities.ts';
import { parseChangeUser } from '../../mysql/protocol/change-user.ts';
import { COMMAND } from '../../mysql/protocol/command.ts';
import { encodePacket } from '../../mysql/protocol/packet.ts';
import { encodeErr } from '../../mysql/protocol/result.ts';
import {
  type ExecuteLayout,
  firstParameter,
  parseExecute,
  queryTextAt,
  rewriteExecute,
  statementIdOf,
  withStatementId,
} from '../../mysql/protocol/statement.ts';
import { encodeSessionOver } from '../client-error.ts';
import type { HeaderSource } from '../proxy-header.ts';
import type { BackendSession } from './backend.ts';
import type { ClientChannel, Command } from './channel.ts';
import { Exchange, type Outgoing } from './exchange.ts';
import type { SplitHost } from './host.ts';
import { firstServer } from './login/first-server.ts';
import { type Greeted, greet, greetAgain, serverCapabilities } from './login/greet.ts';
import type { Guest } from './login/guest.ts';
import { LoginRefused } from './login/login-errors.ts';
import { inLoginSlot, logInAtServer } from './login/session-login.ts';
import { type Home, PreparedStatements } from './prepared.ts';
import { MALFORMED, noOpenCursor, UNKNOWN_COMMAND, unknownStatement } from './protocol-errors.ts';
import { passesReadOnlyGate } from './read-only/gate.ts';
import { type Job, Runner } from './runner.ts';
import { Servers, SessionOver } from './servers.ts';
import { SessionState } from './session-state.ts';
import {
  classify,
  isOfRows,
  isSystemSchema,
  type Statement,
  UNKNOWN_STATEMENT,
  UNREAD_STATEMENT,
} from './sql/classify.ts';
import { connectionIdOf } from './sql/kill-statement.ts';

/** Runs one client's session on the statement-aware port: the login, and then one command after another. */

/** How a command without SQL text is routed. The server reports what it changes. */
const COMMAND_MEANING: Statement = {
  ...UNKNOWN_STATEMENT,
  cost: 'none',
  pins: '',
  fragile: '',
  locksRows: true,
  selfContained: [true],
};

/** The shortest payload that MySQL accepts for each command of prepared statements. */
const STATEMENT_COMMAND_BYTES: ReadonlyMap<number, number> = new Map([
  [COMMAND.STMT_EXECUTE, 10],
  [COMMAND.STMT_SEND_LONG_DATA, 7],
  [COMMAND.STMT_CLOSE, 5],
  [COMMAND.STMT_RESET, 5],
  [COMMAND.STMT_FETCH, 9],
]);

/** The commands of replication clients, which have to use the dump port (I7). */
const REFUSED_COMMANDS: ReadonlySet<number> = new Set([
  COMMAND.BINLOG_DUMP,
  COMMAND.BINLOG_DUMP_GTID,
  COMMAND.REGISTER_REPLICA,
]);

/**
 * A session dials a server, greets the client, logs in, and serves commands until COM_QUIT, a closed connection or
 * SessionOver. It does one thing at a time. Outside events, such as a new view or a server that closes, reach it
 * through its Servers.
 */
export class SplitSession {
  readonly #channel: ClientChannel;
  readonly #host: SplitHost;
  readonly #client: HeaderSource;
  readonly #guest: Guest | null;
  readonly #prepared = new PreparedStatements();
  /** SQL on the master may have used ids of prepared statements up, which only the next prepare there can show. */
  #masterUsedIds = false;
  #servers: Servers | null = null;
  /** The same servers, but already set while the login at the first one is in progress. */
  #entered: Servers | null = null;
  #runner: Runner | null = null;
  #capabilities = 0;
  #idle = true;
  #closed = false;
  #cutFrom: number | null = null;
  /** The node that the session used at the last view. */
  #lastNode = 0;
  #stopped = false;

  constructor(channel: ClientChannel, host: SplitHost, client: HeaderSource, guest: Guest | null = null) {
    this.#guest = guest;
    this.#channel = channel;
    this.#host = host;
    this.#client = client;
    channel.onClosed = () => (this.#servers ?? this.#entered)?.close();
  }

  /** The nodes of its sessions on the master and on a replica. 0 means none. */
  get nodes(): Readonly<{ master: number; replica: number }> {
    return { master: this.#servers?.master?.target.node ?? 0, replica: this.#servers?.replica?.target.node ?? 0 };
  }

  /** The node whose server caused the session to end, or null. */
  get cutFrom(): number | null {
    return this.#cutFrom;
  }

  get loggedIn(): boolean {
    return this.#servers !== null;
  }

  onView(): void {
    const { master, replica } = this.nodes;
    this.#lastNode = master || replica || this.#lastNode;
    this.#servers?.onView(this.#host.view);
  }

  leaseLost(reason: string): void {
    this.#servers?.leaseLost(reason);
  }

  close(): void {
    this.#stopped = true;
    this.#channel.destroy();
  }

  /** Never rejects. */
  async run(loggedIn: () => void): Promise<void> {
    const cancel = this.#host.clock.after(this.#host.limits.handshakeMs, () => {
      if (this.#servers === null) this.#channel.destroy();
    });
    try {
      if (await inLoginSlot(this.#channel, this.#host, this.#client.address, () => this.#meet())) {
        cancel();
        loggedIn();
        this.#channel.readDirectly(this.#host.backend.readBuffer);
        await this.#serveAll();
      }
      if (!this.#closed) this.#channel.end(null);
    } catch (error) {
      this.#endWith(error);
    } finally {
      cancel();
      this.#entered?.close();
      this.#entered?.identity.credentials.password.fill(0);
    }
  }

  async #serveAll(): Promise<void> {
    while (!this.#closed) {
      // A client that sends commands without reading has only one answer buffered here.
      const drained = this.#channel.drained();
      if (drained !== null) await drained;
      const command = await this.#channel.command();
      if (command === null || command.payload[0] === COMMAND.QUIT) return;
      this.#idle = false;
      const allowed =
        !this.#host.readOnly || (await passesReadOnlyGate(command, this.#attributes, this.#servers!, this.#runner!));
      const passed = this.#guest === null ? command : await this.#guest.filter(command, this.#servers!, this.#prepared);
      if (allowed && passed !== null) await this.#serve(passed);
      this.#servers?.releaseUnlockedTables();
      this.#idle = true;
      this.#runner?.endIfDue();
    }
  }

  #endWith(error: unknown): void {
    if (this.#closed || this.#stopped) return;
    this.#closed = true;
    if (error instanceof LoginRefused) this.#channel.end(error.packet);
    else if (error instanceof SessionOver) {
      this.#cutFrom = this.#lastNode;
      this.#channel.end(this.#farewell(error.message));
    } else if (error instanceof PhxError) {
      const message = `phxsql: ${error.message}`;
      this.#channel.end(encodePacket(encodeErr({ errno: 1835, sqlState: 'HY000', message }), 1));
    } else {
      this.#host.log.error('a session of the statement-aware port failed', {
        reason: reasonOf(error),
        stack: error instanceof Error ? error.stack : undefined,
      });
      this.#channel.destroy();
    }
  }

  /** The error that ends a session. An idle client gets it with sequence 0, like mysqld's idle timeout. */
  #farewell(reason: string): Buffer {
    const packet = encodeSessionOver(reason);
    if (!this.#idle) packet[3] = 1;
    return packet;
  }

  // --- login

  async #meet(): Promise<boolean> {
    const server = await firstServer(this.#channel, this.#host, this.#client, this.#guest?.sequence ?? 0);
    if (server === null) return false;
    let greeted: Greeted | null = null;
    try {
      greeted = await (this.#guest?.greet(server) ?? greet(this.#channel, server, this.#host, this.#client));
    } finally {
      if (greeted === null) server.close();
    }
    return greeted !== null && this.#begin(greeted, server);
  }

  /** The client is known: its session on the first server. */
  async #begin(greeted: Greeted, first: BackendSession): Promise<boolean> {
    const { identity } = greeted;
    const servers = new Servers(this.#host, identity, new SessionState(greeted.database), {
      forget: (backend) => {
        this.#prepared.forget(backend);
        this.#runner?.forget(backend);
      },
      over: (reason, farewell) => this.#over(reason, farewell),
    });
    servers.state.tracking.listens = hasCapability(greeted.capabilities, CAPABILITY.SESSION_TRACK);
    this.#entered = servers;
    const welcome = await logInAtServer(this.#channel, this.#host, servers, greeted, first, this.#guest);
    if (welcome === null) return false;
    this.#servers = servers;
    this.#capabilities = greeted.capabilities;
    const exchange = new Exchange(this.#channel, servers, {
      tracks: hasCapability(greeted.capabilities, CAPABILITY.SESSION_TRACK),
    });
    this.#runner = new Runner(this.#channel, servers, exchange);
    if (this.#channel.closed) return false;
    this.#channel.write(welcome);
    if (greeted.compression !== null) this.#channel.compress(greeted.compression);
    return true;
  }

  #over(reason: string, farewell: Buffer | null): void {
    if (this.#closed) return;
    if (!this.#idle) {
      // A command is in progress. Its next step will tell the client.
      this.#runner?.endAfter(reason);
      return;
    }
    this.#closed = true;
    this.#cutFrom = this.#lastNode;
    this.#channel.end(farewell === null ? encodeSessionOver(reason) : encodePacket(farewell, 0));
  }

  // --- commands

  /** The two commands that make up nearly all traffic pass through no async function on their way to the runner. */
  #serve(command: Command): Promise<void> {
    const type = command.payload[0]!;
    if (type === COMMAND.QUERY) return this.#query(command);
    if (command.payload.length < (STATEMENT_COMMAND_BYTES.get(type) ?? 0)) return this.#sayMalformed(command);
    if (type === COMMAND.STMT_EXECUTE) return this.#execute(command);
    return this.#serveOther(type, command);
  }

  #sayMalformed(command: Command): Promise<void> {
    return this.#runner!.refuse(MALFORMED, command);
  }

  #sayUnknownStatement(command: Command): Promise<void> {
    const id = statementIdOf(command.payload);
    const backend = this.#runner!.warningsAt;
    return this.#runner!.refuse(unknownStatement(id, backend !== null && !this.#prepared.isIdOn(backend, id)), command);
  }

  async #serveOther(type: number, command: Command): Promise<void> {
    const runner = this.#runner!;
    const servers = this.#servers!;
    switch (type) {
      case COMMAND.STMT_PREPARE:
        return this.#prepare(command);
      case COMMAND.STMT_SEND_LONG_DATA:
        return this.#longData(command);
      case COMMAND.STMT_CLOSE:
        this.#prepared.close(statementIdOf(command.payload));
        return;
      case COMMAND.STMT_RESET:
        return this.#resetStatement(command);
      case COMMAND.STMT_FETCH:
        return this.#fetch(command);
      case COMMAND.PING:
        return runner.ping(command);
      case COMMAND.RESET_CONNECTION:
        await runner.reset(command);
        this.#prepared.clear();
        return;
      case COMMAND.CHANGE_USER:
        return this.#changeUser(command);
      case COMMAND.FIELD_LIST:
        return runner.run(COMMAND_MEANING, 'rows', runner.asItIs(command));
      case COMMAND.PROCESS_INFO:
        return runner.run(COMMAND_MEANING, 'results', runner.asItIs(command));
      case COMMAND.STATISTICS:
        return runner.run(COMMAND_MEANING, 'text', runner.asItIs(command));
      case COMMAND.SET_OPTION:
        return runner.run(COMMAND_MEANING, 'ok', {
          ...runner.asItIs(command),
          onOk: (_, backend) => {
            backend.multiStatements = command.payload[1] === 0;
            const { MULTI_STATEMENTS } = CAPABILITY;
            const others = this.#capabilities & ~MULTI_STATEMENTS;
            this.#capabilities = (backend.multiStatements ? others | MULTI_STATEMENTS : others) >>> 0;
            servers.identity.capabilities = serverCapabilities(this.#capabilities);
          },
        });
      case COMMAND.PROCESS_KILL:
        if (command.payload.length !== 5) return runner.run(COMMAND_MEANING, 'ok', runner.asItIs(command));
        return runner.kill('CONNECTION', command.payload.readUInt32LE(1), COMMAND_MEANING, runner.asItIs(command));
      case COMMAND.INIT_DB:
      case COMMAND.REFRESH:
      case COMMAND.DEBUG:
      case COMMAND.SHUTDOWN:
        return runner.run(COMMAND_MEANING, 'ok', runner.asItIs(command));
      default:
        if (!REFUSED_COMMANDS.has(type)) return runner.refuse(UNKNOWN_COMMAND, command);
        return runner.sayError(1227, '42000', 'replicas and CDC clients attach to the dump port of a node', command);
    }
  }

  get #attributes(): boolean {
    return hasCapability(this.#capabilities, CAPABILITY.QUERY_ATTRIBUTES);
  }

  /** Classifies SQL text. A long statement is judged by its beginning. */
  #meaningOf(text: Buffer | null, long: boolean): Statement {
    if (text === null) return UNREAD_STATEMENT;
    const several = hasCapability(this.#capabilities, CAPABILITY.MULTI_STATEMENTS);
    const meaning = classify(text, this.#servers!.state.textMode, this.#host.functions, several);
    if (!long) return meaning;
    const first = /^\s*([a-z]+)\b/i.exec(text.toString('latin1', 0, 64))?.[1] ?? '';
    if (several || !isOfRows(first.toUpperCase())) return UNREAD_STATEMENT;
    const { usesInsertId, variables, namedLocks } = meaning;
    const fragile = variables.read.length + variables.set.length > 0 ? 'user variables' : '';
    return { ...UNKNOWN_STATEMENT, pins: '', fragile, usesInsertId, variables, namedLocks };
  }

  /** Returns null if the statement may run. Otherwise the client is told that it has exceeded a rate limit. */
  #limited(meaning: Statement, command: Command): Promise<void> | null {
    const why = this.#host.rates.take(this.#servers!.state.database, meaning.cost, this.#host.clock.now());
    return why === null ? null : this.#runner!.sayError(1226, '42000', why, command, '');
  }

  #query(command: Command): Promise<void> {
    let text: Buffer | null;
    try {
      text = command.payload.subarray(queryTextAt(command.payload, this.#attributes));
    } catch {
      text = null; // The query attributes cannot be parsed here, so the master will judge the command.
    }
    const meaning = this.#meaningOf(text, command.long !== null);
    const runner = this.#runner!;
    if (meaning.fragile !== '') this.#masterUsedIds = true;
    const { kill } = meaning;
    if (kill !== null && kill.id !== null) return runner.kill(kill.what, kill.id, meaning, runner.asItIs(command));
    return this.#limited(meaning, command) ?? runner.run(meaning, 'results', runner.asItIs(command));
  }

  async #prepare(command: Command): Promise<void> {
    const text = command.payload.subarray(1);
    const { state } = this.#servers!;
    const read = this.#meaningOf(text, command.long !== null);
    // A prepared statement keeps the database that is current now.
    const meaning: Statement = {
      ...read,
      route: read.route === 'read' && isSystemSchema(state.database) ? 'master' : read.route,
      tables: read.tables.map(({ schema, name }) => ({ schema: schema || state.database, name })),
    };
    const kept = command.long === null && this.#prepared.hasRoomFor(text) ? text : null;
    // Preparing leaves no state in the session. A statement whose text is not kept has to run where it was prepared.
    const preparing: Statement = {
      ...COMMAND_MEANING,
      route: kept !== null && meaning.route === 'read' && !this.#masterUsedIds ? 'read' : 'master',
      replayable: true,
    };
    let added = false;
    await this.#runner!.run(preparing, 'prepared', {
      ...this.#runner!.asItIs(command),
      statementId: (prepared, backend) => {
        added = true;
        this.#masterUsedIds = false;
        return this.#prepared.add(kept, meaning, state.textContext, prepared, backend).id;
      },
    });
    if (!added) this.#prepared.failed();
  }

  #execute(command: Command): Promise<void> {
    const runner = this.#runner!;
    const statement = this.#prepared.get(statementIdOf(command.payload));
    if (statement === undefined) return this.#sayUnknownStatement(command);
    if (statement.longDataLost) {
      statement.longDataLost = false;
      return runner.sayError(
        1210,
        'HY000',
        'the server that held data of this statement is gone: send it again',
        command,
      );
    }
    const limited = this.#limited(statement.meaning, command);
    if (limited !== null) return limited;
    const { kill } = statement.meaning;
    let killId = kill?.id ?? null;
    let layout: ExecuteLayout;
    try {
      layout = parseExecute(command.payload, statement.parameters, this.#attributes);
      if (layout.types !== null) statement.types = layout.types;
      if (kill !== null && killId === null && statement.types !== null) {
        killId = connectionIdOf(firstParameter(command.payload, layout, statement.types) ?? '');
      }
    } catch (error) {
      if (!(error instanceof PhxError)) throw error;
      return this.#sayMalformed(command);
    }
    statement.cursor = null;
    const meaning: Statement =
      statement.longData === null ? statement.meaning : { ...statement.meaning, route: 'master', replayable: false };
    const outgoingTo = (home: Home): Outgoing => {
      const missing = layout.types === null && layout.typesFlagAt !== null && !home.typesKnown;
      if (missing && (statement.types === null || command.long !== null)) {
        throw new PhxError('UNAVAILABLE', 'the types of the parameters are not known on this server: prepare it again');
      }
      // Only one server at a time counts as knowing the types.
      if (layout.typesFlagAt !== null && (layout.types !== null || !home.typesKnown)) {
        for (const other of statement.homes.values()) other.typesKnown = false;
        home.typesKnown = true;
      }
      return command.long === null
        ? rewriteExecute(command.payload, layout, home.id, missing ? statement.types : null)
        : { statementId: home.id };
    };
    const job: Job = {
      command,
      outgoing: (backend) => {
        const home = statement.homes.get(backend);
        if (home !== undefined) return outgoingTo(home);
        return this.#prepared.homeOn(backend, statement, this.#servers!.state.textContext).then(outgoingTo);
      },
      onOk: (ok, backend) => {
        statement.cursor = (ok.status & SERVER_STATUS.CURSOR_EXISTS) !== 0 ? backend : null;
      },
    };
    if (kill !== null && killId !== null) {
      // The types of this execution may reach no server.
      for (const home of statement.homes.values()) home.typesKnown = false;
      return runner.kill(kill.what, killId, meaning, job);
    }
    const ran = runner.run(meaning, 'results', job);
    if (statement.longData === null) return ran;
    return ran.then(() => {
      statement.longData = null;
    });
  }

  async #longData(command: Command): Promise<void> {
    const statement = this.#prepared.get(statementIdOf(command.payload));
    const runner = this.#runner!;
    if (statement === undefined) {
      await runner.discard(command);
      return;
    }
    let underWay = false;
    try {
      const backend = statement.longData ?? (await this.#servers!.readyMaster());
      const { id } = await this.#prepared.homeOn(backend, statement, this.#servers!.state.textContext);
      underWay = command.long !== null;
      await runner.sendOnly(backend, command, id);
      statement.longData = backend;
    } catch (error) {
      if (error instanceof SessionOver || !(error instanceof PhxError)) throw error;
      if (underWay) {
        // What comes next is the middle of a value, and would be read as commands.
        this.#channel.destroy();
        return;
      }
      // This command has no answer, so the next execution reports the error.
      statement.longDataLost = true;
      await runner.discard(command);
    }
  }

  async #resetStatement(command: Command): Promise<void> {
    const statement = this.#prepared.get(statementIdOf(command.payload));
    const runner = this.#runner!;
    if (statement === undefined) return this.#sayUnknownStatement(command);
    const backend = statement.longData ?? statement.cursor ?? [...statement.homes.keys()][0];
    statement.longData = null;
    statement.longDataLost = false;
    statement.cursor = null;
    const home = backend === undefined ? undefined : statement.homes.get(backend);
    if (backend === undefined || home === undefined) return runner.sayOk();
    await runner.runOn(backend, 'ok', { command, outgoing: () => withStatementId(command.payload, home.id) });
  }

  async #fetch(command: Command): Promise<void> {
    const statement = this.#prepared.get(statementIdOf(command.payload));
    const runner = this.#runner!;
    if (statement === undefined) return this.#sayUnknownStatement(command);
    const { cursor } = statement;
    const home = cursor === null ? undefined : statement.homes.get(cursor);
    if (cursor === null || home === undefined) {
      const backend = runner.warningsAt;
      const sameId = backend !== null && statement.homes.get(backend)?.id === statement.id;
      return runner.refuse(noOpenCursor(statement.id, sameId), command);
    }
    await runner.runOn(cursor, 'rows', {
      command,
      outgoing: () => withStatementId(command.payload, home.id),
      onOk: (ok) => {
        if ((ok.status & SERVER_STATUS.LAST_ROW_SENT) !== 0) statement.cursor = null;
      },
    });
  }

  async #changeUser(command: Command): Promise<void> {
    const change = parseChangeUser(command.payload, this.#capabilities);
    const before = this.#servers!;
    const { identity } = before;
    const greeted = await greetAgain(this.#channel, this.#host, this.#client, change, {
      identity,
      capabilities: this.#capabilities,
    });
    const server = greeted && (await firstServer(this.#channel, this.#host, this.#client, greeted.sequence));
    if (greeted === null || server === null) return this.#channel.destroy();
    this.#prepared.clear();
    this.#servers = null;
    const old = [before.master, before.replica];
    before.close();
    await Promise.all(old.map((backend) => backend?.whenClosed()));
    identity.credentials.password.fill(0);
    if (!(await this.#begin(greeted, server))) this.#channel.destroy();
  }
}
