/**
 * Shows that a replay of the archive gives the cluster's data. A backup is a copy of a node's files, so the backup
 * before it and the archive between them must lead to the same tables.
 */
import { PhxError, reasonOf } from '../../base/errors.ts';
import type { MysqlInstall } from '../../base/mysql-install.ts';
import { GtidSet } from '../../mysql/gtid/gtid-set.ts';
import { listBackups } from '../catalog.ts';
import type { Watched } from '../progress.ts';
import { planRestore, type RestorePlan } from './plan.ts';
import { withScratchRestore } from './scratch-restore.ts';
import { type ComparedSums, compareSums, sumTables, type TableSums } from './table-sums.ts';

/** `from` is the earlier backup, or null if nothing was compared. `whyNot` then gives the reason. */
export type ReplayProof = ComparedSums & Readonly<{ from: string | null; transactions: number; whyNot: string | null }>;

export const noProof = (whyNot: string): ReplayProof => ({
  from: null,
  transactions: 0,
  differences: [],
  skipped: [],
  whyNot,
});

/** Returns the plan that leads from the previous backup to that of `plan`, or the reason why there is none. */
export async function planProof({ backup, replay }: RestorePlan, { signal }: Watched): Promise<RestorePlan | string> {
  const { id, gtidSet } = backup.manifest;
  const gtids = GtidSet.parse(gtidSet);
  const earlier = (await listBackups(replay.archive.target, signal)).complete.findLast(
    (each) => each.id < id && GtidSet.parse(each.gtidSet).count() < gtids.count(),
  );
  if (earlier === undefined) return 'There is no earlier backup with fewer transactions.';
  const request = { ...replay.archive, stop: { kind: 'backup', gtids } as const, backupId: earlier.id };
  return await planRestore(request, { signal }).catch((error: unknown) => failureOf(earlier.id, error, signal));
}

export async function proveReplay(
  plan: RestorePlan,
  expected: TableSums,
  install: MysqlInstall,
  scratchDir: string,
  watched: Watched,
): Promise<ReplayProof> {
  const from = plan.backup.manifest.id;
  watched.say?.(`Replaying the archive from backup ${from}, to compare the result with the later backup.`);
  try {
    const sums = await withScratchRestore(plan, install, scratchDir, watched, (server) =>
      sumTables(server, watched.signal),
    );
    return { from, transactions: plan.replay.transactions, ...compareSums(expected, sums), whyNot: null };
  } catch (error) {
    return noProof(failureOf(from, error, watched.signal));
  }
}

/** This is no reason for `verify` to fail, because the later backup can be restored without the earlier one. */
function failureOf(id: string, error: unknown, signal?: AbortSignal): string {
  if (signal?.aborted || !(error instanceof PhxError)) throw error;
  return `Backup ${id} cannot be restored up to this one: ${reasonOf(error)}`;
}
