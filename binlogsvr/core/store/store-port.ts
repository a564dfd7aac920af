/** The interface of the log store. log-store.ts implements it on disk, and the tests also implement it in memory. */
import { type Ballot, type InstanceId, instanceId, type NodeId } from '../../../base/brands.ts';
import type { AcceptorRecord, Entry } from '../paxos/types.ts';

/** Identifies a store. It is created with the store, and the log names it when the node becomes an acceptor. */
export type StoreIdentity = Readonly<{ cluster: string; node: NodeId; storeId: string; createdWallMs: number }>;

export type OpenReport = Readonly<{
  identity: StoreIdentity;
  /** True if no acceptor record was ever written. */
  empty: boolean;
  /** The highest ballot promised or accepted for any instance, settled ones included. It is never CHOSEN_BALLOT. */
  promised: Ballot;
  /** The sequence number of the newest acceptor record. */
  durableSeq: number;
  /**
   * The accepted entries above `applied.appliedIndex` (0 if `applied` is null), in instance order. They need not be
   * chosen or consecutive. They are all that the acceptor must remember above that index. Every instance up to the
   * index is chosen and can be read from the store. The replicated log empties this list, so that the report does not
   * keep the values in memory after they are applied.
   */
  tail: Entry[];
  /** The newest saved state, which is never older than `base`. If it is null, the whole log is replayed. */
  applied: SavedState | null;
  /** The reason why this store's acceptor may not vote, such as a missing record or a bad checksum, or null. */
  amnesia: string | null;
}>;

/** The state of the state machine after `appliedIndex`. It can be rebuilt, so it is written without fsync. */
export type SavedState = Readonly<{ appliedIndex: InstanceId; json: string }>;

/**
 * A GTID sample: the state before `instance`. A binlog dump can start at a sample instead of reading the log from its
 * beginning, and the log can be purged up to one. `wallMs` is this node's wall-clock time when the sample was taken, if
 * that is known.
 */
export type Sample = Readonly<{ instance: InstanceId; json: string; wallMs?: number }>;

/**
 * The snapshot that replaces the purged part of the log. It holds the state after the last purged instance,
 * `appliedIndex`, and the format description event of the master's binlog file at that point (base64, or '' if there is
 * no such file). It is not the baseline, which is the log's first value and describes what MySQL held before the log
 * began.
 */
export type PurgePoint = SavedState & Readonly<{ formatDescription: string }>;

/**
 * What is still readable of a damaged record. `fits` tells whether this ballot and a given value match the checksum
 * that the store keeps separately from the record.
 */
export type Remains = Readonly<{ ballot: Ballot; fits: (value: Uint8Array) => boolean }>;

/** This many instances before the saved state are never purged, because the store may still have to index them. */
export const PURGE_MARGIN = 64;

/** Returns the first instance that has not been purged. */
export function firstRetained(base: PurgePoint | null): InstanceId {
  return instanceId((base?.appliedIndex ?? 0) + 1);
}

/**
 * The durable storage of one binlogsvr. After STORE_IO the process must stop, because an acceptor that cannot store its
 * promises must not answer. After STORE_CORRUPT the value must be fetched again from the peers.
 */
export interface LogStore {
  /**
   * Makes one synced write. Only one may be in progress at a time. The last record for an instance wins. It resolves
   * with the sequence number of its last record once that is on disk.
   */
  write(records: readonly AcceptorRecord[]): Promise<number>;
  /**
   * Returns consecutive entries from `from` on, with verified checksums. It returns at most `maxBytes`, but at least
   * one entry if any exists, and it stops before a damaged entry.
   * @throws PhxError STORE_CORRUPT if `from` itself is damaged; PURGED if `from` is below the first retained instance
   */
  read(from: InstanceId, maxBytes: number): Promise<readonly Entry[]>;
  /**
   * Returns what is left of a record for which read() throws STORE_CORRUPT. It returns null if nothing is readable, or
   * if there is no checksum to compare with.
   */
  remains(instance: InstanceId): Promise<Remains | null>;
  /** Replaces a damaged chosen value by one from the peers. The write is synced and takes no sequence number. */
  repair(entry: Entry): Promise<void>;
  /** Saves without fsync. All instances up to `appliedIndex` must be chosen and written, as the store may seal them. */
  saveState(state: SavedState, samples: readonly Sample[]): Promise<void>;
  /** Returns the newest sample at or below `instance`, or null. */
  sampleAtOrBelow(instance: InstanceId): Promise<Sample | null>;
  /** Small durable entries, such as the first voters and the peers' last sequence numbers. Writes are synced. */
  getMeta(key: string): Promise<string | null>;
  putMeta(key: string, value: string): Promise<void>;
  readonly durableSeq: number;
  /** The snapshot of the purged part of the log, or null if nothing is purged. The log continues after it. */
  readonly base: PurgePoint | null;
  /**
   * Purges the log up to `base.appliedIndex`, which must be at least PURGE_MARGIN below the saved state. It does
   * nothing if that much is already purged. It makes one synced write, after which reads of those instances throw
   * PURGED. reclaim() frees the space.
   */
  purge(base: PurgePoint): Promise<void>;
  /**
   * Replaces everything up to `base.appliedIndex` by a snapshot from a peer, in one synced, atomic write. Promises and
   * the values accepted above the snapshot are kept. It does nothing if the saved state has already reached that index.
   */
  install(base: PurgePoint): Promise<void>;
  /** Deletes one bounded slice of purged data, and returns false when nothing is left. Only one runs at a time. */
  reclaim(): Promise<boolean>;
  /** Returns roughly how many bytes the log takes from `from` on. Very recent writes may not count yet. */
  bytesFrom(from: InstanceId): Promise<number>;
  /** Records that this acceptor has lost records although no damage is visible. The store then opens with amnesia. */
  markForgotten(reason: string): Promise<void>;
  close(): Promise<void>;
}

/** The store's metadata key for the state of members/config-state.ts. The size of its value depends on the cluster's state. */
export const CONFIG_STATE = 'config-state';
