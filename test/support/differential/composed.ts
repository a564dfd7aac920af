// Runs each kind of statement that MySQL composes for the binlog, and reads the bytes that a server has stored for them.

import { quotedName } from '../../../mysql/sql/quoted-name.ts';
import type { Query } from './contents.ts';
import type { OddSession } from './odd-session.ts';

/** The names of the schema and of the accounts begin with `prefix`. */
export async function composeAll(session: OddSession, prefix: string): Promise<void> {
  const name = () => session.name();
  const text = () => session.text();
  const narrow = () => session.narrowText();
  const plain = () => session.narrowText([]);
  const [schema, user, role] = [session.name(prefix, []), session.name(prefix, []), session.name(prefix, [])];
  const [table, temporary, dropped, column, view, procedure, savepoint] = Array.from({ length: 7 }, name);
  const columns = () => `${column} VARCHAR(40) DEFAULT ${text()} COMMENT ${narrow()},
    e ENUM(${narrow()}, ${narrow()}) NOT NULL, s SET(${narrow()}, ${narrow()}), c CHAR(30) DEFAULT ${text()},
    b VARBINARY(40) DEFAULT ${text()}, at TIMESTAMP NULL DEFAULT '2020-02-03 04:05:06', r REAL DEFAULT 1.5`;
  const fill = (target?: string) => `INSERT INTO ${target} (id, e, s) VALUES (1, 1, 1), (2, 2, 3)`;
  const [copy, keyless] = [name(), name()];
  await session.run(
    `CREATE DATABASE ${schema}`,
    `USE ${schema}`,
    `CREATE TABLE ${table} (id INT PRIMARY KEY, ${columns()}) COMMENT ${narrow()}`,
    fill(table),
    // This looks like a composed statement, as do those in a dump.
    `CREATE TABLE ${name()} (\n  \`id\` int NOT NULL,\n  \`v\` varchar(40) DEFAULT ${narrow()},\n  PRIMARY KEY (\`id\`)\n) ENGINE=InnoDB`,
    `CREATE TABLE ${name()} (PRIMARY KEY (id), KEY ${name()} (e)) SELECT * FROM ${table}`,
    `CREATE TABLE ${name()} (id INT PRIMARY KEY, v VARCHAR(40) DEFAULT (${plain()}), CHECK (v <> ${plain()}),
       g BIGINT AS (id + CRC32(${plain()})) VIRTUAL) SELECT 1 AS id`,
    `CREATE TEMPORARY TABLE ${temporary} (id INT PRIMARY KEY, ${columns()})`,
    `CREATE TABLE ${copy} LIKE ${temporary}`,
    fill(copy),
    `CREATE TABLE ${keyless} (id INT, ${columns()})`,
    ...['BEGIN', fill(keyless), `SAVEPOINT ${savepoint}`, `UPDATE ${keyless} SET c = ${text()}`, 'COMMIT'],
    `ALTER TABLE ${table} ADD ${name()} ENUM(${text()}, ${text()}) NOT NULL`,
    `CREATE TABLE ${dropped} LIKE ${table}`,
    `DROP TABLE IF EXISTS ${dropped}`,

    `CREATE ROLE ${role}`,
    `CREATE USER ${user} IDENTIFIED BY ${text()} DEFAULT ROLE ${role}`,
    `ALTER USER ${user} WITH MAX_USER_CONNECTIONS 7`,
    `SET PASSWORD FOR ${user} = ${text()}`,
    `GRANT ${role} TO ${user} WITH ADMIN OPTION`,
    `ALTER USER ${user} DEFAULT ROLE ALL`,
    `GRANT SELECT, DELETE, EXECUTE ON ${schema}.* TO ${user}`,
    `GRANT UPDATE (${column}) ON ${table} TO ${user}`,
    `REVOKE DELETE ON ${schema}.* FROM ${user}`,

    `CREATE VIEW ${view} AS SELECT 1 AS one`,
    `ALTER DEFINER = ${user} VIEW ${view} (${name()}, ${name()}) AS SELECT ${column}, e FROM ${table}`,
    `CREATE PROCEDURE ${schema}.${procedure} (${name()} ENUM(${narrow()})) COMMENT ${narrow()} SELECT ${narrow()}`,
    `GRANT EXECUTE ON PROCEDURE ${procedure} TO ${role}`,
    `CREATE DEFINER = ${user} FUNCTION ${name()} () RETURNS ENUM(${narrow()}) DETERMINISTIC COMMENT ${narrow()} RETURN 1`,
    `CREATE DEFINER = ${user} TRIGGER ${name()} BEFORE INSERT ON ${table} FOR EACH ROW SET NEW.c = ${narrow()}`,
    `CREATE DEFINER = ${user} EVENT ${name()} ON SCHEDULE EVERY 1 DAY DISABLE COMMENT ${narrow()} DO DO ${narrow()}`,
  );
}

