// Asks a server what there is to draw from: session variables with values, engines, functions and table options.

import type { Connection, RowDataPacket } from 'mysql2/promise';

export type ServerLists = Readonly<{
  /** For each variable that root may set, the statements that give it another value than its default. */
  variables: ReadonlyMap<string, readonly string[]>;
  engines: readonly string[];
  /** Calls in which each `?` stands for an argument. */
  functions: readonly string[];
  tableOptions: readonly string[];
  /** The words of each line of the grammar of ALTER TABLE, up to the first choice or name. */
  kindsOfAlter: readonly string[];
}>;

/** A number also selects a member of an enumeration, a set of flags, a character set or a locale. */
const VALUES = [0, 1, 2, 3, 8, 9, 1024, 1_000_000, "'+09:00'", "'-03:30'", "'MyISAM'", "'MEMORY'", "'binary'"];
/** These are the flags of sql_mode, which has too many for the numbers above. */
const MODES = Array.from({ length: 33 }, (_, bit) => 2 ** bit);
/** MySQL knows the first three, and takes the last for an unknown engine. */
const OTHER_ENGINES = ['HEAP', 'MERGE', 'NDB', 'Aria'];
const CATEGORIES = '^(String|Numeric|Date and Time|Flow Control|Bit|Encryption|Miscellaneous) Functions|^Comparison';
const OPERATORS = [...'+-*/%&|^', 'DIV', '<', '<=>', 'LIKE', 'XOR', '<<', '||'].map((sign) => `(? ${sign} ?)`);
const TYPES = ['CHAR', 'DATE', 'TIME', 'DATETIME', 'SIGNED', 'UNSIGNED', 'DECIMAL(20, 8)', 'DOUBLE', 'BINARY'];
const UNITS = ['WEEK', 'HOUR', 'DAY_HOUR', 'YEAR_MONTH'];
/** The grammar of these is not that of a call. */
const SPECIAL = [
  ...TYPES.map((type) => `CAST(? AS ${type})`),
  ...UNITS.map((unit) => `EXTRACT(${unit} FROM ?)`),
  '(? + INTERVAL ? HOUR)',
  "DATE_FORMAT(?, '%M %H %v')",
  "CAST(? AT TIME ZONE '+00:00' AS DATETIME)",
  'CONVERT(? USING latin1)',
];
const ER_SPECIFIC_ACCESS_DENIED = 1227;

/** Every connection is root's, so the variables are those that a user can set. */
export async function readServerLists(connect: () => Promise<Connection>): Promise<ServerLists> {
  const connection = await connect();
  const column = async (sql: string): Promise<string[]> =>
    (await connection.query<RowDataPacket[]>(sql))[0].map((row) => String(Object.values(row)[0]));
  const errorOf = (sql: string): Promise<number> =>
    connection.query(sql).then(
      () => 0,
      ({ errno }) => errno,
    );
  try {
    const [grammar = ''] = await column("SELECT description FROM mysql.help_topic WHERE name = 'ALTER TABLE'");
    const names =
      await column(`SELECT t.name FROM mysql.help_topic t JOIN mysql.help_category c USING (help_category_id)
      WHERE c.name RLIKE '${CATEGORIES}' ORDER BY 1`);
    const functions = [...OPERATORS, ...SPECIAL];
    for (const name of names.map((each) => each.replace(/ FUNCTION$/, '')).filter((each) => /^\w+$/.test(each))) {
      for (const call of ['?', '?, ?', '?, ?, ?'].map((list) => `${name}(${list})`)) {
        const sql = `SELECT ${call.replaceAll('?', 'name')} FROM mysql.help_topic`;
        if ((await errorOf(`PREPARE probe FROM '${sql}'`)) === 0) functions.push(call);
      }
    }
    const engines = [...(await column('SELECT ENGINE FROM information_schema.ENGINES ORDER BY 1')), ...OTHER_ENGINES];
    const variables = new Map<string, string[]>();
    for (const name of await column('SELECT VARIABLE_NAME FROM performance_schema.session_variables ORDER BY 1')) {
      if ((await errorOf(`DO @@SESSION.${name}`)) !== 0) continue;
      const statements = await settingsOf(name, connect);
      if (statements.length > 0) variables.set(name, statements);
    }
    return { variables, engines, functions, ...readGrammar(grammar) };
  } finally {
    connection.destroy();
  }
}

/** Each variable gets its own session, because some values end it or make it useless. */
async function settingsOf(name: string, connect: () => Promise<Connection>): Promise<string[]> {
  const connection = await connect();
  connection.on('error', () => {});
  const now = async (): Promise<unknown> =>
    String((await connection.query<RowDataPacket[]>(`SELECT HEX(@@SESSION.${name}) AS hex LIMIT 1`))[0][0]?.['hex']);
  const byValue = new Map([[await now(), '']]);
  for (const value of name === 'sql_mode' ? MODES : VALUES) {
    let sql = `SET SESSION ${name} = ${value}`;
    try {
      await connection.query(sql).catch(({ errno }) => {
        if (errno !== ER_SPECIFIC_ACCESS_DENIED) throw new Error('The value is refused.');
        sql = `CALL mysql.phxsql_set_session('${name}', '${value === 0 ? 'OFF' : value === 1 ? 'ON' : Number(value)}')`;
        return connection.query(sql);
      });
      const got = await now();
      if (!byValue.has(got)) byValue.set(got, sql);
    } catch {
      // This value is not for this variable.
    }
  }
  connection.destroy();
  return [...byValue.values()].slice(1);
}

function readGrammar(text: string): Pick<ServerLists, 'tableOptions' | 'kindsOfAlter'> {
  const linesOf = (rule: string): string[] =>
    (new RegExp(`^${rule}: \\{\\n(.*?)^\\}`, 'ms').exec(text)?.[1] ?? '').split(/^ {2}\| /m).map((line) => line.trim());
  const tableOptions = linesOf('table_option').flatMap((line) => {
    const [, name, value = ''] = /^(\w+) \[=\] (.*)/.exec(line) ?? [];
    const values = value === 'value' ? ['0', '8', '100'] : value === "'string'" ? ["'{}'"] : [];
    return (value.startsWith('{') ? value.slice(1, -1).split('|') : values).map((each) => `${name} = ${each.trim()}`);
  });
  const kindsOfAlter = [...linesOf('alter_option'), ...linesOf('partition_option')].flatMap((line) => {
    const [, before = '', choice] =
      /^([A-Z ]*)(?:\{([A-Z |]+)\})?/.exec(line.replaceAll(/\[[A-Z[\] ]+(symbol)?\]+ /g, '')) ?? [];
    return (choice?.split('|') ?? ['']).map((word) => `${before}${word.trim()}`.trim()).filter((words) => words !== '');
  });
  return { tableOptions, kindsOfAlter };
}
