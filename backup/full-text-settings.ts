/**
 * The settings that decide which words go into a FULLTEXT index. The replay has to index rows as the cluster did, or
 * MATCH would not find them after a restore.
 */
import { z } from 'zod';
import type { Row } from '../agent/mysqld/mysqld-admin.ts';

const NAMES = [
  'innodb_ft_min_token_size',
  'innodb_ft_max_token_size',
  'innodb_ft_enable_stopword',
  'innodb_ft_server_stopword_table',
  'ngram_token_size',
] as const;

export const FullTextSettings = z.partialRecord(z.enum(NAMES), z.string());
export type FullTextSettings = z.infer<typeof FullTextSettings>;

export const FULL_TEXT_COLUMNS = NAMES.map((name) => `@@GLOBAL.${name} AS ${name}`).join(', ');

/** `row` has the columns FULL_TEXT_COLUMNS. */
export function fullTextSettingsIn(row: Row = {}): FullTextSettings {
  return Object.fromEntries(NAMES.filter((name) => row[name] != null).map((name) => [name, String(row[name])]));
}

/** The ngram parser is a plugin, so mysqld does not know its variable in every mode. */
export const fullTextArgs = (settings: FullTextSettings = {}): readonly string[] =>
  Object.entries(settings).map(([name, value]) => `--loose-${name}=${value}`);
