/** Reads the definitions of a server's objects, and creates them on another server. Each character is one byte. */

import { quotedName } from '../../mysql/sql/quoted-name.ts';
import { SHOWN_MODE } from '../../mysql/sql/shown-table.ts';
import { edited, utf8Of } from '../../mysql/sql/token-edits.ts';
import { tokensOf } from '../../mysql/sql/tokenizer.ts';
import { sqlText } from '../../mysqld/sql-text.ts';
import { type ByteSession, type Refusal, refusalIn } from './byte-session.ts';
import { withExactFloats } from './float-defaults.ts';
import { fitTableOptions } from './table-options.ts';

export type Kind = 'DATABASE' | 'TABLESPACE' | 'TABLE' | 'FUNCTION' | 'PROCEDURE' | 'VIEW' | 'TRIGGER' | 'EVENT';

/** `before` and `after` give the session and the schema the settings that the object was created with, and undo that. */
export type Definition = Readonly<{
  kind: Kind;
  schema: string;
  name: string;
  sql: string;
  before: readonly string[];
  after: readonly string[];
}>;

export type ObjectName = Pick<Definition, 'kind' | 'schema' | 'name'>;

export type Failure = Readonly<{ definition: Definition; refusal: Refusal }>;

/**
 * A definition shows a TIMESTAMP default in the session's time zone, so it is read and created in the same one. Without
 * explicit_defaults_for_timestamp, such a column would gain ON UPDATE CURRENT_TIMESTAMP.
 */
export const PLAIN_SESSION = `SET NAMES utf8mb4, sql_mode = 'NO_ENGINE_SUBSTITUTION', time_zone = '+00:00',
  sql_quote_show_create = ON, explicit_defaults_for_timestamp = ON, timestamp = DEFAULT`;
/** It ends a SET statement. A copy keeps a foreign key that refers to a key that is not unique. */
export const ANY_FOREIGN_KEY = '/*!80400 , restrict_fk_on_non_standard_key = OFF */';

/** For each kind, in the order of creation, the query that lists the objects of a schema. */
const LISTS: readonly (readonly [Kind, (schema: string) => string])[] = [
  [
    'TABLE',
    (schema) =>
      `TABLE_NAME FROM information_schema.TABLES WHERE TABLE_SCHEMA = ${schema} AND TABLE_TYPE = 'BASE TABLE' ORDER BY 1`,
  ],
  [
    'FUNCTION',
    (schema) =>
      `ROUTINE_NAME FROM information_schema.ROUTINES WHERE ROUTINE_SCHEMA = ${schema} AND ROUTINE_TYPE = 'FUNCTION' ORDER BY 1`,
  ],
  [
    'PROCEDURE',
    (schema) =>
      `ROUTINE_NAME FROM information_schema.ROUTINES WHERE ROUTINE_SCHEMA = ${schema} AND ROUTINE_TYPE = 'PROCEDURE' ORDER BY 1`,
  ],
  ['VIEW', (schema) => `TABLE_NAME FROM information_schema.VIEWS WHERE TABLE_SCHEMA = ${schema} ORDER BY 1`],
  [
    'TRIGGER',
    (schema) =>
      `TRIGGER_NAME FROM information_schema.TRIGGERS WHERE TRIGGER_SCHEMA = ${schema} ORDER BY ACTION_ORDER, 1`,
  ],
  ['EVENT', (schema) => `EVENT_NAME FROM information_schema.EVENTS WHERE EVENT_SCHEMA = ${schema} ORDER BY 1`],
];

export const qualified = ({ schema, name }: Pick<Definition, 'schema' | 'name'>): string =>
  `${quotedName(schema)}.${quotedName(name)}`;

/** Such as `table shop.orders`. */
export const labelOf = ({ kind, schema, name }: ObjectName): string =>
  utf8Of(`${kind.toLowerCase()} ${kind === 'DATABASE' || kind === 'TABLESPACE' ? name : `${schema}.${name}`}`);

export async function userSchemas(session: ByteSession): Promise<readonly string[]> {
  const rows = await session.rows(`SELECT SCHEMA_NAME FROM information_schema.SCHEMATA
    WHERE SCHEMA_NAME NOT IN ('mysql', 'sys', 'performance_schema', 'information_schema') ORDER BY 1`);
  return rows.map(([name = '']) => name);
}

/** Lists what the schemas hold, without opening any table. */
export async function listObjects(session: ByteSession, schemas: readonly string[]): Promise<readonly ObjectName[]> {
  const found: ObjectName[] = [];
  for (const [kind, list] of LISTS) {
    for (const schema of schemas) {
      for (const [name = ''] of await session.rows(`SELECT ${list(sqlText(schema))}`))
        found.push({ kind, schema, name });
    }
  }
  return found;
}

/** Returns the definitions in an order in which they can be created, except that a view may need a later one. */
export async function readDefinitions(
  session: ByteSession,
  schemas: readonly string[],
  isWanted: (object: ObjectName) => boolean = () => true,
): Promise<readonly Definition[]> {
  // Stored code comes in the character set in which it was written.
  await session.run(`${PLAIN_SESSION}, character_set_results = binary`);
  const found: Definition[] = [];
  const collations = new Map<string, string>();
  for (const schema of schemas) {
    const [[, sql = ''] = []] = await session.rows(`SHOW CREATE DATABASE ${quotedName(schema)}`);
    const [[collation = ''] = []] = await session.rows(
      `SELECT DEFAULT_COLLATION_NAME FROM information_schema.SCHEMATA WHERE SCHEMA_NAME = ${sqlText(schema)}`,
    );
    collations.set(schema, collation);
    found.push({ kind: 'DATABASE', schema, name: schema, sql, before: [], after: [] });
  }
  for (const { kind, schema, name } of (await listObjects(session, schemas)).filter(isWanted)) {
    found.push(await definitionOf(session, kind, schema, name, collations.get(schema) as string));
  }
  await session.run(PLAIN_SESSION);
  return [...tablespacesOf(found), ...found];
}

