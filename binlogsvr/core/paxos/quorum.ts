// Says whether some nodes are a majority of the voters.

import type { NodeId } from '../../../base/brands.ts';
import { ruleHolds } from '../../../base/rules.ts';

/** A set of voters and the size of its majority. Any two majorities of the same set share at least one node. */
export class Quorum {
  readonly voters: readonly NodeId[];
  readonly #set: ReadonlySet<NodeId>;
  readonly majority: number;

  constructor(voters: readonly NodeId[]) {
    this.#set = new Set(voters);
    this.voters = [...this.#set].sort((a, b) => a - b);
    this.majority = majorityOf(this.voters.length);
  }

  has(node: NodeId): boolean {
    return this.#set.has(node);
  }

  /** True if the votes form a majority. Votes of non-voters do not count. */
  reached(votes: ReadonlySet<NodeId>): boolean {
    return this.#count(votes) >= this.majority;
  }

  /** True if a majority can still agree although these nodes have refused. */
  possibleWithout(refused: ReadonlySet<NodeId>): boolean {
    return this.voters.length - this.#count(refused) >= this.majority;
  }

  #count(nodes: ReadonlySet<NodeId>): number {
    let count = 0;
    for (const node of nodes) if (this.#set.has(node)) count += 1;
    return count;
  }
}

function majorityOf(size: number): number {
  if (!ruleHolds('nobody-waits-for-all')) return size;
  return ruleHolds('majority') ? Math.floor(size / 2) + 1 : Math.max(1, Math.floor(size / 2));
}
