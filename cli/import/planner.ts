/**
 * Decides for each statement of a dump whether it runs as it is, runs changed, or is left out. It changes only SET
 * statements, table options and definers. Every other statement, and so every row, keeps its bytes.
 */
import { PhxError } from '../../base/errors.ts';
import { accountLabel, isReservedUser } from './accounts.ts';
import { GrantTables, isGrantTable } from './grant-tables.ts';
import type { Report } from './report.ts';
import { assignmentsOf, Session } from './session.ts';
import type { Statement } from './statements.ts';
import { fitTableOptions } from './table-options.ts';
import { type Edit, edited, shown, type TextMode, type Token, textOf, tokensOf } from './tokens.ts';

const SYSTEM_SCHEMAS = ['mysql', 'sys', 'performance_schema', 'information_schema', 'ndbinfo'];
/** Every server fills these tables of schema mysql itself, so nobody misses their rows. */
const SERVERS_OWN = /^(help_|innodb_|replication_|slave_|ndb_|gtid_)|_(cost|stats|log)$/;
const STATEMENT_START = new RegExp(
  `^(${[
    'ALTER|ANALYZE|BEGIN|CALL|CHANGE|COMMIT|CREATE|DEALLOCATE|DELETE|DO|DROP|EXECUTE|FLUSH|GRANT|INSERT|LOCK|PREPARE',
    'PURGE|RENAME|REPLACE|RESET|REVOKE|SELECT|SET|START|STOP|TRUNCATE|UNLOCK|UPDATE|USE',
  ].join('|')})( |$)`,
);
const SERVER_COMMAND = /^((CHANGE|START|STOP) (MASTER|SLAVE|REPLICA|REPLICATION)|FLUSH|RESET|PURGE)\b/;
const ACCOUNT_STATEMENT = /^((CREATE|ALTER|DROP|RENAME) (USER|ROLE)|GRANT|REVOKE|SET (PASSWORD|DEFAULT ROLE))\b/;
const DESTROYS_SEVERAL = /^((DROP|RENAME) (TABLES?|VIEW)|TRUNCATE|DELETE|UPDATE)\b/;
/** mysqldump writes this around the rows of each table. */
const ONLY_KEYS = /^ALTER TABLE \S*( \. \S*)? (DISABLE|ENABLE) KEYS$/;
const BYPASSING_VARIABLES = ['SQL_LOG_BIN', 'GTID_NEXT'];
/** mysqldump writes no rows for these engines, so an InnoDB table would be empty without anybody noticing. */
const ROWS_ARE_ELSEWHERE = /^(mrg_myisam|merge|federated)$/i;
/** MySQL 5.7 has this mode by default, and writes it before each trigger and routine. */
const REMOVED_SQL_MODE = 'NO_AUTO_CREATE_USER';
const FILLER_WORDS = ['IF', 'NOT', 'EXISTS', 'IGNORE', 'DELAYED', 'LOW_PRIORITY', 'INTO'];
/** The kind and the name of what a statement is about are among this many tokens. */
const HEAD_TOKENS = 16;

export const isSystemSchema = (database: string): boolean => SYSTEM_SCHEMAS.includes(database.toLowerCase());

/** What the cluster has before the import. Each character of a name is one byte. */
export type Existing = Readonly<{
  hasAccount: (user: string, host: string) => boolean;
  /** Without `table`, it tells whether the database has any table. */
  hasTable: (database: string, table?: string) => boolean;
}>;

export type PlanOptions = Readonly<{
  /** The default database at the start. */
  database: string | null;
  existing: Existing;
  /** The dump may drop existing tables. */
  replace: boolean;
  report: Report;
}>;

export class Planner {
  readonly grantTables = new GrantTables();
  /** The accounts that views, triggers, routines and events run as. */
  readonly definers = new Map<string, readonly [user: string, host: string]>();
  readonly #session = new Session();
  readonly #options: PlanOptions;
  readonly #report: Report;
  #database: string | null;

  constructor(options: PlanOptions) {
    this.#options = options;
    this.#report = options.report;
    this.#database = options.database;
  }

  get mode(): TextMode {
    return this.#session.mode;
  }

  /**
   * Returns the text to run, or null if the statement is left out.
   * @throws PhxError CONFIG_INVALID
   */
  plan(statement: Statement): Buffer | null {
    const sql = this.#decide(statement);
    if (sql !== null) this.#report.statements += 1;
    return sql;
  }

