/** The record of the settings that a node's mysqld last served with, and of those that it runs with now. */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { z } from 'zod';
import { writeAtomically } from '../../files.ts';
import { mysqldSchema } from '../config-schema.ts';

const recordSchema = z.object({
  /** What mysqld was last started with before it served, and its version then. */
  good: z.object({ settings: mysqldSchema, mysqlVersion: z.string() }).nullable(),
  /** What the present mysqld was started with. */
  started: mysqldSchema.default({}),
  /** `started`, with the changes made by SET GLOBAL since. */
  running: mysqldSchema.default({}),
  /** The variables in `running` whose values are cluster-wide settings. */
  fromCluster: z.array(z.string()).default([]),
  /** mysqld's reason for not starting with the configured settings, while it runs with `good` instead. Else ''. */
  rollback: z.string().default(''),
});

export type SettingsRecord = z.infer<typeof recordSchema>;

const fileOf = (dataDir: string): string => join(dataDir, 'run', 'mysqld-settings.json');

/** An empty record if the node has none that can be read: nothing depends on it but the rollback. */
export function readSettingsRecord(dataDir: string): SettingsRecord {
  try {
    return recordSchema.parse(JSON.parse(readFileSync(fileOf(dataDir), 'utf8')));
  } catch {
    return recordSchema.parse({ good: null });
  }
}

export function writeSettingsRecord(dataDir: string, record: SettingsRecord): void {
  writeAtomically(fileOf(dataDir), `${JSON.stringify(record, null, 2)}\n`, 'durable');
}
