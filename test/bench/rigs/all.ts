import { isAbsolute } from 'node:path';
import { CONSISTENCY_RIGS } from './consistency.ts';
import { groupReplication } from './group-replication.ts';
import { haproxy, semiSyncHaproxy } from './haproxy.ts';
import { mysqlRouter } from './mysql-router.ts';
import { checkout, release } from './other-builds.ts';
import { ours } from './ours.ts';
import type { Rig } from './rig.ts';
import { semiSync, semiSyncTuned } from './semi-sync.ts';
import { single } from './single.ts';

/** The set-ups of the matrix. */
export const MATRIX_RIGS: readonly Rig[] = [
  single,
  haproxy,
  semiSync,
  semiSyncHaproxy,
  semiSyncTuned,
  groupReplication,
  mysqlRouter,
  ours,
];
export const RIGS: readonly Rig[] = [...MATRIX_RIGS, release, ...CONSISTENCY_RIGS];

/** An absolute path names another checkout. */
export function rigNamed(name: string): Rig {
  if (isAbsolute(name)) return checkout(name);
  const rig = RIGS.find((each) => each.name === name);
  if (rig === undefined) throw new Error(`There is no set-up named ${name}.`);
  return rig;
}
