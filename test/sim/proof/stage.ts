// What the parts of the world `proof` share.

import type { ReplicatedState } from '../../../binlogsvr/core/state/state-types.ts';
import type { Kernel } from '../machine/kernel.ts';
import type { MysqldNode } from '../mysqld/node.ts';
import type { SimNode } from '../node.ts';
import type { Tally } from '../tally.ts';

export type Stage = Readonly<{
  kernel: Kernel;
  tally: Tally;
  /** The members that have a mysqld. */
  members: () => readonly SimNode[];
  /** The master, if it takes writes. */
  master: () => SimNode | undefined;
  mysqldOf: (node: number) => MysqldNode;
  newest: () => ReplicatedState | null;
}>;
