// Keeps the master's mysqld from outliving sync when binlogsvr is told to stop.

import type { ToBinlogsvr } from '../../base/ipc.ts';
import type { Logger } from '../../base/ports.ts';
import type { SyncStatus } from '../../proto/binlogsvr-types.ts';
import { identify, type ProcessId, signalProcess } from '../process/processes.ts';

/**
 * A mysqld that is shutting down turns semi-sync off when it has no semi-sync replica, and then confirms commits that
 * the log does not hold (docs/SCHEDULES.md 9.6). Whoever sends SIGTERM to binlogsvr may send it to mysqld too, earlier
 * or later. So the master's mysqld is killed before sync disconnects.
 *
 * A supervisor that stops its node has ended mysqld by then, so an orderly stop kills nothing.
 */
export class MasterStop {
  #mysqld: ProcessId | null = null;

  /** Learns from the supervisor's messages which process is mysqld. */
  heard(message: ToBinlogsvr): void {
    if (message.kind === 'pids') this.#mysqld = message.pids.mysqld === null ? null : identify(message.pids.mysqld);
  }

  beforeSyncCloses({ state }: SyncStatus, log: Logger): void {
    const mysqld = this.#mysqld;
    if (state === 'detached' || mysqld === null || !signalProcess(mysqld, 'SIGKILL')) return;
    log.event('mysqld', "killed the master's mysqld, because binlogsvr was told to stop", { mysqld: mysqld.pid });
  }
}
