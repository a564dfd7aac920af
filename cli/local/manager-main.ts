import { join } from 'node:path';
import { systemClock } from '../../base/system/system-clock.ts';
import { rotateLogs } from '../../node/log-rotation.ts';
import { createLogger } from '../../node/logger.ts';
import { DirLock } from '../../node/process/dir-lock.ts';
import { onStopSignals } from '../../node/process/signals.ts';
import { exitWith } from '../exit.ts';
import { existingCluster } from './cluster-dir.ts';
import { Manager, managerOf } from './manager.ts';

/** The background process of `cluster start --detach`. The command has already checked what it starts. */
export async function runManager(dir: string): Promise<void> {
  const log = createLogger('manager', 0);
  await using _lock = await DirLock.take(dir, () => managerOf(dir)?.pid ?? null);
  const manager = new Manager({ dir, cluster: existingCluster(dir), clock: systemClock, log });
  const stopped = Promise.withResolvers<void>();
  onStopSignals(
    () => void manager.stop((line) => log.info(line)).then(stopped.resolve, stopped.reject),
    () => void manager.killAll().then(stopped.resolve, stopped.reject),
  );
  manager.start();
  rotateLogs(join(dir, 'log'), systemClock, log);
  await stopped.promise;
  return await exitWith(0);
}
