// Stores in the log that a cluster of an earlier release logs its cascades (config/mysqld/foreign-key-mode.ts).

import { runTask } from '../../base/background.ts';
import { nextBeat } from '../../base/heartbeat.ts';
import type { Clock, Logger } from '../../base/ports.ts';
import type { ReplicatedLog } from '../../binlogsvr/core/replicated-log.ts';
import { changeToLoggedCascades } from '../../config/mysqld/foreign-key-mode.ts';
import { readSettingsRecord } from '../../config/mysqld/last-good.ts';

const LOOK_EVERY_MS = 2_000;

/** Ends when the node's record says that there is nothing to share. The agent clears it once the setting arrives. */
export async function shareForeignKeyMode(
  node: Readonly<{ node: number; dataDir: string }>,
  replicatedLog: ReplicatedLog,
  clock: Clock,
  log: Logger,
): Promise<void> {
  for (;;) {
    await nextBeat(clock, LOOK_EVERY_MS);
    const { keepsLoggedCascades } = readSettingsRecord(node.dataDir);
    if (keepsLoggedCascades === false) return;
    const { state, membership } = replicatedLog;
    const isMaster = state.open && state.master === node.node;
    const change = keepsLoggedCascades && isMaster ? changeToLoggedCascades(state.settings) : null;
    if (change === null) continue;
    await runTask({ clock, log }, 'foreign_key_mode', () => membership.changeSettings(change, LOOK_EVERY_MS));
  }
}
