// The directories and files of the image.

import { existsSync, readdirSync } from 'node:fs';
import { join } from 'node:path';
import { nodeId } from '../../base/brands.ts';

export const OWN_VOLUME = '/var/lib/phxsql';
/** If a volume is mounted where the official image has it, the node lives in a folder of it that no schema can be named. */
export const MYSQL_VOLUME = '/var/lib/mysql';
export const NODE_FOLDER = 'phxsql-node';
export const RETURNING_DIR = join(MYSQL_VOLUME, '.phxsql-returning');

/** deploy/container/phxsql.sh chooses between the two paths. */
const chosen = (variable: string, other: string, usual: string): string =>
  process.env[variable] === other ? other : usual;

export const DATA_DIR = chosen('PHXSQL_DATA_DIR', join(MYSQL_VOLUME, NODE_FOLDER), OWN_VOLUME);
/** A single node keeps its secrets and certificates beside its data, so that it needs only one volume. */
export const SINGLE_DIR = join(DATA_DIR, 'single');
export const SINGLE_NODE = { cluster: 'phxsql', node: nodeId(1) } as const;
export const CONFIG_FILE = chosen('PHXSQL_CONFIG', join(SINGLE_DIR, 'node.toml'), '/etc/phxsql/node.toml');
/** This file exists from the start of an adoption on. */
export const ADOPTION_MARK = join(DATA_DIR, 'from-mysql-image');
/** This file exists while a single node is stopped, unless it was killed. Its MySQL may still lack commits. */
export const CLEAN_STOP_MARK = join(SINGLE_DIR, 'stopped-cleanly');
/** This file exists from when `setup` has prepared the first data until node 1 has found it. */
export const FIRST_DATA_MARK = '/passwords/first-data';
export const SCRIPTS_DIR = '/docker-entrypoint-initdb.d';
export const OPTIONS_DIR = '/etc/mysql/conf.d';

/** This file exists while a new cluster is being prepared. It holds the name of the step that is running, if any. */
export const stepFileIn = (keysDir: string): string => join(keysDir, 'unfinished');

/** An empty folder may be a mount point that was prepared for the node. */
export function hasInDataDir(folder: 'mysql' | 'store'): boolean {
  const path = join(DATA_DIR, folder);
  return existsSync(path) && readdirSync(path).some((name) => name !== 'lost+found');
}
