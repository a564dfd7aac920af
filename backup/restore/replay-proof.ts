/**
 * Shows that a replay of the archive gives the cluster's data. A backup is a copy of a node's files, so the backup
 * before it and the archive between them must lead to the same tables.
 */
import { type Fault, tablesOf } from '../../base/check/fault.ts';
import { PhxError, reasonOf } from '../../base/errors.ts';
import type { MysqlInstall } from '../../base/mysql-install.ts';
import { GtidSet } from '../../mysql/gtid/gtid-set.ts';
import { listBackups } from '../catalog.ts';
import type { Watched } from '../progress.ts';
import { planRestore, type RestorePlan } from './plan.ts';
import { withScratchRestore } from './scratch-restore.ts';
import { type ComparedSums, compareSums, sumTables, type TableProblem, type TableSums } from './table-sums.ts';

export type ReplayProof = ComparedSums &
  Readonly<{
    /** The earlier backup, or null if nothing was compared. `whyNot` then gives the reason. */
    from: string | null;
    transactions: number;
    whyNot: string | null;
    /** The tables that the faults of either side name. Their differences are in `known`, and not in `differences`. */
    wrongTables: readonly string[];
    known: readonly TableProblem[];
  }>;

export const noProof = (whyNot: string): ReplayProof => ({
  from: null,
  transactions: 0,
  differences: [],
  skipped: [],
  whyNot,
  wrongTables: [],
  known: [],
});

/** Returns the plan that leads from the previous backup to that of `plan`, or the reason why there is none. */
export async function planProof({ backup, replay }: RestorePlan, { signal }: Watched): Promise<RestorePlan | string> {
  const { id, gtidSet } = backup.manifest;
  const gtids = GtidSet.parse(gtidSet);
  const earlier = (await listBackups(replay.archive.target, signal)).complete.findLast(
    (each) => each.id < id && GtidSet.parse(each.gtidSet).count() < gtids.count(),
  );
  if (earlier === undefined) return 'There is no earlier backup with fewer transactions.';
  const request = {
    ...replay.archive,
    stop: { kind: 'backup', gtids } as const,
    backupId: earlier.id,
    acceptWrongData: true,
  };
  return await planRestore(request, { signal }).catch((error: unknown) => failureOf(earlier.id, error, signal));
}

/** `expected` describes the later backup, with the faults that it holds. */
export async function proveReplay(
  plan: RestorePlan,
  expected: Readonly<{ sums: TableSums; faults: readonly Fault[] }>,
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
    const compared = withKnownApart(compareSums(expected.sums, sums), [...plan.faults, ...expected.faults]);
    return { from, transactions: plan.replay.transactions, ...compared, whyNot: null };
  } catch (error) {
    return noProof(failureOf(from, error, watched.signal));
  }
}

export function withKnownApart(
  { differences, skipped }: ComparedSums,
  faults: readonly Fault[],
): ComparedSums & Pick<ReplayProof, 'wrongTables' | 'known'> {
  const wrongTables = tablesOf(faults);
  // A fault writes its names without quotes.
  const isKnown = ({ table }: TableProblem): boolean => wrongTables.includes(table.replaceAll(/`(`?)/g, '$1'));
  return {
    differences: differences.filter((each) => !isKnown(each)),
    skipped,
    wrongTables,
    known: differences.filter(isKnown),
  };
}

/** This is no reason for `verify` to fail, because the later backup can be restored without the earlier one. */
function failureOf(id: string, error: unknown, signal?: AbortSignal): string {
  if (signal?.aborted || !(error instanceof PhxError)) throw error;
  return `Backup ${id} cannot be restored up to this one: ${reasonOf(error)}`;
}
