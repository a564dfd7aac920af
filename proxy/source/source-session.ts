// Decides for each command of a MySQL account on the dump port whether the log answers it or a mysqld does.

import type { Socket } from 'node:net';
import { CDC_ROLE } from '../../base/accounts.ts';
import { plainAddress } from '../../base/connections-by-subnet.ts';
import { PhxError } from '../../base/errors.ts';
import type { Clock } from '../../base/ports.ts';
import { COMMAND, parseRegisterReplica } from '../../mysql/protocol/command.ts';
import { encodePacket } from '../../mysql/protocol/packet.ts';
import { encodeErr, encodeOk, parseErr } from '../../mysql/protocol/result.ts';
import { statementIdOf } from '../../mysql/protocol/statement.ts';
import { COLUMNS_OF, statusTable } from '../../mysql/source/binlog-statements.ts';
import type { RelayedArrival } from '../../mysql/source/relay-interface.ts';
import { sendTable, type Table, TableEncoder } from '../../mysql/source/table.ts';
import { encodeSessionOver } from '../net/client-error.ts';
import { Networks } from '../net/networks.ts';
import type { HeaderSource } from '../net/proxy-header.ts';
import { LOGIN_ERROR, portError } from '../split/accounts/login-errors.ts';
import type { BackendSession } from '../split/connections/backend-session.ts';
import { ClientChannel, type Command } from '../split/connections/client-channel.ts';
import { ServerRefused } from '../split/connections/server-connection.ts';
import type { SplitHost } from '../split/host.ts';
import { continueGreeting, type Greeted } from '../split/login/greet.ts';
import type { Servers } from '../split/servers/servers.ts';
import { SessionOver } from '../split/servers/session-opener.ts';
import { type Guest, SplitSession } from '../split/session.ts';
import type { SplitPort } from '../split/split-port.ts';
import { lex } from '../split/sql/lexer.ts';
import type { PreparedStatements } from '../split/state/prepared.ts';
import { dumpVariablesOn, grantsOn, mayReadLog } from './own-queries.ts';
import { sessionHost } from './session-host.ts';
import { SessionSnapshot } from './session-snapshot.ts';
import type { SnapshotLocks } from './snapshot-locks.ts';
import { type SourceStatement, sourceStatementOf, statementsOf } from './source-statements.ts';
import { mayReadVariables, withVariables } from './variable-rewrite.ts';

/** A longer statement is relayed unread. */
const READ_BYTES_MAX = 64 * 1024;
/** The statements that the port answers itself have ids from here on. The relay counts its own from 1. */
const OWN_STATEMENT_IDS_FROM = 0x4000_0000;
const OWN_STATEMENTS_MAX = 1024;
/** A prepared statement reads gtid_purged from this user variable, which is set before each execution. */
const PURGED_VARIABLE = '@phxsql_gtid_purged';
/** These statements mean something else on a mysqld, so they cannot be relayed among others. */
const ALONE: ReadonlySet<SourceStatement['kind']> = new Set(['status', 'logs', 'events', 'lock', 'unlock']);
const ER_SPECIFIC_ACCESS_DENIED = 1227;
const ROLE_REVOKED = portError(ER_SPECIFIC_ACCESS_DENIED, '42000', `the account no longer has the role ${CDC_ROLE}`);
const GRANTS_COLUMNS: Table['columns'] = [{ name: 'Grants', type: 'text' }];

export class SourceSession implements Guest {
  readonly sequence: number;
  readonly relay: SplitSession;
  readonly #arrival: RelayedArrival;
  readonly #channel: LinkChannel;
  readonly #host: SplitHost;
  readonly #client: HeaderSource;
  readonly #snapshot: SessionSnapshot;
  readonly #ownStatements = new Map<number, Readonly<{ statement: SourceStatement; sql: Buffer }>>();
  #servers: Servers | null = null;
  #nextStatementId = OWN_STATEMENT_IDS_FROM;

