// The directories and files of the image.

import { existsSync, readdirSync } from 'node:fs';
import { join } from 'node:path';
import { PhxError } from '../../base/errors.ts';

export const CONFIG_FILE = '/etc/phxsql/node.toml';
export const DATA_DIR = '/var/lib/phxsql';
/** A single node keeps its secrets and certificates beside its data, so that it needs only one volume. */
export const SINGLE_DIR = join(DATA_DIR, 'single');
export const SCRIPTS_DIR = '/docker-entrypoint-initdb.d';
export const OPTIONS_DIR = '/etc/mysql/conf.d';

/** This file exists while a new cluster is being prepared. It holds the name of the step that is running, if any. */
export const stepFileIn = (keysDir: string): string => join(keysDir, 'unfinished');

/** An empty folder may be a mount point that was prepared for the node. */
export function hasInDataDir(folder: 'mysql' | 'store'): boolean {
  const path = join(DATA_DIR, folder);
  return existsSync(path) && readdirSync(path).some((name) => name !== 'lost+found');
}

/** The image has no such directory, so somebody has mounted it, and expects the data to be kept there. */
export function refuseMysqlVolume(): void {
  if (!existsSync('/var/lib/mysql')) return;
  throw new PhxError(
    'CONFIG_INVALID',
    `A volume is mounted at /var/lib/mysql, but a node keeps its data in ${DATA_DIR}.`,
    {
      hint: `Remove that mount. To bring its data along, put a dump into ${SCRIPTS_DIR}.`,
    },
  );
}
