import { PhxError } from '../../base/errors.ts';
import { COMMAND } from '../../mysql/protocol/command.ts';
import { encodeStatementCommand, type Prepared } from '../../mysql/protocol/statement.ts';
import { type BackendSession, ServerRefused } from './backend.ts';
import { Reply } from './reply.ts';
import { settingOf, type TextContext } from './session-state.ts';
import type { Statement } from './sql/classify.ts';

/** A statement as one server knows it. */
export type Home = { readonly id: number; typesKnown: boolean };

/** A client's prepared statement: its text, so that any server can be told it, and what it was executed with. */
export type PreparedStatement = {
  /** What the client calls it. */
  readonly id: number;
  /** Null: it is not kept, hence only where it was prepared. */
  readonly text: Buffer | null;
  readonly meaning: Statement;
  /** What its text meant when it was prepared; it goes on meaning that. */
  readonly context: TextContext;
  readonly parameters: number;
  /** Types of the parameters, of the last execution that gave them: later ones rely on the server's memory. */
  types: Buffer | null;
  /** Where COM_STMT_SEND_LONG_DATA has left data for the next execution. */
  longData: BackendSession | null;
  longDataLost: boolean;
  /** Where COM_STMT_FETCH goes. */
  cursor: BackendSession | null;
  readonly homes: Map<BackendSession, Home>;
};

/** Of one session, all its statements' texts together. */
export const STATEMENT_TEXT_BYTES_MAX = 16 * 1024 * 1024;

/** The prepared statements of one client's session. */
export class PreparedStatements {
  readonly #byId = new Map<number, PreparedStatement>();
  #nextId = 1;
  #textBytes = 0;

  get(id: number): PreparedStatement | undefined {
    return this.#byId.get(id);
  }

  hasRoomFor(text: Buffer): boolean {
    return this.#textBytes + text.length <= STATEMENT_TEXT_BYTES_MAX;
  }

  /** `text` null: it is not to be kept, and the statement was prepared on the master. */
  add(
    text: Buffer | null,
    meaning: Statement,
    context: TextContext,
    prepared: Prepared,
    home: BackendSession,
  ): PreparedStatement {
    this.#textBytes += text?.length ?? 0;
    const statement: PreparedStatement = {
      id: this.#nextId,
      text: text === null ? null : Buffer.from(text),
      meaning: text === null ? unkept(meaning) : meaning,
      context,
      parameters: prepared.parameters,
      types: null,
      longData: null,
      longDataLost: false,
      cursor: null,
      homes: new Map([[home, { id: prepared.statementId, typesKnown: false }]]),
    };
    this.#byId.set(statement.id, statement);
    this.#nextId = (this.#nextId + 1) >>> 0 || 1;
    return statement;
  }

  /** Forgets it; the servers are told without an answer. */
  close(id: number): void {
    const statement = this.#byId.get(id);
    if (statement === undefined) return;
    this.#byId.delete(id);
    this.#textBytes -= statement.text?.length ?? 0;
    for (const [backend, home] of statement.homes) backend.send(encodeStatementCommand(COMMAND.STMT_CLOSE, home.id));
  }

  /** A server's session is gone. */
  forget(backend: BackendSession): void {
    for (const statement of this.#byId.values()) {
      statement.homes.delete(backend);
      if (statement.longData === backend) {
        statement.longData = null;
        statement.longDataLost = true;
      }
      if (statement.cursor === backend) statement.cursor = null;
    }
  }

  /** COM_RESET_CONNECTION, COM_CHANGE_USER: the servers have forgotten them too. */
  clear(): void {
    this.#byId.clear();
    this.#textBytes = 0;
  }

  /**
   * The statement as `backend` knows it, prepared there now if it does not. `now`: how that session reads text at present.
   * Rejects with ServerRefused, MYSQL_DOWN, UNAVAILABLE.
   */
  async homeOn(backend: BackendSession, statement: PreparedStatement, now: TextContext): Promise<Home> {
    const known = statement.homes.get(backend);
    if (known !== undefined) return known;
    if (statement.text === null) {
      throw new PhxError('UNAVAILABLE', 'the server this statement was prepared on is gone, and its text was not kept');
    }
    const then = statement.context;
    let made: Awaited<ReturnType<typeof prepareOn>>;
    try {
      await changeContext(backend, now, then);
      made = await prepareOn(backend, statement.text);
    } finally {
      // However far it came: the session is to be as its client has set it.
      if (backend.lost === null) {
        await changeContext(backend, then, now).catch((error: unknown) => {
          backend.fail('it did not go back to what its client had set');
          throw error;
        });
      }
    }
    const { id, refused } = made;
    if (refused !== null) throw new ServerRefused(`prepare on node ${backend.target.node}`, refused);
    const home: Home = { id, typesKnown: false };
    statement.homes.set(backend, home);
    return home;
  }
}

/** How a session reads text becomes `to`; it is `from`. */
async function changeContext(backend: BackendSession, from: TextContext, to: TextContext): Promise<void> {
  const { database } = to;
  if (database !== from.database && database !== '') {
    await backend.command(Buffer.concat([Buffer.from([COMMAND.INIT_DB]), Buffer.from(database)]), 'use database');
    backend.database = database;
  }
  const settings = Object.entries(to.variables).filter(([name, value]) => from.variables[name] !== value);
  if (settings.length > 0 || from.variables['collation_connection'] !== to.variables['collation_connection']) {
    // All of them: setting one of the character sets sets others.
    const all = Object.entries(to.variables).map(([name, value]) => settingOf(name, value));
    await backend.query(`SET SESSION ${all.join(', ')}`);
  }
}

async function prepareOn(backend: BackendSession, text: Buffer): Promise<{ id: number; refused: Buffer | null }> {
  let id = 0;
  const reply = new Reply({
    shape: 'prepared',
    eofPackets: false,
    tracks: false,
    shown: (ok) => ok,
    onOk: () => {},
    statementId: (prepared) => {
      id = prepared.statementId;
      return id;
    },
  });
  const answered = backend.relay(reply, () => {});
  backend.send(Buffer.concat([Buffer.from([COMMAND.STMT_PREPARE]), text]));
  await answered;
  return { id, refused: reply.error };
}

/** What is not kept dies with its server. */
function unkept(meaning: Statement): Statement {
  return { ...meaning, route: 'master', fragile: 'a prepared statement whose text is not kept' };
}