  constructor(arrival: RelayedArrival, port: SplitPort, locks: SnapshotLocks) {
    const { socket, response, answers, secure } = arrival;
    const channel = new LinkChannel(socket, port.clock, secure);
    this.sequence = arrival.sequence;
    this.#arrival = arrival;
    this.#channel = channel;
    this.#client = arrival.client;
    this.#snapshot = new SessionSnapshot({
      user: response.user,
      locks,
      answers,
      isOpen: () => !channel.ended,
      end: (reason) => {
        port.log.warn('ended a snapshot on the dump port', { user: response.user, reason });
        if (this.#servers?.master.session?.connection.busy === true) channel.destroy();
        else channel.end(encodeSessionOver(reason));
      },
    });
    this.#host = sessionHost(port, () => this.#snapshot.pinned);
    this.relay = new SplitSession(channel, this.#host, this.#client, this);
  }

  /** Never rejects. */
  async run(): Promise<void> {
    const allowed = new Networks(this.#host.limits.allowFrom);
    const address = plainAddress(this.#client.address);
    if (!allowed.empty && !allowed.has(address)) {
      const why = `${address} may not connect with a MySQL account (see [proxy] allow_from)`;
      const { user } = this.#arrival.response;
      this.#host.logins.failed.note(this.#host.log, {
        address,
        user,
        errno: LOGIN_ERROR.HOST_NOT_ALLOWED,
        reason: why,
      });
      return this.#channel.end(encodePacket(portError(LOGIN_ERROR.HOST_NOT_ALLOWED, 'HY000', why), this.sequence));
    }
    // A statement may wait on the replica for a long time, and the lock must not outlast the client for that long.
    this.#arrival.socket.once('close', () => this.#snapshot.close());
    await this.relay.run(() => {});
    this.#snapshot.close();
  }

