/** Compares the tables that `phxsql restore --table` has filled with those of the scratch server. */
import type { ConnectionOptions } from 'mysql2/promise';
import type { Watched } from '../../backup/progress.ts';
import { systemClock } from '../../base/system/system-clock.ts';
import { GtidSet } from '../../mysql/gtid/gtid-set.ts';
import type { RenamedTable, StagedMove } from '../shared/renamed-table.ts';
import { type Proof, sumOf, THE_BACKUP } from './proof.ts';
import { COPY, connectWith, ORIGIN, onBoth, ProofReader, subjectOf } from './proof-reader.ts';
import { pairSnapshot, proveTable } from './table-proof.ts';

/** The tables still have their temporary names, so no application writes to them. */
export async function proveRestored(
  past: ConnectionOptions,
  cluster: ConnectionOptions,
  tables: readonly (StagedMove & RenamedTable)[],
  { signal, say }: Watched,
): Promise<Proof> {
  const renamings = tables.map((table) => ({ ...table, from: subjectOf(table.from), to: subjectOf(table.temporary) }));
  const both = { renamings, isPrivate: true } as const;
  using origin = await ProofReader.of({ ...both, node: ORIGIN, server: THE_BACKUP, connect: connectWith(past) });
  using copy = await ProofReader.of({ ...both, node: COPY, server: 'the master', connect: connectWith(cluster) });
  const taken = pairSnapshot([origin, copy], GtidSet.EMPTY, systemClock.now());
  const snapshot = async (): Promise<typeof taken> => {
    signal?.throwIfAborted();
    // One long transaction would keep the live cluster from purging old row versions.
    await onBoth(taken.readers, (reader) => reader.snapshot());
    return taken;
  };
  say?.(`comparing the copy with ${THE_BACKUP}`);
  const proofs: Proof[] = [];
  for (const { from } of renamings) proofs.push(await proveTable(from, { snapshot, isStandby: false }));
  return sumOf(proofs);
}
