// Mirrors what one session on one mysqld holds, and runs the port's own statements in it.

import { CAPABILITY, hasCapability, SERVER_STATUS } from '../../../mysql/protocol/capabilities.ts';
import { COMMAND } from '../../../mysql/protocol/command.ts';
import { encodePacket } from '../../../mysql/protocol/packet.ts';
import type { TrackedOk } from '../../../mysql/protocol/session-track.ts';
import type { Backend } from '../../routing/view.ts';
import { Watermark } from '../consistency/watermark.ts';
import { isPlainName, select } from './own-sql.ts';
import {
  type Login,
  type OwnAnswer,
  type ServerConnection,
  ServerRefused,
  wasInterrupted,
} from './server-connection.ts';

/** Which SessionState.version a session has copied. */
type Copied = number | 'nothing' | 'needs a reset';

/** Every OK packet of the server passes through `learn`, so the mirror is as new as the server's last answer. */
export class BackendSession {
  readonly connection: ServerConnection;
  /** When the session last ran a command that resets its wait_timeout. */
  usedAt = 0;
  /** Called when the server has accepted the login. Queries from here share a round trip with the session's set-up. */
  onAccepted: () => void = () => {};
  #executed = Watermark.NONE;
  #lastGtids = '';
  #copied: Copied = 'nothing';
  #database = '';
  #autocommit = true;
  #multiStatements = false;
  #rowCountCleared = false;
  #packetLimit: number | null = null;

  constructor(connection: ServerConnection) {
    this.connection = connection;
  }

  get target(): Backend {
    return this.connection.target;
  }

  get isMaster(): boolean {
    return this.connection.epoch > 0;
  }

  /** Why the connection has ended, or null if it is open. */
  get lost(): string | null {
    return this.connection.lost;
  }

  // --- the mirror

  /** The transactions that the server has certainly executed. */
  get executed(): Watermark {
    return this.#executed;
  }

  /** The last GTID set that the server has reported to this session. */
  get listed(): string {
    return this.#lastGtids;
  }

  get database(): string {
    return this.#database;
  }

  get autocommit(): boolean {
    return this.#autocommit;
  }

  get copied(): Copied {
    return this.#copied;
  }

  /** A follow-up of the port has changed ROW_COUNT() from -1 to 0. */
  get rowCountCleared(): boolean {
    return this.#rowCountCleared;
  }

  /** The session's max_allowed_packet. It is null until `askPacketLimit` has run. */
  get packetLimit(): number | null {
    return this.#packetLimit;
  }

  /** Notes what an OK packet reports. Returns false if it lists no executed GTIDs. */
  learn(ok: TrackedOk): boolean {
    this.#autocommit = (ok.status & SERVER_STATUS.AUTOCOMMIT) !== 0;
    const listed = ok.changes.find((change) => change.kind === 'gtids');
    if (listed?.kind !== 'gtids') return false;
    if (listed.text !== this.#lastGtids) {
      this.#lastGtids = listed.text;
      this.noteExecuted(Watermark.of(listed.text));
    }
    return true;
  }

  noteExecuted(position: Watermark): void {
    this.#executed = this.#executed.with(position);
  }

  noteCopied(copied: Copied): void {
    this.#copied = copied;
  }

  noteMultiStatements(on: boolean): void {
    this.#multiStatements = on;
  }

  // --- the port's own commands

  /** Returns null on success, or the server's ERR packet. Rejects with MYSQL_DOWN or MYSQL_AUTH. */
  async login(login: Login): Promise<Buffer | null> {
    const capabilities = (login.capabilities & this.connection.greeting.capabilities) >>> 0;
    this.#multiStatements = hasCapability(capabilities, CAPABILITY.MULTI_STATEMENTS);
    this.#database = login.database;
    const refused = await this.connection.login(login);
    if (refused === null) this.onAccepted();
    return refused;
  }

  /** Runs any command that is answered like a query. Rejects with ServerRefused or MYSQL_DOWN. */
  async command(payload: Buffer, what = 'command', waitMs = 0): Promise<OwnAnswer> {
    const answer = await this.connection.command(payload, what, waitMs);
    this.learn(answer.ok);
    return answer;
  }

