/**
 * Stores the settings that change what a replayed transaction does, and that the binlog does not record. A backup notes
 * their values, and the archive's head notes when they have changed.
 */
import { isDeepStrictEqual } from 'node:util';
import * as z from 'zod';
import { FULL_TEXT, type SettingsAt, type UnloggedSettings } from '../mysqld/settings/statement-settings.ts';

/** The head keeps this many changes. */
const CHANGES_MAX = 256;

/** The fields of a manifest. Older releases refuse other names in `fullText`. */
export const replaySettingsShape = {
  fullText: z.partialRecord(z.enum(FULL_TEXT), z.string()).optional(),
  ddl: z.record(z.string(), z.string()).optional(),
};
export type ReplaySettings = z.infer<z.ZodObject<typeof replaySettingsShape>>;

export const changesSchema = z.array(z.object({ position: z.int(), values: z.record(z.string(), z.string()) }));

export function replaySettingsOf(values: UnloggedSettings): ReplaySettings {
  const set = Object.entries(values).filter(([, value]) => value !== '');
  const { fullText = [], ddl = [] } = Object.groupBy(set, ([name]) =>
    FULL_TEXT.some((each) => each === name) ? 'fullText' : 'ddl',
  );
  return { fullText: Object.fromEntries(fullText), ddl: Object.fromEntries(ddl) };
}

export const valuesIn = ({ fullText, ddl }: ReplaySettings): UnloggedSettings => ({ ...fullText, ...ddl });

/**
 * Adds a node's changes to those of the archive. The nodes make the same change at slightly different positions, and
 * the first one that is archived counts.
 */
export function withChanges(archived: readonly SettingsAt[], ofNode: readonly SettingsAt[]): SettingsAt[] {
  const all = [...archived];
  for (const change of ofNode) {
    const last = all.at(-1);
    if (change.position < (last?.position ?? 0) || isDeepStrictEqual(change.values, last?.values)) continue;
    if (change.position === last?.position) all.pop();
    all.push(change);
  }
  return all.slice(-CHANGES_MAX);
}

/** The tables that InnoDB reads when it opens a FULLTEXT index. */
export function stopwordTables(values: UnloggedSettings): readonly Readonly<{ schema: string; table: string }>[] {
  return [values['innodb_ft_server_stopword_table'], values['innodb_ft_user_stopword_table']].flatMap((name = '') => {
    const [schema = '', table] = name.split('/');
    return table === undefined ? [] : { schema, table };
  });
}
