import type { MonoMs } from '../../base/brands.ts';
import type { NodeAddress } from '../../base/topology.ts';
import type { View } from '../../proto/binlogsvr-types.ts';

type LeaseKnown = Readonly<{ askedAt: MonoMs; until: MonoMs; untilWall: number }>;

/**
 * What this host's proxy believes about the cluster, from reports of every node's binlogsvr. Pure: events in, state out.
 *
 *   epoch E:   elected ──own agent serves writes in E, lease runs──► master ──┐
 *      ▲          │                                                           │ any node shows E fenced
 *      │          └───────────────── any node shows E fenced ──► closed ◄─────┘
 *      └────────────────── any node shows an epoch > E ───────────┘
 *
 * Within an epoch "closed" is final: a node that has not applied the fence yet still shows it open. Only the elected
 * node's own report makes it the master; only its own word, counted from the time of asking, says how long its lease runs.
 */
export type ClusterKnown = Readonly<{
  self: number;
  /** This node is no member any more: its proxy sends nobody anywhere. */
  removed: boolean;
  /** What the configuration says, for what the log does not. */
  configured: readonly NodeAddress[];
  /** Of the members in `nodes`; 0: they are the configured ones. */
  configVersion: number;
  times: MasterViewTimes;
  nodes: readonly NodeKnown[];
  epoch: number;
  elected: number;
  closed: boolean;
  /** The elected node's own agent said so in `epoch`, in its newest report. */
  claimed: boolean;
  /** The elected node's words on what it does while it does not serve. */
  claimReason: string;
  lease: LeaseKnown | null;
}>;

export type MasterViewTimes = Readonly<{
  /** Taken off each lease bound: difference in clock rate over one lease. */
  leaseMarginMs: number;
  /** A slave leaves the rotation this long after its report stream broke ... */
  streamLostMs: number;
  /** ... or after its last report on a stream that looks whole (they come every 500 ms at least). */
  silentMs: number;
  /** Read-only sessions on a slave are over when it has not been a healthy one for this long. */
  replicaLostMs: number;
}>;

export type NodeKnown = Readonly<{
  address: NodeAddress;
  view: View | null;
  viewAt: MonoMs;
  /** The last report that said it is a healthy slave; null: none did. */
  servedAt: MonoMs | null;
  /** When its report stream broke; null while it runs. */
  lostAt: MonoMs | null;
  /** Some node had applied `appendSeq` at `since`, this one had not: it has been behind since then. */
  behind: Readonly<{ appendSeq: number; since: MonoMs }> | null;
}>;