  /** Runs a statement of ours, which may wait for `waitMs`. Rejects with ServerRefused or MYSQL_DOWN. */
  query(sql: string, waitMs = 0): Promise<OwnAnswer> {
    return this.command(this.connection.encodeQuery(sql), sql, waitMs);
  }

  /** Returns the value of an expression. Rejects as `query` does. */
  async value(expression: string): Promise<string | null> {
    return (await this.query(select([expression]))).rows[0]?.[0] ?? null;
  }

  /** Changes the current database, whose name MySQL reads in character_set_client. Rejects as `query` does. */
  async use(database: string): Promise<void> {
    const payload = Buffer.concat([Buffer.from([COMMAND.INIT_DB]), Buffer.from(database)]);
    const use = (): Promise<OwnAnswer> => this.command(payload, 'use database');
    await (isPlainName(database) ? use() : this.inUtf8('character_set_client', use));
    this.#database = database;
  }

  /** Sets one of the session's character sets to UTF-8 while `act` runs, for commands that can convert nothing. */
  async inUtf8<T>(variable: 'character_set_client' | 'character_set_results', act: () => Promise<T>): Promise<T> {
    const charset = await this.value(`@@SESSION.${variable}`);
    if (charset === null || charset.startsWith('utf8')) return act();
    await this.query(`SET SESSION ${variable}=utf8mb4`);
    try {
      return await act();
    } finally {
      await this.query(`SET SESSION ${variable}=${charset}`).catch((error: unknown) => {
        this.connection.fail('the settings of the session could not be restored');
        throw error;
      });
    }
  }

  /** Returns the current database in UTF-8, however the login spelled it. Rejects as `query` does. */
  async askDatabase(): Promise<string> {
    this.#database = (await this.value('DATABASE()')) ?? '';
    return this.#database;
  }

  /** Rejects with MYSQL_DOWN. A session that may not ask counts as having no limit. */
  async askPacketLimit(): Promise<void> {
    this.#packetLimit = Number.POSITIVE_INFINITY;
    try {
      this.#packetLimit = Number(await this.value('@@SESSION.max_allowed_packet')) || Number.POSITIVE_INFINITY;
    } catch (error) {
      if (!(error instanceof ServerRefused) || wasInterrupted(error)) throw error;
    }
  }

  /** Returns an OK packet with the executed GTIDs and the session's changes. It clears the warnings. */
  async report(): Promise<TrackedOk> {
    return (await this.query('DO 0')).ok;
  }

  /** Whether the answer to `report` shows all that the server has executed. It lists no GTIDs if there are none. */
  isComplete(report: TrackedOk): boolean {
    return this.learn(report) || this.executed.isNone;
  }

  /** Returns such an OK packet after a SELECT of ours, whose own end is enough unless it is an EOF packet. */
  async reportAfter({ ok }: OwnAnswer): Promise<TrackedOk> {
    return this.connection.eofPackets ? this.report() : ok;
  }

  /**
   * Returns a command that makes the master report what an EOF packet has no room for. It keeps the warnings.
   *
   * MySQL keeps the changes of a session for its next OK packet, so a ping is enough for those. But it forgets the GTIDs
   * after each answer, and collects them again only at the end of a statement outside a transaction. GET DIAGNOSTICS is
   * the only statement that keeps the warnings and is answered with an OK packet.
   */
  followUpPacket(inTransaction: boolean): Buffer {
    this.#rowCountCleared = true;
    if (inTransaction) return PING;
    return encodePacket(this.connection.encodeQuery('GET DIAGNOSTICS @phxsql_unused = NUMBER'), 0);
  }

  /**
   * Makes ROW_COUNT() -1 again, as it is after a result set or an error. COM_SET_OPTION does that and keeps the
   * warnings. Rejects with MYSQL_DOWN.
   */
  restoreRowCount(): Promise<void> {
    return this.connection.roundTrip([COMMAND.SET_OPTION, this.#multiStatements ? 0 : 1, 0]);
  }

  /** The client's next command replaces the row count. */
  forgetRowCount(): void {
    this.#rowCountCleared = false;
  }

  /** Rejects with MYSQL_DOWN if the session has ended. Unlike a ping, COM_STATISTICS changes nothing in it. */
  confirmAlive(): Promise<void> {
    return this.connection.roundTrip([COMMAND.STATISTICS]);
  }
}

const PING = encodePacket(Buffer.from([COMMAND.PING]), 0);