  #decide(statement: Statement): Buffer | null {
    const { sql, line } = statement;
    const head = tokensOf(sql, this.mode).take(HEAD_TOKENS).toArray();
    const words = head.map(({ key }) => key).join(' ');
    if (head.length === 0) return null;
    if (!STATEMENT_START.test(words)) {
      const start = JSON.stringify(sql.toString('utf8', 0, 40).split('\n')[0]);
      throw new PhxError('CONFIG_INVALID', `Line ${line} is not a statement of a dump. It begins with ${start}.`, {
        hint: 'If that is a message from mysqldump, dump again and keep its standard error out of the file.',
      });
    }
    if (SERVER_COMMAND.test(words)) return this.#leaveOut(words.replace(/^(\w+( \w+)?).*/s, '$1'));
    if (ACCOUNT_STATEMENT.test(words)) return this.#accountStatement(sql);
    if (/^SET\b/.test(words)) return this.#set(sql);
    if (/^USE\b/.test(words)) {
      this.#database = textOf(sql, head[1], this.mode);
      return this.#isSystem(this.#database) ? null : sql;
    }
    if (/^(CREATE|ALTER|DROP) (DATABASE|SCHEMA)\b/.test(words)) {
      const [, database] = this.#nameAt(sql, head, 2);
      if (this.#isSystem(database)) return null;
      if (words.startsWith('DROP')) this.#refuseToDrop(line, database);
      return sql;
    }
    const isInsert = /^(INSERT|REPLACE)\b/.test(words);
    const verb = isInsert ? 'INSERT' : /^(CREATE|DROP|ALTER) (TABLE|VIEW)\b/.exec(words)?.[0];
    const [database, table] = verb === undefined ? [this.#database, ''] : this.#nameAt(sql, head, isInsert ? 1 : 2);
    if (database === null && verb !== undefined) {
      throw new PhxError('CONFIG_INVALID', `The dump does not say which database line ${line} is for.`, {
        hint: 'Name the database with --database NAME.',
      });
    }
    if (database !== null && this.#isSystem(database)) {
      if (database.toLowerCase() === 'mysql') this.#readSchemaMysql(statement, verb, table);
      return /^(COMMIT|UNLOCK)\b/.test(words) ? sql : null;
    }
    for (const [schema, name] of this.#tablesAtRisk(sql, head, words)) {
      if (schema !== null) this.#refuseToDrop(line, schema, name);
    }
    if (verb === 'CREATE TABLE') return this.#createTable(sql, shown(`${database}.${table}`));
    return /^(CREATE|ALTER)\b/.test(words) ? this.#fitDefiner(sql, head) : sql;
  }

  /** Returns the database and the name that a statement has at index `from`, or after words such as IF EXISTS. */
  #nameAt(sql: Buffer, head: readonly Token[], from: number): readonly [string | null, string] {
    const at = head.findIndex(({ key }, i) => i >= from && !FILLER_WORDS.includes(key));
    const first = textOf(sql, head[at], this.mode);
    return head[at + 1]?.key === '.' ? [first, textOf(sql, head[at + 2], this.mode)] : [this.#database, first];
  }

  /** Returns the tables and views whose rows or definition the statement may destroy. */
  #tablesAtRisk(sql: Buffer, head: readonly Token[], words: string): readonly (readonly [string | null, string])[] {
    if (/^REPLACE\b/.test(words)) return [this.#nameAt(sql, head, 1)];
    if (/^ALTER TABLE\b/.test(words)) return ONLY_KEYS.test(words) ? [] : [this.#nameAt(sql, head, 2)];
    const redefinesView = /^(CREATE OR REPLACE|ALTER (ALGORITHM|DEFINER|SQL|VIEW))\b/.test(words);
    if (!redefinesView && !DESTROYS_SEVERAL.test(words)) return [];
    const tokens = [...tokensOf(sql, this.mode)];
    if (redefinesView) return [this.#nameAt(sql, tokens, tokens.findIndex(({ key }) => key === 'VIEW') + 1)];
    // Every word counts as a table's name here. At worst, a column with a table's name makes --replace necessary.
    return tokens.flatMap(({ kind }, i) =>
      (kind === 'word' || kind === 'name') && tokens[i - 1]?.key !== '.'
        ? [this.#nameAt(sql, tokens.slice(i, i + 3), 0)]
        : [],
    );
  }

  #isSystem(database: string): boolean {
    const isSystem = isSystemSchema(database);
    if (isSystem) this.#report.note('systemSchemas', database);
    return isSystem;
  }

  #leaveOut(what: string): null {
    this.#report.note('leftOut', what);
    return null;
  }

  #refuseToDrop(line: number, database: string, table?: string): void {
    if (isSystemSchema(database)) {
      throw new PhxError('CONFIG_INVALID', `Line ${line} of the dump would change the system schema ${database}.`);
    }
    if (this.#options.replace || !this.#options.existing.hasTable(database, table)) return;
    const name = shown(table === undefined ? `the database ${database}` : `${database}.${table}`);
    const problem = `Line ${line} of the dump would drop ${name}, which exists in the cluster, or overwrite it.`;
    throw new PhxError('CONFIG_INVALID', problem, {
      hint: 'Add --replace to let the dump replace the tables that it holds.',
    });
  }

  #set(sql: Buffer): Buffer | null {
    const { mode } = this;
    const assignments = assignmentsOf([...tokensOf(sql, mode)]);
    const refused = assignments.filter(({ variable, global }) => global || BYPASSING_VARIABLES.includes(variable));
    // MySQL itself refuses a statement that mixes both kinds. mysqldump writes none.
    if (refused.length === assignments.length) {
      for (const { variable, global } of refused) this.#leaveOut(`SET ${global ? 'GLOBAL ' : ''}${variable}`);
      return null;
    }
    this.#session.assign(sql, assignments);
    const edits = assignments.flatMap(({ variable, value: [token] }): Edit[] => {
      if (variable !== 'SQL_MODE' || token?.kind !== 'string') return [];
      const modes = textOf(sql, token, mode).split(',');
      if (!modes.includes(REMOVED_SQL_MODE) || !modes.every((each) => /^\w+$/.test(each))) return [];
      this.#report.note('sqlModeRemoved', REMOVED_SQL_MODE);
      return [{ ...token, text: `'${modes.filter((each) => each !== REMOVED_SQL_MODE).join(',')}'` }];
    });
    return edited(sql, edits);
  }

  #createTable(sql: Buffer, name: string): Buffer | null {
    const { otherEngine, namesDirectory, edits } = fitTableOptions(sql, [...tokensOf(sql, this.mode)], this.mode);
    if (otherEngine !== null && ROWS_ARE_ELSEWHERE.test(otherEngine)) {
      this.#report.warn(`${name} was left out, because a ${otherEngine} table has no rows of its own. Use a view.`);
      return null;
    }
    if (otherEngine !== null) this.#report.note('converted', `${name} (${otherEngine})`);
    if (namesDirectory) this.#report.note('directoryRemoved', name);
    this.#report.tables += 1;
    return edited(sql, edits);
  }

