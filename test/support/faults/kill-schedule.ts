// Picks random processes of a cluster to kill.

import type { Prng } from '../../../base/prng.ts';
import { allPids } from '../../../observe/pids/pids-file.ts';
import type { ClusterStatus, NodeState } from '../../../observe/status/status.ts';

/** `supervisor` kills only the supervisor, and the kernel ends its children. `node` kills all processes at once. */
export const KILL_KINDS = ['mysqld', 'binlogsvr', 'agent', 'proxy', 'monitor', 'supervisor', 'node'] as const;
export type KillKind = (typeof KILL_KINDS)[number];
export type Victim = Readonly<{ node: number; kind: KillKind; pids: readonly number[] }>;

/** Returns the pids to kill, or none if no such process runs. sync has no kind, because it runs inside binlogsvr. */
export function pidsOf({ pids }: NodeState, kind: KillKind, random: Prng): readonly number[] {
  switch (kind) {
    case 'proxy':
      return pids.proxy.length === 0 ? [] : [random.pick(pids.proxy)];
    case 'node':
      // The supervisor comes first, because it would restart the others.
      return allPids(pids);
    default: {
      const pid = pids[kind];
      return pid === null ? [] : [pid];
    }
  }
}

/**
 * Picks the next victim among the processes that `phxsql status --json` lists. All kinds and nodes are equally likely.
 * If a process is still down after an earlier kill, another one is picked. Returns null if none is listed.
 */
export function pickVictim(status: ClusterStatus, random: Prng): Victim | null {
  const kinds = shuffled(KILL_KINDS, random);
  const nodes = shuffled(status.nodes, random);
  for (const node of nodes) {
    for (const kind of kinds) {
      const pids = pidsOf(node, kind, random);
      if (pids.length > 0) return { node: node.id, kind, pids };
    }
  }
  return null;
}

function shuffled<T>(list: readonly T[], random: Prng): T[] {
  const left = [...list];
  return list.map(() => left.splice(random.below(left.length), 1)[0] as T);
}
