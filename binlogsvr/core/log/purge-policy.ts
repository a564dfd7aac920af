/** Decides how much of the log may be purged. It does no I/O: purger.ts gathers the facts and does the purging. */
import { type InstanceId, instanceId, type NodeId } from '../../../base/brands.ts';
import { ruleHolds } from '../../../base/rules.ts';
import type { NamedHold } from '../state/named-holds.ts';

/**
 * How much of the log a node keeps beyond what the members need. If it keeps too little, a CDC client or a backup that
 * was offline finds its position purged. Keeping more costs disk space.
 */
export type PurgePolicy = Readonly<{
  /** Entries older than this may be purged. */
  keepMs: number;
  /** Entries before the newest `keepBytes` bytes may be purged, whatever their age. */
  keepBytes: number;
  /** A dead or lagging member holds the log up to this size. After that it is left behind and must be re-cloned. */
  capBytes: number;
}>;

const HOUR_MS = 3_600_000;
const GiB = 1024 ** 3;

export const DEFAULT_PURGE: PurgePolicy = { keepMs: 72 * HOUR_MS, keepBytes: 4 * GiB, capBytes: 16 * GiB };

/**
 * What a member needs of the log. Its MySQL has durably executed everything up to `executed`, which is null if the
 * member has not reported to this node. `votes` is false for a learner. With `lacksData`, its MySQL will only have that
 * much when a clone has finished.
 */
export type Need = Readonly<{ node: NodeId; executed: InstanceId | null; votes: boolean; lacksData?: boolean }>;
/** A reader, such as a clone, needs the log from `from` on. */
export type Hold = Readonly<{ name: string; from: InstanceId }>;

/**
 * The inputs of a purge decision. The log can be cut only after certain instances. The first four fields each name one
 * of those cut points, or are 0 if there is none.
 */
export type PurgeFacts = Readonly<{
  /** The cut point of the last purge. */
  purged: InstanceId;
  /** The newest cut point before which everything is older than keepMs. */
  aged: InstanceId;
  /** The newest cut point that leaves at least keepBytes. */
  sized: InstanceId;
  /** The newest cut point that leaves at least capBytes. It is 0 while the log is within its cap. */
  capped: InstanceId;
  /** Every voter that has a MySQL, dead or alive, and every learner that is connected. */
  needs: readonly Need[];
  holds: readonly Hold[];
  /** The holds of consumers and of the archive. By default there are none. */
  named?: readonly NamedHold[];
}>;

export type PurgeDecision = Readonly<{
  /** The log may be purged up to this instance. */
  upTo: InstanceId;
  /**
   * A description of what prevents purging as far as the policy allows, or '' if nothing does. Named holds are left
   * out, because the operator has asked for them and they have their own status.
   */
  heldBy: string;
}>;

/**
 * Purges by age and size, but keeps what a member still needs unless the cap is reached. It never purges past a hold,
 * because holds expire by themselves. A node that is left behind holds nothing back until it has been re-cloned. A
 * named hold does not expire, so it is treated like a member: it counts up to the cap, and not after it was cut off.
 *
 * Entries that only a minority of the voters' MySQL servers have executed are kept beyond any cap, because only the log
 * lets them survive the loss of those servers. An operator who cannot wait for the other members must remove them from
 * the cluster.
 */
export function decidePurge({ purged, aged, sized, capped, needs, holds, named = [] }: PurgeFacts): PurgeDecision {
  const notCutOff = ruleHolds('purge-keeps-named-holds') ? named.filter(({ next }) => next > purged) : [];
  const unwanted = notCutOff.reduce((least, { from }) => Math.min(least, from - 1), Math.max(aged, sized));
  const wanted = Math.max(purged, unwanted, capped);
  const held = holds.reduce((least, hold) => Math.min(least, hold.from - 1), wanted);
  const counted = ruleHolds('purge-keeps-what-is-needed') ? needs : [];
  const notLeftBehind = counted.filter(({ executed }) => executed === null || executed >= purged);
  const needed = notLeftBehind.reduce((least, { executed }) => Math.min(least, executed ?? purged), held);
  const copied = ruleHolds('purge-leaves-a-majority-of-copies') ? heldByMajority(needs, purged, wanted) : wanted;
  const free = Math.max(needed, Math.min(capped, held));
  const upTo = instanceId(Math.max(purged, Math.min(copied, free)));
  const voters = needs.filter(({ votes }) => votes).length;
  const holders =
    upTo >= wanted
      ? []
      : [
          ...(copied < free ? [`entries that no majority of the ${voters} MySQL servers has executed`] : []),
          ...holds.filter((hold) => hold.from - 1 < wanted).map((hold) => hold.name),
          ...notLeftBehind
            .filter(({ executed }) => (executed ?? purged) < wanted)
            .map(({ node, executed }) => `node ${node} at ${executed ?? 'an unknown position'}`),
        ];
  return { upTo, heldBy: holders.join(', ') };
}

/** Returns the members that are known to need entries which a log lacks that is purged up to `purged`. */
export function leftBehindBy(purged: InstanceId, needs: readonly Need[]): readonly NodeId[] {
  return needs.filter(({ executed }) => executed !== null && executed < purged).map(({ node }) => node);
}

/**
 * Returns the position that a majority of the voters' MySQL servers have executed. A voter that has not reported counts
 * as `least`. If no voter has a MySQL, the result is `most`.
 */
function heldByMajority(needs: readonly Need[], least: number, most: number): number {
  const copies = needs
    .filter(({ votes }) => votes)
    .map(({ executed, lacksData }) => (lacksData && ruleHolds('clone-is-no-copy-yet') ? 0 : (executed ?? least)));
  return copies.sort((a, b) => b - a)[Math.floor(copies.length / 2)] ?? most;
}
