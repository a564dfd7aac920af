/** Sizes InnoDB's buffer pool and redo log for a host or container that runs one node and nothing else. */
import { atLeast, parseMysqlVersion } from '../../base/mysql-install.ts';
import type { UserSettings } from './my-cnf.ts';

const MIB = 2 ** 20;

/** Our own processes take about 320 MiB, and mysqld about as much again before it has a buffer pool. */
const RESERVED_MIB = 768;
/** The rest is for connections, temporary tables and the page cache, through which the binlogs and the log go. */
const POOL_SHARE = 0.7;
/** This is innodb_buffer_pool_chunk_size, and also the smallest pool that we suggest. */
const CHUNK_MIB = 128;
const INSTANCES_MAX = 8;
const REDO_MIB_MIN = 128;
/** A larger redo log gains little, and makes the recovery after a crash longer. */
const REDO_MIB_MAX = 4096;
/** mysqld allocates the whole redo log when it starts, so it may take only this share of the disk. */
const REDO_DISK_SHARE = 0.05;

/** Options for the [mysqld] section. MySQL knows innodb_redo_log_capacity from 8.0.30 on. */
export type MemorySettings = Readonly<{
  innodb_buffer_pool_size: string;
  innodb_buffer_pool_instances: number;
  innodb_redo_log_capacity: string;
}>;

/**
 * Returns the settings for this much memory. 1 GiB gets a pool of 128M, 4 GiB gets 2304M, and 32 GiB gets 21G.
 *
 * mysqld rounds the pool up to a whole number of chunks per instance, and from 8.4 on it derives the instances from the
 * machine's cores. That could add almost half to the pool and break a container's limit, so we choose the instances too.
 */
export function memorySettings(memoryBytes: number, diskBytes = Number.POSITIVE_INFINITY): MemorySettings {
  if (!Number.isFinite(memoryBytes) || memoryBytes <= 0) throw new RangeError(`${memoryBytes} is not a memory size`);
  const wantedMib = (memoryBytes / MIB - RESERVED_MIB) * POOL_SHARE;
  const instances = clamp(Math.floor(wantedMib / 1024), 1, INSTANCES_MAX);
  const poolMib = Math.max(CHUNK_MIB, roundDown(wantedMib, CHUNK_MIB * instances));
  const redoMib = Math.min(poolMib / 4, (diskBytes / MIB) * REDO_DISK_SHARE);
  return {
    innodb_buffer_pool_size: sizeText(poolMib),
    innodb_buffer_pool_instances: instances,
    innodb_redo_log_capacity: sizeText(clamp(roundDown(redoMib, REDO_MIB_MIN), REDO_MIB_MIN, REDO_MIB_MAX)),
  };
}

/** A user who sets one of the variables on the right has decided the option on the left. */
const DECIDED_BY: Readonly<Record<keyof MemorySettings, readonly string[]>> = {
  innodb_buffer_pool_size: ['innodb_dedicated_server'],
  innodb_buffer_pool_instances: ['innodb_dedicated_server', 'innodb_buffer_pool_size'],
  innodb_redo_log_capacity: ['innodb_dedicated_server', 'innodb_log_file_size', 'innodb_log_files_in_group'],
};

/** Returns those of the settings that this MySQL knows, and that the variables which the user has set leave open. */
export function missingSizes(sizes: MemorySettings, given: readonly string[], mysqlVersion: string): UserSettings {
  const version = parseMysqlVersion(mysqlVersion);
  const isKnown = (name: string): boolean =>
    name !== 'innodb_redo_log_capacity' || (version !== null && atLeast(version, [8, 0, 30]));
  const isOpen = (name: string): boolean =>
    ![name, ...DECIDED_BY[name as keyof MemorySettings]].some((variable) => given.includes(variable));
  return Object.fromEntries(Object.entries(sizes).filter(([name]) => isKnown(name) && isOpen(name)));
}

const clamp = (value: number, min: number, max: number): number => Math.min(max, Math.max(min, value));
const roundDown = (value: number, step: number): number => Math.floor(value / step) * step;
const sizeText = (mib: number): string => (mib % 1024 === 0 ? `${mib / 1024}G` : `${mib}M`);
