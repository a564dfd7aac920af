import { GroupTarget } from '../../chaos/group-target.ts';
import { CONSISTENCY_RIGS } from './consistency.ts';
import { groupReplication } from './group-replication.ts';
import { ceiling, haproxy, semiSyncHaproxy } from './haproxy.ts';
import { mysqlRouter } from './mysql-router.ts';
import { ours } from './ours.ts';
import { release } from './release.ts';
import type { Rig } from './rig.ts';
import { semiSync, semiSyncDetached, semiSyncTuned } from './semi-sync.ts';
import { single } from './single.ts';
import { smallPool, smallPoolUnbatched } from './small-pool.ts';

/** The faults are done to a separate group whose clients keep trying every mysqld. No router would be quicker. */
const failingGroup: Rig = {
  ...groupReplication,
  up: async (options) => {
    const group = await groupReplication.up(options);
    const start = (): Promise<GroupTarget> => group.down().then(() => GroupTarget.start(console.log));
    return { ...group, failing: { start, port: 'node' } };
  },
};

/** The set-ups of the matrix, in the order in which they are brought up. */
export const MATRIX_RIGS: readonly Rig[] = [
  single,
  haproxy,
  semiSync,
  semiSyncHaproxy,
  semiSyncTuned,
  failingGroup,
  mysqlRouter,
  ours,
];
export const RIGS: readonly Rig[] = [
  ...MATRIX_RIGS,
  ...CONSISTENCY_RIGS,
  semiSyncDetached,
  ceiling,
  release,
  smallPool,
  smallPoolUnbatched,
];

export function rigNamed(name: string): Rig {
  const rig = RIGS.find((each) => each.name === name);
  if (rig === undefined) throw new Error(`There is no set-up named ${name}.`);
  return rig;
}
