/** Finds the node with the most transactions in a snapshot of a whole cluster. */
import { rm } from 'node:fs/promises';
import type { Watched } from '../../backup/progress.ts';
import type { DataCopy } from '../../backup/scratch-server.ts';
import { PhxError } from '../../base/errors.ts';
import { GtidSet } from '../../mysql/gtid/gtid-set.ts';
import type { FoundData } from './find-data.ts';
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
    .filter(({ executed }) => all.isSubsetOf(withoutHoles(executed)))
    .sort((a, b) => a.replicatedEvents - b.replicatedEvents);
  if (newest !== undefined) return newest.data;
  const lines = candidates.map(({ data, executed }) => `  ${data.datadir}: ${executed}`);
  throw new PhxError('DIVERGED', ['No node has all the transactions of the others:', ...lines].join('\n'), {
    hint: 'Name the directory of the node whose data you want.',
  });
}

/** Every node commits in the order of the log, so it holds what its set omits (binlogsvr/api/prefix-holes.ts). */
const withoutHoles = (set: GtidSet): GtidSet =>
  set.sids().reduce((all, sid) => all.addRange(sid, 1, set.intervalsOf(sid).at(-1) ?? 1), set);
