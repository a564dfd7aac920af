/** Decides what a restore will read, and refuses what cannot work. It writes nothing. */

import { existsSync } from 'node:fs';
import { isAbsolute } from 'node:path';
import type { Fault } from '../../base/check/fault.ts';
import { PhxError } from '../../base/errors.ts';
import { GtidSet } from '../../mysql/gtid/gtid-set.ts';
import { planReplay, type ReplayPlan } from '../archive/plan.ts';
import type { StopPoint } from '../archive/stop-point.ts';
import { type BackupEntry, listBackups } from '../catalog.ts';
import { type OpenBackup, openBackup } from '../download.ts';
import type { Manifest } from '../manifest.ts';
import type { Watched } from '../progress.ts';
import { type ReplaySettings, replaySettingsOf, valuesIn } from '../replay-settings.ts';
import { requireSystemZone } from '../system-zone.ts';
import { type BackupKey, requireKey, requireNoKey } from '../target/encryption.ts';
import type { Target } from '../target/target.ts';
import { chooseRightReplay } from './right-replay.ts';

export type RestoreRequest = Readonly<{
  target: Target;
  key: BackupKey | null;
  stop: StopPoint;
  /** The transactions whose changes are left out. */
  skip?: GtidSet;
  /** Without it, the newest backup from before the stop point is used with which the restore comes out right. */
  backupId?: string | undefined;
  /** If no backup gives a right result, the restore warns of that instead of refusing. */
  acceptWrongData?: boolean | undefined;
}>;

/** `faults` are those that the result may have. There are none without `acceptWrongData`. */
export type RestorePlan = Readonly<{ backup: OpenBackup; replay: ReplayPlan<Manifest>; faults: readonly Fault[] }>;

export async function planRestore(request: RestoreRequest, { signal, say }: Watched = {}): Promise<RestorePlan> {
  const { target, key, stop, skip = GtidSet.EMPTY, backupId } = request;
  const catalog = await listBackups(target, signal);
  const entries = candidates(catalog.entries, request);
  const manifests = entries.flatMap(({ manifest }) => manifest ?? []);
  const newest = manifests.at(-1);
  if (newest === undefined) throw unreadable(entries.at(-1) as BackupEntry);
  if (newest.keyId !== null) requireKey(`Backup ${newest.id}`, newest.keyId, key);
  else requireNoKey(`Backup ${newest.id}`, key);
  say?.('Checking the archive.');
  const usual = await planReplay({ target, key }, manifests, stop, { signal });
  const chosen = await chooseRightReplay(usual, catalog, request, { signal, say });
  const replay = withSkipped(chosen.replay, skip);
  // A newer backup with an unreadable manifest may hold transactions that the archive lacks, so it is not skipped.
  const passedOver = entries.find(({ id, manifest }) => manifest === null && id > replay.backup.id);
  if (passedOver !== undefined) throw unreadable(passedOver);
  const { id, needsKeyring, systemZone } = replay.backup;
  if (systemZone !== undefined && replay.transactions > 0) requireSystemZone(systemZone);
  if (needsKeyring)
    say?.(`warning: backup ${id} has encrypted tables, so mysqld needs the keyring of the node that took it.`);
  try {
    return { backup: await openBackup(target, key, replay.backup, signal), replay, faults: chosen.faults };
  } catch (error) {
    throw backupId === undefined ? withOtherBackupHint(error) : error;
  }
}

/** The settings that the cluster had at the stop point, as a manifest holds them. */
export function restoredSettings({
  backup: { manifest },
  replay,
}: RestorePlan): Pick<Manifest, 'settings'> & ReplaySettings {
  return {
    settings: manifest.settings,
    ...replaySettingsOf({ ...valuesIn(manifest), ...replay.settings.at(-1)?.values }),
  };
}

/** @throws PhxError CONFIG_INVALID unless the replay has all transactions of `skip` */
function withSkipped(replay: ReplayPlan<Manifest>, skip: GtidSet): ReplayPlan<Manifest> {
  const { backup, gtidSet, skipped } = replay;
  const inBackup = skip.intersect(GtidSet.parse(backup.gtidSet));
  if (!inBackup.isEmpty) {
    throw new PhxError('CONFIG_INVALID', `Cannot skip ${inBackup}, because backup ${backup.id} holds those changes.`, {
      hint: OTHER_BACKUP,
    });
  }
  const unknown = skip.subtract(gtidSet);
  if (!unknown.isEmpty) {
    throw new PhxError('CONFIG_INVALID', `Cannot skip ${unknown}, because the restore ends with ${gtidSet}.`);
  }
  return { ...replay, skipped: GtidSet.parse(skipped).union(skip).toString() };
}

const NAME_THE_TARGET = 'Name the directory or S3 prefix that was given to `phxsql backup create --to`.';
const OTHER_BACKUP = 'Choose another backup with --backup ID. `phxsql backup list` shows them.';

export function withOtherBackupHint(error: unknown): unknown {
  if (!(error instanceof PhxError) || error.code !== 'STORE_CORRUPT') return error;
  return new PhxError(error.code, error.message, { cause: error, hint: OTHER_BACKUP });
}

/** Returns at least one entry. */
function candidates(entries: readonly BackupEntry[], { target, backupId }: RestoreRequest): readonly BackupEntry[] {
  const found = entries.filter(({ id, state }) => (backupId === undefined ? state !== 'unfinished' : id === backupId));
  if (found.length > 0) return found;
  if (isAbsolute(target.url) && !existsSync(target.url)) {
    throw new PhxError('CONFIG_INVALID', `The directory ${target.url} does not exist.`, { hint: NAME_THE_TARGET });
  }
  if (backupId !== undefined) {
    throw new PhxError('CONFIG_INVALID', `There is no backup ${backupId} in ${target.url}.`, { hint: OTHER_BACKUP });
  }
  const unfinished = entries.map(({ problem }) => ` ${problem}`).join('');
  throw new PhxError('CONFIG_INVALID', `There is no complete backup in ${target.url}.${unfinished}`, {
    hint: NAME_THE_TARGET,
  });
}

function unreadable({ state, problem }: BackupEntry): PhxError {
  return new PhxError(state === 'newer-format' ? 'STORE_FORMAT' : 'STORE_CORRUPT', problem ?? '', {
    hint: OTHER_BACKUP,
  });
}
