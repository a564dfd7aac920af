/**
 * The settings that change what a replayed transaction does, and that the binlog does not record. A backup notes their
 * values, so that a restore builds the same tables and indexes as the cluster did.
 */
import * as z from 'zod';
import type { Row } from '../mysqld/mysqld-admin.ts';

/** These decide which words go into a FULLTEXT index. */
const FULL_TEXT = [
  'innodb_ft_min_token_size',
  'innodb_ft_max_token_size',
  'innodb_ft_enable_stopword',
  'innodb_ft_server_stopword_table',
  'ngram_token_size',
] as const;

/** These decide what DDL builds, or the value of an expression in a generated column, an index or a constraint. */
const DDL = [
  'block_encryption_mode',
  'default_week_format',
  'div_precision_increment',
  'innodb_default_row_format',
  'innodb_file_per_table',
  'innodb_ft_user_stopword_table',
  'max_allowed_packet',
  'regexp_stack_limit',
  'regexp_time_limit',
] as const;

/** The fields of a manifest. */
export const replaySettingsShape = {
  fullText: z.partialRecord(z.enum(FULL_TEXT), z.string()).optional(),
  ddl: z.record(z.string(), z.string()).optional(),
};
export type ReplaySettings = z.infer<z.ZodObject<typeof replaySettingsShape>>;

export const REPLAY_COLUMNS = [...FULL_TEXT, ...DDL].map((name) => `@@GLOBAL.${name} AS ${name}`).join(', ');

function pick(values: Row, names: readonly string[]): Record<string, string> {
  return Object.fromEntries(names.filter((name) => values[name] != null).map((name) => [name, String(values[name])]));
}

/** `row` has the columns REPLAY_COLUMNS. */
export function replaySettingsIn(row: Row = {}): ReplaySettings {
  return { fullText: pick(row, FULL_TEXT), ddl: pick(row, DDL) };
}

/**
 * Only known names become options, because a manifest must not be able to make mysqld load code. The ngram parser is a
 * plugin, so mysqld does not know its variable in every mode.
 */
export function replayArgs({ fullText = {}, ddl = {} }: ReplaySettings): readonly string[] {
  return Object.entries({ ...fullText, ...pick(ddl, DDL) }).map(([name, value]) => `--loose-${name}=${value}`);
}

/** The tables that InnoDB reads when it opens a FULLTEXT index. */
export function stopwordTables({
  fullText = {},
  ddl = {},
}: ReplaySettings): readonly Readonly<{ schema: string; table: string }>[] {
  return [fullText.innodb_ft_server_stopword_table, ddl['innodb_ft_user_stopword_table']].flatMap((name = '') => {
    const [schema = '', table] = name.split('/');
    return table === undefined ? [] : { schema, table };
  });
}
