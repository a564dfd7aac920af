/**
 * Decides for each statement of a dump whether it runs as it is, runs changed, or is left out. The values of rows keep
 * their bytes, except those of generated columns.
 */
import { PhxError } from '../../base/errors.ts';
import { assignmentsOf } from '../../mysql/sql/assignments.ts';
import { quotedName } from '../../mysql/sql/quoted-name.ts';
import { type Edit, edited, utf8Of } from '../../mysql/sql/token-edits.ts';
import { type TextMode, type Token, textOf, tokensOf } from '../../mysql/sql/tokenizer.ts';
import { AccountStatements } from '../accounts/account-statements.ts';
import { accountLabel } from '../accounts/accounts.ts';
import type { Existing } from '../accounts/existing.ts';
import { GrantTables, isGrantTable } from '../accounts/grant-tables.ts';
import type { Report } from '../shared/report.ts';
import { changeBy, Session } from '../shared/session.ts';
import { type Collations, fitCollations, OLD_DEFAULT_COLLATION } from './collations.ts';
import { Origin } from './origin.ts';
import type { Statement } from './statements.ts';
import { type Doubt, TableStatements } from './table-statements.ts';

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
/** MySQL 5.7 has this mode by default, and writes it before each trigger and routine. */
const REMOVED_SQL_MODE = 'NO_AUTO_CREATE_USER';
const FILLER_WORDS = ['IF', 'NOT', 'EXISTS', 'IGNORE', 'DELAYED', 'LOW_PRIORITY', 'INTO'];
/** The kind and the name of what a statement is about are among this many tokens. */
const HEAD_TOKENS = 24;
const OBJECT_KIND = /^(TABLE|VIEW|TRIGGER|PROCEDURE|FUNCTION|EVENT)$/;
/** mysqldump and phpMyAdmin save this setting at the top of a dump, and restore it at the end. */
const SAVED_COLLATION = '@OLD_COLLATION_CONNECTION';

type Named = readonly [kind: string, database: string | null, name: string];

export const isSystemSchema = (database: string): boolean => SYSTEM_SCHEMAS.includes(database.toLowerCase());

export type PlanOptions = Readonly<{
  /** The default database at the start. */
  database: string | null;
  existing: Existing;
  /** The dump may drop existing tables. */
  replace: boolean;
  collations: Collations;
  report: Report;
  doubt: Doubt;
}>;

export class Planner {
  readonly grantTables = new GrantTables();
  /** The accounts that views, triggers, routines and events run as. */
  readonly definers = new Map<string, readonly [user: string, host: string]>();
  readonly origin = new Origin();
  readonly accounts: AccountStatements;
  /** The last planned statement creates or changes an account. */
  isAboutAccounts = false;
  /** These statements must run before those that have been planned so far. */
  readonly drops: string[] = [];
  /** The object that the last statement was about, for messages. It is '' if there was none. */
  subject = '';
  readonly #tables: TableStatements;
  /** The databases and objects that have been dropped. */
  readonly #dropped = new Set<string>();
  /** What a complete dump has to undo before it ends. */
  readonly #open = new Set<'transaction' | 'collation'>();
  readonly #session = new Session();
  readonly #options: PlanOptions;
  readonly #report: Report;
  readonly #usedDatabases = new Set<string | null>();
  readonly #replacedCollations = new Set<string>();
  #database: string | null;

