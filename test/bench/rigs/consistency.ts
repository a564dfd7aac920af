import { ours, withSettings } from './ours.ts';
import type { Rig } from './rig.ts';

/** Ours with reads on replicas, for each value of `[split] consistency`. The set-up `phxsql` reads on the master. */
export const CONSISTENCY_RIGS: readonly Rig[] = ['session', 'global'].map((consistency) => ({
  name: `phxsql-${consistency}`,
  title: `PhxSQL with reads on replicas and consistency = "${consistency}"`,
  mayLose: ours.mayLose,
  up: (options) =>
    ours.up({ ...options, settings: withSettings(options.settings, { split: { reads: 'replicas', consistency } }) }),
}));
