/** Chooses a backup with which a restore has none of the faults that the cluster has found, or says what else can be done. */

import { type Fault, replaysFault, tablesText } from '../../base/check/fault.ts';
import { PhxError } from '../../base/errors.ts';
import { ruleHolds } from '../../base/rules.ts';
import { formatGtid } from '../../mysql/gtid/gtid.ts';
import { readFaults } from '../archive/fault-files.ts';
import { type Archive, listFiles } from '../archive/files.ts';
import { transactionAt, unlessDamaged } from '../archive/history.ts';
import { planReplay, type ReplayPlan } from '../archive/plan.ts';
import type { StopPoint } from '../archive/stop-point.ts';
import { exactTime } from '../archive/typed-time.ts';
import type { Catalog } from '../catalog.ts';
import { faultsInBackup, faultsInRestore, newestRecord, positionOfBackup } from '../faults.ts';
import type { Manifest } from '../manifest.ts';
import type { Watched } from '../progress.ts';

const ACCEPT = '--accept-wrong-data';

/** With `backupId`, no other backup may be used. */
export type Terms = Readonly<{ backupId?: string | undefined; acceptWrongData?: boolean | undefined }>;

/** `faults` are those that the result may have, which the operator has accepted. */
export type ChosenReplay = Readonly<{ replay: ReplayPlan<Manifest>; faults: readonly Fault[] }>;

/**
 * `usual` starts from the newest backup before the stop point. Another backup takes its place only if it leads to the same
 * transactions. A fault counts for a restore of any table, because it names only the first few, and by their old names.
 * @throws PhxError DIVERGED
 */
export async function chooseRightReplay(
  usual: ReplayPlan<Manifest>,
  catalog: Catalog,
  terms: Terms,
  watched: Watched,
): Promise<ChosenReplay> {
  const { archive, backup, stop, gtidSet } = usual;
  const { signal, say } = watched;
  const known = await knownFaults(usual, catalog, terms, watched);
  const to = gtidSet.count();
  const faults = faultsInRestore(known, backup, to);
  if (faults.length === 0 || !ruleHolds('a-restore-has-no-known-fault')) return { replay: usual, faults: [] };

  const right = catalog.complete.filter(
    (each) => positionOfBackup(each) <= to && faultsInRestore(known, each, to).length === 0,
  );
  const other = await planReplay(archive, right, stop, { signal }).catch((error: unknown) => {
    if (signal?.aborted || !(error instanceof PhxError) || error.code === 'UNAVAILABLE') throw error;
    return null;
  });
  const replay = other?.gtidSet.equals(gtidSet) ? other : null;
  const why =
    faultsInBackup(faults, backup).length > 0
      ? `backup ${backup.id} is a copy of node ${backup.node} from a time when that node may have differed`
      : `it replays transactions since backup ${backup.id} that made the nodes differ`;
  const what = `may give wrong data in ${tablesText(faults)}, because ${why}`;
  if (replay !== null && terms.backupId === undefined) {
    say?.(`Starting from backup ${replay.backup.id}. A restore from the newest one ${what}.`);
    return { replay, faults: [] };
  }
  if (terms.acceptWrongData) {
    say?.(`warning: this restore ${what}.`);
    return { replay: usual, faults };
  }
  const sound = catalog.complete.filter((each) => faultsInBackup(known, each).length === 0);
  const ways =
    replay === null
      ? [await earlierStop(archive, sound, known, to, signal), laterStop(sound, to, stop)]
      : [`With --backup ${replay.backup.id} it comes out right.`];
  throw new PhxError('DIVERGED', `Nothing was restored. The restore ${what}.`, {
    hint: [...ways.filter((way) => way !== ''), `To restore all the same, add ${ACCEPT}.`].join(' '),
  });
}

async function knownFaults(
  { archive, faultRecord }: ReplayPlan,
  { entries }: Catalog,
  { acceptWrongData }: Terms,
  { signal, say }: Watched,
): Promise<readonly Fault[]> {
  const records = [faultRecord, ...entries.map(({ manifest }) => manifest?.faults)];
  try {
    return (await readFaults(archive, records, signal))?.list ?? [];
  } catch (cause) {
    if (!(cause instanceof PhxError) || cause.code !== 'STORE_CORRUPT') throw cause;
    const message = `${cause.message} That file says where the nodes have differed, so the restore may give wrong data.`;
    if (!acceptWrongData)
      throw new PhxError(cause.code, message, { cause, hint: `Put it back from a copy, or add ${ACCEPT}.` });
    say?.(`warning: ${message}`);
    return newestRecord(records)?.list ?? [];
  }
}

/** Names the last point before `to` that a restore reaches without a fault. The backups in `sound` hold no wrong data. */
async function earlierStop(
  archive: Archive,
  sound: readonly Manifest[],
  faults: readonly Fault[],
  to: number,
  signal: AbortSignal | undefined,
): Promise<string> {
  const backup = sound.findLast((each) => positionOfBackup(each) < to);
  if (backup === undefined) return '';
  const from = positionOfBackup(backup);
  const starts = faults.filter((fault) => replaysFault(fault, from, to)).map(({ after }) => Math.max(from, after));
  const position = Math.min(...starts) + 1;
  const files = await listFiles(archive);
  const file = files.find((each) => each.from < position && position <= each.to);
  const next = file && (await transactionAt(archive, file, position, signal).catch(unlessDamaged));
  if (!next) return `Backup ${backup.id} itself is right, but holds less. --backup chooses it.`;
  const flags = `--backup ${backup.id} --before-gtid ${formatGtid(next.gtid)}`;
  return `It comes out right if it stops before ${exactTime(next.commitMs)}, with ${flags}.`;
}

function laterStop(sound: readonly Manifest[], to: number, stop: StopPoint): string {
  const backup = sound.find(
    (each) => positionOfBackup(each) > to || (stop.kind === 'time' && Date.parse(each.finishedAt) > stop.ms),
  );
  if (backup === undefined) return 'If the cluster still runs, take a new backup once no node differs.';
  return `Backup ${backup.id} is right, for a restore that stops at ${exactTime(Date.parse(backup.finishedAt))} or later.`;
}
