import type { MonoMs } from '../../base/brands.ts';

/** A node's mysqld as the proxy dials it. */
export type Backend = Readonly<{ node: number; host: string; port: number }>;

export type ReplicaBackend = Backend & Readonly<{ lagMs: number; local: boolean }>;

export type LostReplica = Readonly<{ node: number; reason: string }>;

/**
 * What a node's proxy workers know of the cluster. Made by the supervisor's ClusterWatch, replaced as a whole, never patched;
 * plain JSON, since it crosses IPC. All times are of this host's clocks (CLOCK_MONOTONIC is shared by its processes).
 */
export type ProxyView = Readonly<{
  /** Grows with every view of one ClusterWatch. */
  seq: number;
  /** Newest election heard of; 0 = none. */
  epoch: number;
  /** Node that won `epoch`, while no fence of it was heard; 0 = none. Its read-only sessions are over: it takes writes. */
  elected: number;
  /** Sessions of the RW port made in this epoch or an earlier one are over: it was fenced, or a newer one exists. */
  closedEpoch: number;
  /** Set only when the elected node's own agent says it serves writes in `epoch`, `epoch` is open and its lease runs. */
  master: Backend | null;
  /** Why there is no master, in words; '' when there is one. */
  reason: string;
  /**
   * Conservative end of the lease of `epoch`'s master: time of asking + what the holder said is left - margin. 0 = none.
   * Both clocks count (I5): monotonic time stands still while a guest is suspended, wall time does not.
   */
  readUntil: MonoMs;
  readUntilWall: number;
  /** Healthy slaves, whatever their lag; the router applies the bound. */
  slaves: readonly ReplicaBackend[];
  /** Slaves that have not been healthy for a while, and why: read-only sessions on them are over. */
  lostSlaves: readonly LostReplica[];
  /** Set when this node sends nobody anywhere, and why. */
  closed?: string;
}>;

/** Supervisor -> proxy worker. `confirmed` answers the question with the same ticket (read-confirmer.ts). */
export type ToProxy =
  | Readonly<{ kind: 'view'; view: ProxyView }>
  | Readonly<{ kind: 'confirmed'; ticket: number; epoch: number; reason: string }>
  /** The GTID set of the log, or null if no majority answered. */
  | Readonly<{ kind: 'position'; ticket: number; gtidSet: string | null }>;

/** A worker's request for a quorum barrier: `confirm` asks for the newest epoch, `position` for the end of the log. */
export type FromProxy = Readonly<{ kind: 'confirm' | 'position'; ticket: number }>;

export const NO_VIEW: ProxyView = {
  seq: 0,
  epoch: 0,
  elected: 0,
  closedEpoch: 0,
  master: null,
  reason: 'this proxy has not heard from its supervisor yet',
  readUntil: 0 as MonoMs,
  readUntilWall: 0,
  slaves: [],
  lostSlaves: [],
};
