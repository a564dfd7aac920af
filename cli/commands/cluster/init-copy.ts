/** `phxsql init --from-copy`: founds a cluster of its own with the data in a snapshot of another one. */

import { resolve } from 'node:path';
import { readNodeConfig } from '../../../config/config.ts';
import { requireMysqlOf, settingsOf } from '../../../migrate/snapshot/data-settings.ts';
import { type FoundData, findData, refuseOverlap } from '../../../migrate/snapshot/find-data.ts';
import { snapshotNode } from '../../../migrate/snapshot/snapshot-node.ts';
import { RESUME_COMMAND } from '../../../mysqld/objects/paused-events.ts';
import { absoluteDir } from '../../local/cluster-dir.ts';
import { report, say } from '../../output.ts';
import { whereFlag } from '../../program-flags.ts';
import { destinationOf } from '../backup/destination.ts';
import { watching } from '../backup/watched.ts';
import type { NodeFlags } from './init.ts';

export type CopyOptions = NodeFlags & Readonly<{ fromCopy: string }>;

const WHAT_IS_MISSING =
  "Commits that were only in the original's log, and not yet in this data, are missing. So are the original's backup target, hooks, source and other settings.";

export async function initFromCopy(flags: CopyOptions): Promise<void> {
  const dir = absoluteDir(flags.fromCopy);
  const nodes = await findData(dir, say);
  const target = resolve(flags.config === undefined ? flags.dir : readNodeConfig(flags.config).dataDir);
  for (const read of [dir, ...nodes.map(({ datadir }) => datadir)]) refuseOverlap(read, target);
  const destination = await destinationOf(flags, 'copy');
  const { fixed, inherited } = settingsOf(nodes[0] as FoundData);
  const made = await watching('The command was interrupted, and left no data.', (watched) =>
    destination.fill({
      name: `The data in ${dir}`,
      fixedSettings: fixed,
      inheritedSettings: inherited,
      requireMysql: async ({ version }) => {
        for (const data of nodes) await requireMysqlOf(data, version);
      },
      provide: (node, settings) => snapshotNode({ nodes, settings }, node, watched),
    }),
  );
  const { adopted, from, pausedEvents, rolledBackXa, warnings } = made;
  for (const xid of rolledBackXa) say(`warning: XA transaction ${xid} was still prepared, and has been rolled back.`);
  for (const warning of warnings) say(`warning: ${warning}`);
  const paused = [
    `These scheduled events are paused, so that the copy does not do the original's work: ${pausedEvents.join(', ')}.`,
    `When the cluster runs, \`${RESUME_COMMAND}${whereFlag(flags)}\` enables them.`,
  ];
  const lines = [
    `Made a new cluster from ${from}, which is unchanged. It begins with ${adopted.gtidSet}.`,
    WHAT_IS_MISSING,
    ...(pausedEvents.length === 0 ? [] : paused),
    ...destination.next,
  ];
  await report(flags.json, { ...adopted, from, pausedEvents, rolledBackXa, warnings }, lines);
}
