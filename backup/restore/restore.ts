/** Gives the first node of a new cluster the data of a backup and the archive. */
import { rm } from 'node:fs/promises';
import { join } from 'node:path';
import type { Replayed } from '../archive/replay.ts';
import type { Watched } from '../progress.ts';
import { removeScratchLogs, startScratchServer } from '../scratch-server.ts';
import { type NewNode, placeData, takeOver } from './first-node.ts';
import { type RestorePlan, restoredSettings } from './plan.ts';
import { rebuildData } from './rebuild.ts';

const DAMAGED_GRANTS = 'If the grant tables were damaged at that point in time, restore to an earlier one.';

export async function restoreNode(plan: RestorePlan, node: NewNode, watched: Watched): Promise<Replayed> {
  const { nodeDir, install } = node;
  const build = async (datadir: string) => {
    const replayed = await rebuildData(plan, install, datadir, watched);
    watched.say?.("Setting the new cluster's passwords.");
    await rm(join(datadir, 'auto.cnf'), { force: true });
    await using server = await startScratchServer({ ...restoredSettings(plan), install, datadir }, 'logged');
    const adopted = await takeOver(server, node, DAMAGED_GRANTS);
    await server.stop();
    await removeScratchLogs(datadir);
    return { adopted, replayed };
  };
  return (await placeData(nodeDir, 'restore', build, watched.signal)).replayed;
}
