/** Reads --table and --into of `phxsql restore`. Each character of a name in the results is one byte. */
import { PhxError } from '../../base/errors.ts';
import { bytesOf, utf8Of } from '../../mysql/sql/token-edits.ts';
import type { TableName } from './rows.ts';

const PART = '(?:`((?:[^`]|``)+)`|([^`.]+))';
const NAME = new RegExp(`^${PART}(?:\\.${PART})?$`);

/** `tables` is null for all tables of the schema. `name` is null if the tables keep their names. */
export type TableChoice = Readonly<{
  schema: string;
  tables: readonly string[] | null;
  into: Readonly<{ schema: string; name: string | null }>;
}>;

export type Move = Readonly<{ from: TableName; to: TableName }>;

export const dotted = ({ schema, name }: TableName): string => utf8Of(`${schema}.${name}`);

/** The name is null for SCHEMA and SCHEMA.* */
function parseName(text: string): TableChoice['into'] {
  const [, quotedSchema, schema = quotedSchema?.replaceAll('``', '`'), quotedName, name] =
    NAME.exec(bytesOf(text.trim())) ?? [];
  if (schema === undefined)
    throw new PhxError('CONFIG_INVALID', `'${text}' is not of the form SCHEMA.TABLE or SCHEMA.`, {
      hint: "Put a name with a dot in backticks, as in '`example.org`.posts'.",
    });
  return { schema, name: quotedName?.replaceAll('``', '`') ?? (name === undefined || name === '*' ? null : name) };
}

/** @throws PhxError CONFIG_INVALID */
export function parseTableChoice(tables: readonly string[], intoText: string): TableChoice {
  const [named, into] = [tables.map(parseName), parseName(intoText)];
  const [schema = '', other] = new Set(named.map((each) => each.schema));
  if (other !== undefined) throw new PhxError('CONFIG_INVALID', 'The tables of one restore must be in one schema.');
  const names = named.flatMap(({ name }) => name ?? []);
  const isAll = names.length < named.length;
  if (into.name !== null && (isAll || names.length > 1)) {
    throw new PhxError('CONFIG_INVALID', `Several tables cannot be restored into the table ${intoText}.`, {
      hint: 'Name only a schema with --into. The tables keep their names there.',
    });
  }
  return { schema, tables: isAll ? null : [...new Set(names)], into };
}

export const movesOf = ({ schema, into }: TableChoice, tables: readonly string[]): readonly Move[] =>
  tables.map((name) => ({ from: { schema, name }, to: { schema: into.schema, name: into.name ?? name } }));
