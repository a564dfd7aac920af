import { ours, withSettings } from './ours.ts';
import type { Rig } from './rig.ts';

/** Ours with the other two values of `[split] consistency`. The default, `node`, is the set-up `phxsql`. */
export const CONSISTENCY_RIGS: readonly Rig[] = ['session', 'global'].map((consistency) => ({
  name: `phxsql-${consistency}`,
  title: `PhxSQL with consistency = "${consistency}"`,
  mayLose: ours.mayLose,
  up: (options) => ours.up({ ...options, settings: withSettings(options.settings, { split: { consistency } }) }),
}));