/** The first column of each holds the name of the schema or of the account. */
const CATALOGUE = {
  'information_schema.TABLES': 'TABLE_SCHEMA TABLE_NAME TABLE_COLLATION TABLE_COMMENT',
  'information_schema.COLUMNS':
    'TABLE_SCHEMA TABLE_NAME COLUMN_NAME COLUMN_TYPE COLLATION_NAME COLUMN_DEFAULT COLUMN_COMMENT',
  'information_schema.CHECK_CONSTRAINTS': "CONSTRAINT_SCHEMA REPLACE(CHECK_CLAUSE,'`','')",
  'information_schema.STATISTICS': 'TABLE_SCHEMA TABLE_NAME INDEX_NAME COLUMN_NAME',
  // A replica quotes all names in a view or a check, whatever sql_quote_show_create was.
  'information_schema.VIEWS': "TABLE_SCHEMA TABLE_NAME REPLACE(VIEW_DEFINITION,'`','') DEFINER CHARACTER_SET_CLIENT",
  'information_schema.ROUTINES':
    'ROUTINE_SCHEMA ROUTINE_NAME ROUTINE_DEFINITION ROUTINE_COMMENT DEFINER SQL_MODE CHARACTER_SET_CLIENT',
  'information_schema.PARAMETERS': 'SPECIFIC_SCHEMA SPECIFIC_NAME PARAMETER_NAME DTD_IDENTIFIER',
  'information_schema.TRIGGERS': 'TRIGGER_SCHEMA TRIGGER_NAME ACTION_STATEMENT DEFINER SQL_MODE CHARACTER_SET_CLIENT',
  'information_schema.EVENTS': 'EVENT_SCHEMA EVENT_NAME EVENT_DEFINITION EVENT_COMMENT DEFINER SQL_MODE',
  'mysql.user': 'User authentication_string max_user_connections',
  'mysql.db': 'User Db Select_priv Delete_priv',
  'mysql.columns_priv': 'User Db Table_name Column_name',
  'mysql.procs_priv': 'User Db Routine_name',
  'mysql.role_edges': 'TO_USER FROM_USER WITH_ADMIN_OPTION',
  'mysql.default_roles': 'USER DEFAULT_ROLE_USER',
};

/** The dictionary prints `?` for some letters, so the members of an ENUM and the defaults are also read from the rows. */
export async function storedBytes(query: Query, prefix: string): Promise<ReadonlySet<string>> {
  const lines: string[] = [];
  const read = async (values: readonly string[], from: string): Promise<void> => {
    const hex = values.map((value, i) => `HEX(CAST(${value} AS BINARY)) AS v${i}`);
    for (const row of await query(`SELECT ${hex} FROM ${from}`)) {
      const bytes = Object.values(row).map((each) => each && Buffer.from(String(each), 'hex').toString('latin1'));
      lines.push(`${from}: ${JSON.stringify(bytes)}`);
    }
  };
  for (const [table, list] of Object.entries(CATALOGUE)) {
    const columns = list.split(' ');
    await read(columns, `${table} WHERE ${columns[0]} LIKE '${prefix}%'`);
  }
  const columns =
    await query(`SELECT TABLE_SCHEMA AS s, TABLE_NAME AS t, COLUMN_NAME AS c, IF(EXTRA = '', IS_NULLABLE, 'NO') AS optional
    FROM information_schema.COLUMNS JOIN information_schema.TABLES USING (TABLE_SCHEMA, TABLE_NAME)
    WHERE TABLE_SCHEMA LIKE '${prefix}%' AND TABLE_TYPE = 'BASE TABLE' ORDER BY ORDINAL_POSITION`);
  const quoted = (name: unknown) => quotedName(String(name));
  for (const [table, own] of Map.groupBy(columns, ({ s, t }) => `${quoted(s)}.${quoted(t)}`)) {
    await read(
      own.flatMap(({ c, optional }) => [quoted(c), ...(optional === 'YES' ? [`DEFAULT(${quoted(c)})`] : [])]),
      table,
    );
  }
  return new Set(lines);
}
