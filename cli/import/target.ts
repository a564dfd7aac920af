/** The session on the cluster's master in which a dump runs. */
import { type Connection, type ConnectionOptions, createConnection } from 'mysql2/promise';
import { PhxError, reasonOf } from '../../base/errors.ts';
import { type AccountPlan, UNFINISHED } from './accounts.ts';
import type { Existing } from './planner.ts';
import type { Report } from './report.ts';
import { FIRST_CHARSET } from './session.ts';
import { shown } from './tokens.ts';

/**
 * With this character set, mysql2 sends each character of a statement as one byte. With session tracking, it would
 * switch to the character set of the dump's SET NAMES, and binary data would be damaged.
 */
const BYTES_AS_THEY_ARE: ConnectionOptions = { charset: 'BINARY', flags: ['-SESSION_TRACK', '-LOCAL_FILES'] };
/** A packet has a few bytes besides the statement. */
const PACKET_OVERHEAD = 16;
const IS_UNFINISHED = `(JSON_EXTRACT(User_attributes, '$.metadata.${UNFINISHED}') IS NOT NULL)`;

/** MySQL has refused the statement, and the session goes on. */
const isRefusal = (error: unknown): boolean => {
  const { sqlState, fatal } = error as { sqlState?: string; fatal?: boolean };
  return sqlState !== undefined && fatal !== true;
};

/** The error itself is left out, because it holds the statement, which may hold rows or password hashes. */
function fail(error: unknown): never {
  const { errno } = error as { errno?: number };
  if (isRefusal(error)) throw new PhxError('CONFIG_INVALID', `MySQL error ${errno}: ${shown(reasonOf(error))}`);
  throw new PhxError('UNAVAILABLE', `The connection to the master was lost: ${reasonOf(error)}`);
}

export class Target implements Disposable {
  readonly #connection: Connection;

  private constructor(connection: Connection) {
    this.#connection = connection;
  }

  /** `logins` are tried in turn while the password is wrong. */
  static async open(logins: readonly ConnectionOptions[]): Promise<Target> {
    const [login, ...others] = logins;
    try {
      const connection = await createConnection({ ...login, ...BYTES_AS_THEY_ARE });
      connection.on('error', () => {}); // The next statement reports it.
      await connection.query(`SET NAMES ${FIRST_CHARSET}`);
      // The dump's own settings are read with the same assumption.
      await connection.query("SET sql_mode = 'NO_ENGINE_SUBSTITUTION', autocommit = 1");
      return new Target(connection);
    } catch (error) {
      if (others.length > 0 && isRefusal(error)) return Target.open(others);
      throw new PhxError('UNAVAILABLE', `The login at ${login?.host}:${login?.port} failed: ${reasonOf(error)}`);
    }
  }

  /** Each character of `sql` is one byte. */
  async run(sql: string): Promise<void> {
    await this.#connection.query(sql).catch(fail);
  }

  async #rows(sql: string): Promise<readonly (readonly string[])[]> {
    const [rows] = await this.#connection
      .query({ sql, rowsAsArray: true, typeCast: (field) => field.buffer()?.toString('latin1') ?? '' })
      .catch(fail);
    return rows as unknown as string[][];
  }

  async statementBytesMax(): Promise<number> {
    return Number((await this.#rows('SELECT @@max_allowed_packet'))[0]?.[0]) - PACKET_OVERHEAD;
  }

  /** An account that an interrupted import has left does not count. */
  async existing(): Promise<Existing> {
    const [[lowerCase] = []] = await this.#rows('SELECT @@lower_case_table_names');
    const key = (...names: readonly string[]): string => names.join('\0');
    const tableKey = (...names: readonly string[]): string =>
      lowerCase === '0' ? key(...names) : shown(key(...names)).toLowerCase();
    const tables = await this.#rows('SELECT table_schema, table_name FROM information_schema.tables');
    const accounts = await this.#rows(`SELECT user, host FROM mysql.user WHERE NOT ${IS_UNFINISHED}`);
    const tableKeys = new Set(tables.flatMap((row) => [tableKey(...row), tableKey(...row.slice(0, 1))]));
    const accountKeys = new Set(accounts.map((row) => key(...row)));
    return {
      hasAccount: (user, host) => accountKeys.has(key(user, host.toLowerCase())),
      hasTable: (database, table) =>
        tableKeys.has(table === undefined ? tableKey(database) : tableKey(database, table)),
    };
  }

  /** It creates all accounts before it grants anything, because any of them may be another's role. */
  async createAccounts(plans: readonly AccountPlan[], charset: string, report: Report): Promise<void> {
    await this.run(`SET NAMES ${/^\w+$/.test(charset) ? charset : FIRST_CHARSET}, sql_mode = ''`);
    const created: AccountPlan[] = [];
    const lockedOut = new Set<AccountPlan>();
    const lockOut = (plan: AccountPlan, why: string): void => {
      lockedOut.add(plan);
      report.warn(`${plan.label} is locked. ${why} Then unlock it with ALTER USER … ACCOUNT UNLOCK.`);
    };
    for (const plan of plans) {
      const unfinished = await this.#rows(`SELECT 1 FROM mysql.user WHERE ${plan.where} AND ${IS_UNFINISHED}`);
      if (unfinished.length > 0) await this.run(`DROP USER ${plan.name}`);
      const refusal = await this.#refusalOf(plan.create);
      if (refusal !== null && (await this.#refusalOf(plan.createWithoutPassword)) !== null) {
        report.warn(`${plan.label} could not be created (${refusal}).`);
        continue;
      }
      if (refusal !== null) lockOut(plan, `Its password could not be carried over (${refusal}). Give it a new one.`);
      if (plan.hasSecondFactor) lockOut(plan, 'Its second factor was not carried over. Add that again.');
      created.push(plan);
    }
    for (const plan of created) {
      for (const sql of plan.grants) {
        const refusal = await this.#refusalOf(sql);
        if (refusal !== null) report.warn(`${shown(sql)} failed (${refusal}).`);
      }
      for (const sql of plan.restrictions) {
        const refusal = await this.#refusalOf(sql);
        if (refusal !== null) lockOut(plan, `${shown(sql)} failed (${refusal}). Check its privileges.`);
      }
    }
    for (const plan of created) {
      const lock = plan.locked || lockedOut.has(plan) ? 'LOCK' : 'UNLOCK';
      await this.run(`ALTER USER ${plan.name} ACCOUNT ${lock} ATTRIBUTE '{"${UNFINISHED}": null}'`);
      report.note('accountsCreated', plan.label);
    }
  }

  /** Returns MySQL's error, or null if the statement has run. It throws if the connection is lost. */
  #refusalOf(sql: string): Promise<string | null> {
    return this.run(sql).then(
      () => null,
      (error: PhxError) => (error.code === 'UNAVAILABLE' ? Promise.reject(error) : error.message),
    );
  }

  [Symbol.dispose](): void {
    this.#connection.destroy();
  }
}