  /** Called when the master's lease has not been confirmed for a long time. A snapshot on a replica goes on. */
  leaseLost(reason: string): void {
    if (this.#snapshot.pinned === null) this.relay.leaseLost(reason);
  }

  greet(server: BackendSession): Promise<Greeted | null> {
    return continueGreeting({ channel: this.#channel, server, host: this.#host, client: this.#client }, this.#arrival);
  }

  async refusal(server: BackendSession): Promise<Buffer | null> {
    if (!(await mayReadLog(server))) {
      const { user } = this.#arrival.response;
      this.#host.log.warn(`refused a login on the dump port: the account lacks the role ${CDC_ROLE}`, { user });
      // These are MySQL's words for a wrong password, so the answer does not tell that the password was right.
      const host = (await server.value('USER()'))?.split('@').at(-1);
      const hasPassword = this.#arrival.response.authResponse.length > 1;
      const message = `Access denied for user '${user}'@'${host}' (using password: ${hasPassword ? 'YES' : 'NO'})`;
      return encodeErr({ errno: LOGIN_ERROR.ACCESS_DENIED, sqlState: '28000', message });
    }
    if (await this.#arrival.admit()) return null;
    return portError(LOGIN_ERROR.TOO_MANY_CONNECTIONS, '08004', 'the dump port has too many SQL sessions');
  }

  async filter(command: Command, servers: Servers, prepared: PreparedStatements): Promise<Command | null> {
    this.#servers = servers;
    this.#snapshot.beforeCommand(servers);
    // Only the relay can take a long command from the channel. It refuses those that a server must not get.
    if (command.long !== null && command.payload[0] !== COMMAND.CHANGE_USER) return command;
    const master = servers.master.session;
    const { lostWithMaster } = servers.state;
    try {
      return await this.#filter(command, servers, prepared);
    } catch (error) {
      if (!(error instanceof PhxError)) throw error;
      // The relay hears nothing of a server that is lost during one of the port's own queries.
      const current = servers.master.session;
      if (current !== null && current.lost !== null) servers.master.lostInUse(current);
      if (master?.lost != null && lostWithMaster !== '') throw new SessionOver(`${master.lost}, and ${lostWithMaster}`);
      if (error instanceof ServerRefused) return this.#say(error.err);
      if (error.code === 'BUSY') return this.#say(portError(1205, 'HY000', error.message));
      return this.#say(portError(LOGIN_ERROR.SHUTDOWN, '08S01', error.message));
    }
  }

  async #filter(command: Command, servers: Servers, prepared: PreparedStatements): Promise<Command | null> {
    const { payload } = command;
    switch (payload[0]) {
      case COMMAND.QUERY:
      case COMMAND.STMT_PREPARE:
        return payload.length > READ_BYTES_MAX ? command : this.#text(command, servers);
      case COMMAND.STMT_EXECUTE:
      case COMMAND.STMT_RESET:
      case COMMAND.STMT_CLOSE:
        return payload.length < 5 ? command : this.#preparedCommand(command, servers, prepared);
      case COMMAND.REGISTER_REPLICA:
        parseRegisterReplica(payload);
        return this.#sayOk(servers);
      case COMMAND.BINLOG_DUMP:
      case COMMAND.BINLOG_DUMP_GTID:
        return this.#dump(payload, servers);
      case COMMAND.PROCESS_KILL:
        return payload.length === 5 && (await this.#arrival.answers.killDump(payload.readUInt32LE(1)))
          ? this.#sayOk(servers)
          : command;
      case COMMAND.RESET_CONNECTION:
        this.#snapshot.close();
        this.#ownStatements.clear();
        return command;
      case COMMAND.CHANGE_USER:
        throw new SessionOver('the dump port does not support COM_CHANGE_USER; connect again with the other account');
      default:
        return command;
    }
  }

  /** The dump needs no mysqld, so it goes on through any failover. */
  async #dump(payload: Buffer, servers: Servers): Promise<null> {
    // A drain must not hold it back, because the session's variables would end with the master.
    const server = servers.master.session ?? (await servers.master.ready());
    const variables = await dumpVariablesOn(server);
    if (!(await mayReadLog(server))) return this.#say(ROLE_REVOKED);
    this.#snapshot.close();
    servers.close();
    servers.identity.credentials.password.fill(0);
    await this.#arrival.answers.dump(payload, variables);
    this.#channel.end(null);
    return null;
  }

  async #text(command: Command, servers: Servers): Promise<Command | null> {
    const prepares = command.payload[0] === COMMAND.STMT_PREPARE;
    const sql = command.payload.subarray(1);
    const { tokens } = lex(sql, servers.state.textMode);
    const statements = statementsOf(tokens);
    const own = statements.map((each) => sourceStatementOf(sql, each));
    if (own.length > 1 && own.some((each) => each !== null && ALONE.has(each.kind))) {
      const why = 'on the dump port, statements about the binlog or the read lock must be sent one at a time';
      return this.#say(portError(1235, '42000', why));
    }
    const [statement] = own;
    if (own.length === 1 && statement != null) {
      if (!prepares) return this.#run(statement, command, servers, false);
      if (statement.kind !== 'kill' && statement.kind !== 'snapshot') return this.#prepare(statement, sql, servers);
    }
    if (!mayReadVariables(tokens)) return command;
    if (/gtid\\?_executed/i.test(sql.toString('latin1'))) this.#snapshot.asksForGtids();
    const values = await this.#arrival.answers.variables();
    const text = withVariables(
      sql,
      statements,
      prepares ? { ...values, gtid_purged: { sql: PURGED_VARIABLE } } : values,
    );
    return text === null ? command : { ...command, payload: Buffer.concat([command.payload.subarray(0, 1), text]) };
  }

  #prepare(statement: SourceStatement, sql: Buffer, servers: Servers): null {
    if (this.#ownStatements.size >= OWN_STATEMENTS_MAX) {
      return this.#say(portError(1461, '42000', `a session can prepare at most ${OWN_STATEMENTS_MAX} such statements`));
    }
    const { kind } = statement;
    const columns = kind === 'grants' ? GRANTS_COLUMNS : kind in COLUMNS_OF ? COLUMNS_OF[kind as 'status'] : [];
    this.#nextStatementId += 1;
    this.#ownStatements.set(this.#nextStatementId, { statement, sql: Buffer.from(sql) });
    this.#channel.write(new TableEncoder(columns, servers.state.status).prepared(this.#nextStatementId));
    return null;
  }

  async #preparedCommand(command: Command, servers: Servers, prepared: PreparedStatements): Promise<Command | null> {
    const type = command.payload[0];
    const id = statementIdOf(command.payload);
    const own = this.#ownStatements.get(id);
    if (own === undefined) {
      if (type === COMMAND.STMT_EXECUTE && prepared.get(id)?.text?.includes(PURGED_VARIABLE) === true) {
        const { gtid_purged } = await this.#arrival.answers.variables();
        await (await servers.master.ready()).query(`SET ${PURGED_VARIABLE} = _utf8mb4 '${gtid_purged}'`);
        servers.state.leave('', 'user variables');
      }
      return command;
    }
    if (type === COMMAND.STMT_RESET) return this.#sayOk(servers);
    if (type === COMMAND.STMT_CLOSE) {
      this.#ownStatements.delete(id);
      return null;
    }
    // If a server has to run it too, it returns an OK or an error, which look the same in both protocols.
    const asText = { ...command, payload: Buffer.concat([Buffer.from([COMMAND.QUERY]), own.sql]) };
    return this.#run(own.statement, asText, servers, true);
  }

