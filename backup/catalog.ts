/** Lists the backups in a target. This needs no key. */
import { PhxError } from '../base/errors.ts';
import { inParallel } from '../base/parallel.ts';
import { systemClock } from '../base/system/system-clock.ts';
import { GtidSet } from '../mysql/gtid/gtid-set.ts';
import { BACKUPS, folderOf, isBackupId, MANIFEST, type Manifest, parseManifest } from './manifest.ts';
import { readIfThere, type StoredObject, type Target } from './target/target.ts';
import { isDatedAfter } from './wrong-clock.ts';

const MANIFESTS_AT_ONCE = 8;

/**
 * One backup's folder. It is `unfinished` while it has no manifest, and `damaged` if the manifest or the size of the
 * files is wrong. Only `phxsql backup verify` finds other damage. A later release has written one of `newer-format`.
 * `objects` is null, and the size is not checked, if listing the files would take more than one request.
 */
export type BackupEntry = Readonly<{ id: string; objects: readonly StoredObject[] | null }> &
  (
    | Readonly<{ state: 'complete'; manifest: Manifest; problem: null }>
    | Readonly<{ state: 'unfinished' | 'damaged' | 'newer-format'; manifest: Manifest | null; problem: string }>
  );

/** Both lists begin with the backup that holds the least of the log. */
export type Catalog = Readonly<{ entries: readonly BackupEntry[]; complete: readonly Manifest[] }>;

/** This takes two requests for each backup, whatever its size. */
export async function listBackups(target: Target, signal?: AbortSignal): Promise<Catalog> {
  const ids = (await target.folders(BACKUPS, signal)).filter(isBackupId);
  const found: BackupEntry[] = [];
  await inParallel(ids, MANIFESTS_AT_ONCE, async (id, index) => {
    found[index] = await entryOf(target, id, await target.listFew(folderOf(id), signal), signal);
  });
  const byDate = found.filter(({ objects }) => objects?.length !== 0);
  const entries = inLogOrder(byDate, systemClock.wall());
  return { entries, complete: completeAmong(entries) };
}

export const completeAmong = (entries: readonly BackupEntry[]): readonly Manifest[] =>
  entries.flatMap((entry) => (entry.state === 'complete' ? [entry.manifest] : []));

/** Lists all files of one backup and checks their size, which takes a request for each 1,000 of them. */
export async function listWholly(target: Target, id: string, signal?: AbortSignal): Promise<BackupEntry> {
  return await entryOf(target, id, await target.list(folderOf(id), signal), signal);
}

/**
 * An id holds the date of a clock that may have been wrong, so it decides only between backups of the same data, and
 * for a backup without a readable manifest.
 */
function inLogOrder(byDate: readonly BackupEntry[], wallMs: number): readonly BackupEntry[] {
  const placed = byDate
    .flatMap((entry) => {
      const { manifest } = entry;
      if (manifest === null) return [];
      return { entry, position: GtidSet.parse(manifest.gtidSet).count(), isAhead: isDatedAfter(manifest, wallMs) };
    })
    .sort((a, b) => a.position - b.position || Number(b.isAhead) - Number(a.isAhead));
  return byDate.map((entry) => (entry.manifest === null ? entry : (placed.shift()?.entry ?? entry)));
}

async function entryOf(
  target: Target,
  id: string,
  objects: readonly StoredObject[] | null,
  signal: AbortSignal | undefined,
): Promise<BackupEntry> {
  const name = folderOf(id) + MANIFEST;
  const mayExist = objects?.some((object) => object.name === name) ?? true;
  const text = mayExist ? await readIfThere(target, name, signal) : null;
  if (text === null) {
    const problem = `Backup ${id} has no manifest. It is still running, or it was interrupted.`;
    return { id, objects, state: 'unfinished', manifest: null, problem };
  }
  try {
    const manifest = parseManifest(text.toString(), id, `${target.url}/${name}`);
    const packed = objects?.filter((object) => /\.zst(\.enc)?$/.test(object.name));
    const bytes = packed?.reduce((sum, object) => sum + object.bytes, 0) ?? manifest.storedBytes;
    if (bytes === manifest.storedBytes) return { id, objects, state: 'complete', manifest, problem: null };
    const problem = `The files of backup ${id} have ${bytes} bytes instead of ${manifest.storedBytes}.`;
    return { id, objects, state: 'damaged', manifest, problem };
  } catch (error) {
    if (!(error instanceof PhxError)) throw error;
    const state = error.code === 'STORE_FORMAT' ? 'newer-format' : 'damaged';
    return { id, objects, state, manifest: null, problem: error.message };
  }
}
