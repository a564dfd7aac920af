/** Runs `phxsql restore`: checks the destination, and gives it the first node of a new cluster. */

import { parseSkipped, parseStopPoint, type StopFlags } from '../../../backup/archive/stop-point.ts';
import { valuesIn } from '../../../backup/replay-settings.ts';
import { requireMysqlFor } from '../../../backup/restore/needed-mysql.ts';
import { planRestore, restoredSettings } from '../../../backup/restore/plan.ts';
import { restoreNode } from '../../../backup/restore/restore.ts';
import { tablesOf } from '../../../base/check/fault.ts';
import { countOf } from '../../../base/text/wording.ts';
import { RESUME_COMMAND } from '../../../mysqld/objects/paused-events.ts';
import { report, say } from '../../output.ts';
import { whereFlag } from '../../program-flags.ts';
import { openChosenTarget, type TargetFlags } from './chosen-target.ts';
import { destinationOf } from './destination.ts';
import { watching } from './watched.ts';

export type RestoreFlags = TargetFlags &
  StopFlags &
  Readonly<{
    skipGtid?: readonly string[];
    backup?: string;
    acceptWrongData?: boolean;
    portOffset?: number;
    settings?: string;
    json?: true;
  }>;

export async function restore(flags: RestoreFlags): Promise<void> {
  const { stop, note } = parseStopPoint(flags);
  const skip = parseSkipped(flags.skipGtid);
  using chosen = await openChosenTarget(flags, 'from');
  const destination = await destinationOf(flags, 'restore');
  say(note);
  const request = { ...chosen, stop, skip, backupId: flags.backup, acceptWrongData: flags.acceptWrongData };
  const { backup, replayed, wrongTables } = await watching(
    'The restore was interrupted, and left no data.',
    async (watched) => {
      const plan = await planRestore(request, watched);
      const { id, settings } = plan.backup.manifest;
      const replayed = await destination.fill({
        name: `Backup ${id}`,
        fixedSettings: settings,
        inheritedSettings: valuesIn(restoredSettings(plan)),
        requireMysql: (install) => requireMysqlFor(plan.replay, install),
        provide: (node) => restoreNode(plan, node, watched),
      });
      return { backup: id, replayed, wrongTables: tablesOf(plan.faults) };
    },
  );
  const { gtidSet, transactions, lastCommitMs, preparedXa, pausedEvents } = replayed;
  for (const xid of preparedXa) say(`warning: XA transaction ${xid} was still prepared, and has been rolled back.`);
  if (!skip.isEmpty) say(`warning: the changes of ${skip} have been left out.`);
  const lastCommitAt = lastCommitMs === null ? null : new Date(lastCommitMs).toISOString();
  const done = `Restored backup ${backup} and ${countOf(transactions, 'archived transaction')}, up to ${gtidSet}.`;
  const result = { backup, transactions, gtidSet, lastCommitAt, rolledBackXa: preparedXa, pausedEvents, wrongTables };
  const paused = [
    `These scheduled events are paused, so that they cannot repeat the accident: ${pausedEvents.join(', ')}.`,
    `When the cluster runs, \`${RESUME_COMMAND}${whereFlag({ dir: '', ...flags })}\` enables them.`,
  ];
  await report(flags.json, result, [done, ...(pausedEvents.length === 0 ? [] : paused), ...destination.next]);
}
