/** The main loop of `phxsql verify --source`. */
import { delay } from '../../base/async.ts';
import { type Subject, subjectText } from '../../base/check/check-state.ts';
import { systemClock as clock } from '../../base/system/system-clock.ts';
import { countOf } from '../../base/text/wording.ts';
import { fullName } from '../../compare/table.ts';
import { tablesNamed, type VerifyOptions } from '../../observe/check/run.ts';
import { hasPassed, type Proof, sumOf } from './proof.ts';
import { onBoth } from './proof-reader.ts';
import type { StandbySnapshots } from './standby-snapshots.ts';
import { type PairSnapshot, proveTable } from './table-proof.ts';

/** Compares the tables that either side has, in the order of their names. */
export async function proveStandby(
  snapshots: StandbySnapshots,
  { only, load, say }: Pick<VerifyOptions, 'only' | 'load' | 'say'>,
): Promise<Proof> {
  const listed = (await onBoth((await snapshots.take(null)).readers, (reader) => reader.tables())).flat();
  const wanted = tablesNamed(listed, only);
  wanted.sort((a, b) => (subjectText(a) < subjectText(b) ? -1 : 1));
  const proofs: Proof[] = [];
  for (const table of new Map(wanted.map((each) => [fullName(each), each])).values()) {
    const proof = await proveRunning(snapshots, table, { load });
    const fault = proof.differences.length > 0 ? 'differs' : 'could not be compared';
    say(`${subjectText(table)}: ${hasPassed(proof) ? countOf(proof.rows, 'row') : fault}`);
    proofs.push(proof);
  }
  return sumOf(proofs);
}

type Terms = Readonly<{ load: number; withoutRows?: boolean }>;

/** Compares one table while writes and DDL go on. */
export async function proveRunning(snapshots: StandbySnapshots, table: Subject, terms: Terms): Promise<Proof> {
  const proof = await proveAtLoad(snapshots, table, terms);
  // A snapshot does not hide a later RENAME or a dropped partition, and a session may have been lost.
  return hasPassed(proof) ? proof : await proveAtLoad(snapshots, table, terms);
}

function proveAtLoad(
  snapshots: StandbySnapshots,
  table: Subject,
  { load, withoutRows = false }: Terms,
): Promise<Proof> {
  let readingSince = clock.now();
  const snapshot = async (isExact: boolean): Promise<PairSnapshot> => {
    if (load < 100) await delay(clock, ((clock.now() - readingSince) * (100 - load)) / load);
    const taken = await snapshots.take(isExact ? table : null);
    readingSince = clock.now();
    return taken;
  };
  return proveTable(table, { snapshot, isStandby: true, withoutRows });
}