  /** Most views and triggers belong to root@localhost, which the cluster lacks. They would fail with error 1449. */
  #fitDefiner(sql: Buffer, head: readonly Token[]): Buffer {
    const at = head.findIndex(({ key }) => key === 'DEFINER');
    const [equals, userToken, sign, hostToken] = at < 0 ? [] : head.slice(at + 1);
    if (equals?.key !== '=' || sign?.key !== '@' || userToken === undefined || hostToken?.key !== '') return sql;
    const [user, host] = [textOf(sql, userToken, this.mode), textOf(sql, hostToken, this.mode)];
    if (user !== 'root' || this.#options.existing.hasAccount(user, host)) {
      this.definers.set(accountLabel(user, host), [user, host]);
      return sql;
    }
    this.#report.note('definerReplaced', accountLabel(user, host));
    return edited(sql, [{ ...hostToken, text: '`%`' }]);
  }

  /** `mysqldump --users` writes these. They run unless they name one of the accounts that an import never touches. */
  #accountStatement(sql: Buffer): Buffer | null {
    const tokens = [...tokensOf(sql, this.mode)];
    for (const [i, token] of tokens.entries()) {
      const user = textOf(sql, token, this.mode);
      if (tokens[i + 1]?.key !== '@' || !isReservedUser(user)) continue;
      this.#report.note('accountsLeftOut', accountLabel(user, textOf(sql, tokens[i + 2], this.mode)));
      return null;
    }
    return sql;
  }

  #readSchemaMysql({ sql, line }: Statement, verb: string | undefined, table: string): void {
    if (isGrantTable(table)) {
      const tokens = [...tokensOf(sql, this.mode)];
      if (verb === 'CREATE TABLE') this.grantTables.define(table, sql, tokens, this.mode);
      if (verb !== 'INSERT' || this.grantTables.insert(table, sql, tokens, this.mode)) return;
      throw new PhxError('CONFIG_INVALID', `The rows in line ${line} do not fit the columns of mysql.${table}.`, {
        hint: 'Dump again without --no-create-info, or with --complete-insert.',
      });
    }
    if (verb !== 'INSERT' || SERVERS_OWN.test(table)) return;
    this.#report.warn(
      table.startsWith('time_zone')
        ? 'The time zone tables were left out. Load them with mysql_tzinfo_to_sql if the cluster lacks them.'
        : table === 'proc' || table === 'event'
          ? `The rows of mysql.${table} were left out. Only a dump with --routines and --events carries those over.`
          : `The rows of mysql.${shown(table)} were left out.`,
    );
  }
}