async function definitionOf(
  session: ByteSession,
  kind: Kind,
  schema: string,
  name: string,
  collation: string,
): Promise<Definition> {
  const [row = {}] = await session.records(`SHOW CREATE ${kind} ${qualified({ schema, name })}`);
  const sql = row[kind === 'TRIGGER' ? 'sql original statement' : `create ${kind.toLowerCase()}`] ?? '';
  const settings = ['sql_mode', 'time_zone', 'character_set_client', 'collation_connection'].flatMap((setting) =>
    row[setting] === undefined ? [] : `${setting} = ${sqlText(row[setting])}`,
  );
  if (kind === 'EVENT') {
    // MySQL would drop or disable an event whose time has passed by now.
    const [[created] = []] = await session.rows(`SELECT UNIX_TIMESTAMP(CREATED) FROM information_schema.EVENTS
      WHERE EVENT_SCHEMA = ${sqlText(schema)} AND EVENT_NAME = ${sqlText(name)}`);
    settings.push(`timestamp = ${created ?? 'DEFAULT'}`);
  }
  const thenCollation = row['database collation'] ?? collation;
  const collate = (to: string): readonly string[] =>
    thenCollation === collation ? [] : [`ALTER DATABASE COLLATE ${to}`];
  const before = [
    `USE ${quotedName(schema)}`,
    ...collate(thenCollation),
    ...(settings.length > 0 ? [`SET ${settings.join(', ')}`] : []),
  ];
  const after = settings.length > 0 ? [PLAIN_SESSION, ...collate(collation)] : [];
  return {
    kind,
    schema,
    name,
    sql: kind === 'TABLE' ? await portableTable(session, qualified({ schema, name }), sql) : sql,
    before,
    after,
  };
}

/** Turns what SHOW CREATE TABLE says into a statement that builds the same table on another machine. */
export const portableTable = (session: ByteSession, table: string, sql: string): Promise<string> =>
  withExactFloats(session, table, withoutDirectory(sql));

/** SHOW CREATE DATABASE has this option only in a comment, so the schema can be filled first. */
export const isReadOnly = ({ kind, sql }: Definition): boolean =>
  kind === 'DATABASE' && sql.includes('/* READ ONLY = 1 */');

function withoutDirectory(text: string): string {
  if (!text.includes('DIRECTORY')) return text;
  const sql = Buffer.from(text, 'latin1');
  return edited(sql, fitTableOptions(sql, [...tokensOf(sql, SHOWN_MODE)], SHOWN_MODE).edits).toString('latin1');
}

/** The general tablespaces that the tables lie in. */
function tablespacesOf(definitions: readonly Definition[]): readonly Definition[] {
  const names = definitions.flatMap(({ kind, sql }) =>
    kind === 'TABLE' ? (/^\) \/\*!50100 TABLESPACE `(?!innodb_)([^`]+)`/m.exec(sql)?.[1] ?? []) : [],
  );
  return [...new Set(names)].map((name) => {
    return {
      kind: 'TABLESPACE',
      schema: '',
      name,
      sql: `CREATE TABLESPACE ${quotedName(name)}`,
      before: [],
      after: [],
    };
  });
}

/** Returns the objects that MySQL has refused. Views are tried again for as long as another one succeeds. */
export async function createDefinitions(
  session: ByteSession,
  definitions: readonly Definition[],
): Promise<readonly Failure[]> {
  await session.run(`${PLAIN_SESSION}, foreign_key_checks = 0`);
  const create = async (some: readonly Definition[]): Promise<readonly Failure[]> => {
    const failures: Failure[] = [];
    for (const definition of some) {
      try {
        for (const sql of [...definition.before, definition.sql]) await session.run(sql);
      } catch (error) {
        failures.push({ definition, refusal: refusalIn(error) });
      }
      for (const sql of definition.after) await session.run(sql).catch(refusalIn);
    }
    return failures;
  };
  const standIns = await createDefiners(session, definitions);
  const failures = await create(definitions);
  let views = failures.filter(({ definition }) => definition.kind === 'VIEW');
  for (let before = Number.POSITIVE_INFINITY; views.length > 0 && views.length < before;) {
    before = views.length;
    views = [...(await create(views.map(({ definition }) => definition)))];
  }
  for (const account of standIns) await session.run(`DROP USER ${account}`);
  return [...failures.filter(({ definition }) => definition.kind !== 'VIEW'), ...views];
}

/**
 * A view on another view needs that one's definer, and an account's grants need the views. So the definers exist for a
 * while as locked accounts that may read everything. Returns those that it has created.
 */
async function createDefiners(session: ByteSession, definitions: readonly Definition[]): Promise<readonly string[]> {
  const definers = definitions.flatMap(
    ({ sql }) => /^CREATE (?:ALGORITHM=\w+ )?DEFINER=(`(?:[^`]|``)*`@`(?:[^`]|``)*`)/.exec(sql)?.[1] ?? [],
  );
  const created: string[] = [];
  for (const account of new Set(definers)) {
    if ((await session.run(`CREATE USER ${account} ACCOUNT LOCK`).catch(refusalIn)) instanceof Error) continue;
    await session.run(`GRANT SELECT, EXECUTE ON *.* TO ${account}`);
    created.push(account);
  }
  return created;
}

/** Two readings of an object are equal in this if only its rows have changed in between. */
export const withoutCounter = (sql: string): string => sql.replace(/^(\) .*?) AUTO_INCREMENT=\d+/m, '$1');
