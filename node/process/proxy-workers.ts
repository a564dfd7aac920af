import { reasonOf } from '../../base/errors.ts';
import type { Logger } from '../../base/ports.ts';
import type { NodeConfig } from '../../config/config.ts';
import { createSharedFile, type SharedSlot } from '../../proxy/split/consistency/table-locks.ts';
import type { Command } from './launcher.ts';

/** Tells a worker which slot of the shared file is its own. */
const WORKER_INDEX = 'PHXSQL_WORKER_INDEX';
/** The inherited file follows stdin, stdout, stderr and the IPC channel. */
const SHARED_FD = 4;

/** Returns the commands for a node's proxy workers. With a statement-aware port they inherit a shared file. */
export function proxyCommands(command: Command, { proxy, self }: NodeConfig, log: Logger): Command[] {
  const plain = Array.from({ length: proxy.workers }, () => command);
  if (proxy.workers < 2 || self.split === undefined) return plain;
  try {
    const inherits = [createSharedFile(proxy.workers)];
    return plain.map((_, index) => ({ ...command, inherits, env: { ...command.env, [WORKER_INDEX]: String(index) } }));
  } catch (error) {
    const effect = "reads on replicas do not wait for other workers' LOCK TABLES";
    log.warn(`the proxy workers cannot share memory in /dev/shm, so ${effect}`, { reason: reasonOf(error) });
    return plain;
  }
}

/** Returns what this worker has inherited through `proxyCommands`. */
export function inheritedSlot(workers: number): SharedSlot | null {
  const index = process.env[WORKER_INDEX];
  return index === undefined ? null : { fd: SHARED_FD, index: Number(index), workers };
}