  /** Returns `command` if the relay has to run it as well. */
  async #run(statement: SourceStatement, command: Command, servers: Servers, binary: boolean): Promise<Command | null> {
    const { answers } = this.#arrival;
    const send = async (make: () => Promise<Table>): Promise<null> => {
      await sendTable(make, { status: servers.state.status, binary }, async (bytes) => {
        if (this.#channel.closed) throw new SessionOver('the client is gone');
        this.#channel.write(bytes);
        await this.#channel.drained();
      });
      return null;
    };
    switch (statement.kind) {
      case 'status': {
        const position = await this.#snapshot.position(servers);
        return send(async () => statusTable(position));
      }
      case 'logs':
      case 'events':
        if (statement.kind === 'events' && !(await mayReadLog(await servers.master.ready())))
          return this.#say(ROLE_REVOKED);
        // Tools take the size of the last file for the current position, so this node must not lag behind the master.
        await this.#snapshot.position(servers);
        return send(() => answers.table(statement));
      case 'replica status':
        return send(() => answers.table(statement));
      case 'grants': {
        const table = await grantsOn(await servers.master.ready());
        return send(async () => table);
      }
      case 'flush':
        return this.#sayOk(servers);
      case 'lock':
        return this.#lock(command, servers);
      case 'unlock':
        await this.#snapshot.unlock();
        return command;
      case 'snapshot':
        await this.#snapshot.join(servers);
        return command;
      case 'kill':
        return (await answers.killDump(statement.id)) ? this.#sayOk(servers) : command;
    }
  }

  /** If no replica can be paused, the master takes the real lock, provided that the account may stop its writers. */
  async #lock(command: Command, servers: Servers): Promise<Command | null> {
    const why = await this.#snapshot.lock(servers);
    if (why === '') return this.#sayOk(servers);
    try {
      // This flushes nothing, but needs the same privilege as the lock.
      await (await servers.master.ready()).query('FLUSH LOCAL TABLES `mysql`.`phxsql_no_such_table`');
      return command;
    } catch (error) {
      if (!(error instanceof ServerRefused) || error.errno !== ER_SPECIFIC_ACCESS_DENIED) throw error;
      const advice = `${why}, so the lock would stop the writers on the master. To allow that, grant the account FLUSH_TABLES`;
      const refusal = parseErr(error.err);
      return this.#say(encodeErr({ ...refusal, message: `${refusal.message} (phxsql: ${advice})` }));
    }
  }

  #sayOk(servers: Servers): null {
    return this.#say(encodeOk({ status: servers.state.status }));
  }

  #say(payload: Buffer): null {
    this.#channel.write(encodePacket(payload, 1));
    return null;
  }
}

/** binlogsvr has the client's connection with its TLS, and passes the bytes on in clear. */
class LinkChannel extends ClientChannel {
  readonly #secure: boolean;

  constructor(socket: Socket, clock: Clock, secure: boolean) {
    super(socket, clock);
    this.#secure = secure;
  }

  override get secure(): boolean {
    return this.#secure;
  }
}