  constructor(options: PlanOptions) {
    this.#options = options;
    this.#report = options.report;
    this.#database = options.database;
    this.accounts = new AccountStatements(options.existing, options.report);
    this.#tables = new TableStatements(options.report, options.doubt);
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

  /** Call it after the last statement. */
  end(): void {
    this.#noteUnusedFlags();
    for (const name of this.origin.tool === null ? [] : this.#tables.withoutCharset) {
      this.#report.warn(
        `${name} names no character set, so it has that of its database. Compare it with the old server.`,
      );
    }
    if (this.#open.size === 0) return;
    this.#options.doubt('The dump lacks the statements with which such a dump ends.', 'It was cut short. Dump again.');
  }

  #noteUnusedFlags(): void {
    const { database, collations } = this.#options;
    const { unusedFlags } = this.#report;
    if (database !== null && this.#usedDatabases.size > 0 && !this.#usedDatabases.has(database)) {
      unusedFlags.push('--database has no effect on where the tables go, because the dump names its own databases.');
    }
    for (const [from, to] of Object.entries(collations)) {
      if (this.#replacedCollations.has(from)) continue;
      unusedFlags.push(
        `--collation ${from}=${to} has no effect, because no definition in the dump uses ${from} as its collation.`,
      );
    }
  }

  #decide(statement: Statement): Buffer | null {
    const { sql, line } = statement;
    const head = tokensOf(sql, this.mode).take(HEAD_TOKENS).toArray();
    const words = head.map(({ key }) => key).join(' ');
    this.subject = '';
    if (head.length === 0) return null;
    this.isAboutAccounts = ACCOUNT_STATEMENT.test(words);
    if (!STATEMENT_START.test(words)) {
      const start = JSON.stringify(sql.toString('utf8', 0, 40).split('\n')[0]);
      throw new PhxError('CONFIG_INVALID', `Line ${line} is not a statement of a dump. It begins with ${start}.`, {
        hint: 'If that is a message from mysqldump, dump again and keep its standard error out of the file.',
      });
    }
    if (SERVER_COMMAND.test(words)) return this.#leaveOut(words.replace(/^(\w+( \w+)?).*/s, '$1'));
    if (this.isAboutAccounts) return this.accounts.plan(sql, this.mode);
    if (words === 'START TRANSACTION' && this.origin.tool === 'phpMyAdmin') this.#open.add('transaction');
    if (words === 'COMMIT') this.#open.delete('transaction');
    if (/^SET\b/.test(words)) return this.#set(sql);
    if (/^USE\b/.test(words)) {
      this.#database = textOf(sql, head[1], this.mode);
      return this.#isSystem(this.#database) ? null : sql;
    }
    if (/^(CREATE|ALTER|DROP) (DATABASE|SCHEMA)\b/.test(words)) {
      const [, database] = this.#nameAt(sql, head, 2);
      if (this.#isSystem(database)) return null;
      this.subject = utf8Of(database);
      if (sql.includes('/* READ ONLY = 1 */'))
        this.#report.warn(
          `${this.subject} was read-only, and is writable now. ALTER DATABASE … READ ONLY = 1 changes that.`,
        );
      if (!words.startsWith('DROP')) return this.#define(sql, head, false);
      this.#refuseToDrop(line, database);
      this.#dropped.add(database);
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
    if (verb !== undefined) this.#usedDatabases.add(database);
    if (database !== null && this.#isSystem(database)) {
      if (database.toLowerCase() === 'mysql') this.#readSchemaMysql(statement, verb, table);
      return /^(COMMIT|UNLOCK)\b/.test(words) ? sql : null;
    }
    for (const [schema, name] of this.#tablesAtRisk(sql, head, words)) {
      if (schema !== null) this.#refuseToDrop(line, schema, name);
    }
    const object = this.#objectOf(sql, head, words);
    if (object !== null) {
      this.subject = utf8Of(`${object[1]}.${object[2]}`);
      if (words.startsWith('DROP')) this.#tables.withoutCharset.delete(this.subject);
      if (!words.startsWith('CREATE TEMPORARY')) this.#makeRoom(line, object, words);
    }
    if (isInsert) return edited(sql, this.#tables.insert(this.subject, sql, this.mode, this.origin.tool !== null));
    return /^(CREATE|ALTER)\b/.test(words) ? this.#define(sql, head, verb === 'CREATE TABLE') : sql;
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
    const name = utf8Of(table === undefined ? `the database ${database}` : `${database}.${table}`);
    const problem = `Line ${line} of the dump would drop ${name}, which exists in the cluster, or overwrite it.`;
    throw new PhxError('CONFIG_INVALID', problem, {
      hint: 'Add --replace to let the dump replace the tables that it holds.',
    });
  }

  #set(sql: Buffer): Buffer | null {
    const { mode } = this;
    const tokens = [...tokensOf(sql, mode)];
    const assignments = assignmentsOf(sql, tokens, mode).map(changeBy);
    const refused = assignments.filter(({ variable, global }) => global || BYPASSING_VARIABLES.includes(variable));
    // MySQL itself refuses a statement that mixes both kinds. mysqldump writes none.
    if (refused.length === assignments.length) {
      for (const { variable, global } of refused) this.#leaveOut(`SET ${global ? 'GLOBAL ' : ''}${variable}`);
      return null;
    }
    this.#session.assign(sql, assignments);
    for (const { variable, value } of assignments) {
      if (variable === SAVED_COLLATION) this.#open.add('collation');
      if (value.map(({ key }) => key).join('') === SAVED_COLLATION) this.#open.delete('collation');
    }
    const edits = assignments.flatMap(({ variable, value: [token] }): Edit[] => {
      if (variable !== 'SQL_MODE' || token?.kind !== 'string') return [];
      const modes = textOf(sql, token, mode).split(',');
      if (!modes.includes(REMOVED_SQL_MODE) || !modes.every((each) => /^\w+$/.test(each))) return [];
      this.#report.note('sqlModeRemoved', REMOVED_SQL_MODE);
      return [{ ...token, text: `'${modes.filter((each) => each !== REMOVED_SQL_MODE).join(',')}'` }];
    });
    return edited(sql, [...edits, ...this.#fitCollations(sql, tokens, false)]);
  }

  /** Returns the text of a CREATE or an ALTER, or null if it is left out. */
  #define(sql: Buffer, head: readonly Token[], createsTable: boolean): Buffer | null {
    const tokens = [...tokensOf(sql, this.mode)];
    const edits = createsTable
      ? this.#tables.create(this.subject, sql, tokens, this.mode)
      : this.#fitDefiner(sql, head);
    const isStoredCode = !/^(TABLE|DATABASE|SCHEMA)$/.test(head[1]?.key ?? '');
    return edits === null ? null : edited(sql, [...edits, ...this.#fitCollations(sql, tokens, isStoredCode)]);
  }

  #fitCollations(sql: Buffer, tokens: readonly Token[], isStoredCode: boolean): readonly Edit[] {
    const { server } = this.origin;
    const implied = server === 'mysql-5' || server === 'mariadb' ? { utf8mb4: OLD_DEFAULT_COLLATION } : {};
    const collations: Collations = { ...implied, ...this.#options.collations };
    const { edits, replaced, declaresBare, convertsBare } = fitCollations(
      sql,
      tokens,
      this.mode,
      collations,
      isStoredCode,
    );
    for (const name of replaced) {
      this.#replacedCollations.add(name);
      this.#report.note('collations', `${name} became ${collations[name]}`);
    }
    if (convertsBare && collations['utf8mb4'] !== undefined) {
      this.#report.warn(
        `${this.subject} converts a value to utf8mb4, which then compares by utf8mb4_0900_ai_ci. Add COLLATE there.`,
      );
    }
    if (declaresBare && server === null && collations['utf8mb4'] === undefined) {
      this.#report.warn(
        `The dump does not name its server, so utf8mb4 without a collation means utf8mb4_0900_ai_ci. For MySQL 5 or MariaDB, add --collation utf8mb4=${OLD_DEFAULT_COLLATION}.`,
      );
    }
    return edits;
  }

  /** phpMyAdmin and `mysqldump --skip-add-drop-table` create an object without dropping the one of that name. */
  #makeRoom(line: number, [kind, database, name]: Named, words: string): void {
    const { existing, replace } = this.#options;
    const isTable = kind === 'TABLE' || kind === 'VIEW';
    const key = JSON.stringify([isTable || kind, database, name]);
    if (words.startsWith('DROP')) this.#dropped.add(key);
    if (!words.startsWith('CREATE') || database === null || this.#dropped.has(key) || this.#dropped.has(database))
      return;
    const mayExist = /^CREATE OR REPLACE|IF NOT EXISTS/.test(words) && !(replace && this.origin.tool === 'phpMyAdmin');
    if (mayExist || !(isTable ? existing.hasTable(database, name) : replace && existing.hasSchema(database))) return;
    if (isTable) this.#refuseToDrop(line, database, name);
    this.#dropped.add(key);
    for (const each of isTable ? ['TABLE', 'VIEW'] : [kind]) {
      this.drops.push(`DROP ${each} IF EXISTS ${quotedName(database)}.${quotedName(name)}`);
    }
  }

  /** Returns the object that a statement creates, changes, drops or fills. */
  #objectOf(sql: Buffer, head: readonly Token[], words: string): Named | null {
    if (/^(INSERT|REPLACE)\b/.test(words)) return ['TABLE', ...this.#nameAt(sql, head, 1)];
    const at = /^(CREATE|ALTER|DROP)\b/.test(words) ? head.findIndex(({ key }) => OBJECT_KIND.test(key)) : -1;
    return at < 0 ? null : [head[at]?.key ?? '', ...this.#nameAt(sql, head, at + 1)];
  }

  /** Most views and triggers belong to root@localhost, which the cluster lacks. They would fail with error 1449. */
  #fitDefiner(sql: Buffer, head: readonly Token[]): readonly Edit[] {
    const at = head.findIndex(({ key }) => key === 'DEFINER');
    const [equals, userToken, sign, hostToken] = at < 0 ? [] : head.slice(at + 1);
    if (equals?.key !== '=' || sign?.key !== '@' || userToken === undefined || hostToken?.key !== '') return [];
    const [user, host] = [textOf(sql, userToken, this.mode), textOf(sql, hostToken, this.mode)];
    if (user !== 'root' || this.#options.existing.hasAccount(user, host)) {
      this.definers.set(accountLabel(user, host), [user, host]);
      return [];
    }
    this.#report.note('definerReplaced', accountLabel(user, host));
    return [{ ...hostToken, text: '`%`' }];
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
          : `The rows of mysql.${utf8Of(table)} were left out.`,
    );
  }
}
