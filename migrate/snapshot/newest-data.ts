/** Finds the node with the most transactions in a snapshot of a whole cluster. */
import { rm } from 'node:fs/promises';
import type { Watched } from '../../backup/progress.ts';
import type { DataCopy } from '../../backup/scratch-server.ts';
import { PhxError } from '../../base/errors.ts';
import { batchHoles } from '../../mysql/gtid/batch-gtids.ts';
import { GtidSet } from '../../mysql/gtid/gtid-set.ts';
import { type FoundData, isOfUnsyncedMaster } from './find-data.ts';
import { type Contents, contentsOf, openCopy } from './open-copy.ts';

export type Candidate = Contents & Readonly<{ data: FoundData }>;

/** Only a mysqld can tell what data holds, so each node's is copied to `copy.datadir`, opened and removed in turn. */
export async function newestData(all: readonly FoundData[], copy: DataCopy, watched: Watched): Promise<FoundData> {
  const [only] = all;
  if (only !== undefined && all.length === 1) return only;
  const candidates: Candidate[] = [];
  for (const data of all) {
    const server = await openCopy(data, copy, watched);
    candidates.push({ data, ...(await contentsOf(server).finally(() => server.kill())) });
    await rm(copy.datadir, { recursive: true, force: true });
  }
  const newest = chooseNewest(candidates);
  watched.say?.(`Taking ${newest.datadir}, because no other node has more transactions.`);
  return newest;
}

/** Among equals it prefers a master's data, which knows the states of its events. @throws PhxError DIVERGED */
export function chooseNewest(candidates: readonly Candidate[]): FoundData {
  const all = candidates.reduce((set, { executed }) => set.union(executed), GtidSet.EMPTY);
  const [newest] = candidates
    .filter((candidate) => all.isSubsetOf(surelyHeld(candidate)))
    .sort((a, b) => a.replicatedEvents - b.replicatedEvents);
  if (newest !== undefined) return newest.data;
  const lines = candidates.map(({ data, executed }) => `  ${data.datadir}: ${executed}`);
  throw new PhxError(
    'DIVERGED',
    ['No node is known to have all the transactions of the others:', ...lines].join('\n'),
    {
      hint: 'Name the directory of the node whose data you want.',
    },
  );
}

/**
 * Without the log, a hole is in doubt. A standby may list an ignored transaction before it has the previous one
 * (binlogsvr/api/prefix-holes.ts), and its source may commit in another order than that of the numbers. Neither makes
 * the hole of a batch. An unsynced master has the whole log before its last commit, and is never a standby's.
 */
function surelyHeld({ data, executed }: Candidate): GtidSet {
  if (!isOfUnsyncedMaster(data)) return executed.union(batchHoles(executed));
  return executed.sids().reduce((all, sid) => all.addRange(sid, 1, executed.intervalsOf(sid).at(-1) ?? 1), executed);
}
