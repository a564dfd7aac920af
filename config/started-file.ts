/** A copy of the configuration file as the running node read it. `phxsql config apply` restores it after a failure. */
import { existsSync, readFileSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { writeAtomically } from '../base/system/durable-file.ts';

const fileOf = (dataDir: string): string => join(dataDir, 'run', 'started.toml');

/** A full disk must not keep the node from starting, and an older copy must not be taken for this one. */
export function keepStartedFile(dataDir: string, text: string): void {
  try {
    writeAtomically(fileOf(dataDir), text, 'fleeting');
  } catch {
    rmSync(fileOf(dataDir), { force: true });
  }
}

/** Null if an earlier release started the node. */
export const readStartedFile = (dataDir: string): string | null =>
  existsSync(fileOf(dataDir)) ? readFileSync(fileOf(dataDir), 'utf8') : null;
