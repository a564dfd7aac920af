// Connects the parts that purge the log, and those that exchange its values and snapshots with peers.

import type { InstanceId, MonoMs, NodeId } from '../../../base/brands.ts';
import type { Clock, Logger } from '../../../base/ports.ts';
import type { Conditions } from '../conditions.ts';
import type { Voting } from '../members/voting.ts';
import type { Entry, Holding } from '../paxos/types.ts';
import type { Needs, PeerTransport, Recall, Recalled, SnapshotAsk, SnapshotPiece } from '../peers/peer-transport.ts';
import type { Applied, ReplicatedState } from '../state/state-types.ts';
import type { LogValue } from '../state/values.ts';
import type { LogStore } from '../store/store-port.ts';
import { DEFAULT_PACE, type UpkeepPace } from '../upkeep-pace.ts';
import type { AppliedLog } from './applied-log.ts';
import { Consumers } from './consumers.ts';
import { HoldKeeper } from './hold-keeper.ts';
import { LogServer } from './log-server.ts';
import { DEFAULT_PURGE, type PurgePolicy } from './purge-policy.ts';
import { Purger } from './purger.ts';
import { Snapshots } from './snapshots.ts';
import { ValueRepair } from './value-repair.ts';

export type RetentionOptions = Readonly<{
  /** The default is DEFAULT_PURGE. */
  purge?: PurgePolicy;
  /** Returns the free space on the store's disk. By default it is unlimited. */
  freeBytes?: () => Promise<number>;
  /** The default is DEFAULT_PACE. */
  pace?: UpkeepPace;
}>;

export type LogRetentionPort = Readonly<{
  self: NodeId;
  /** The incarnation of this process. */
  incarnation: number;
  clock: Clock;
  log: Logger;
  conditions: Conditions;
  store: LogStore;
  transport: Pick<PeerTransport, 'send'>;
  upkeep: RetentionOptions;
  state: () => ReplicatedState;
  applied: () => AppliedLog;
  appliedIndex: () => InstanceId;
  /** The applied index of the newest state that was handed to the store. */
  savedIndex: () => InstanceId;
  /** Every instance up to this one is chosen and is durable on this node. */
  settled: () => InstanceId;
  peersUp: () => readonly NodeId[];
  voting: Voting;
  /** Returns true if there is no majority without this peer. */
  needsVoteOf: (node: NodeId) => boolean;
  /** Returns what the acceptor holds for an instance that is not applied yet. */
  holding: (instance: InstanceId) => Holding;
  stopped: () => boolean;
  leading: () => boolean;
  propose: (value: LogValue, timeoutMs: number) => Promise<Applied>;
  sendLearned: (to: NodeId, entries: readonly Entry[]) => void;
  /** Called when a snapshot is in the store. This node's log continues after this state. */
  installed: (state: ReplicatedState) => void;
  failed: (error: unknown) => void;
}>;

/**
 * Manages the applied log: how much of it is kept, and how missing or damaged parts are exchanged with peers.
 *
 *   a peer lacks instances ──► retained here: send the values (LogServer)
 *                         └──► purged here: send a snapshot, then the values after it (Snapshots)
 *   a local value is damaged ► fetch it from a peer, with proof that it is the chosen one (ValueRepair)
 */
export class LogRetention {
  readonly server: LogServer;
  readonly repairs: ValueRepair;
  readonly snapshots: Snapshots;
  readonly purger: Purger;
  readonly consumers: Consumers;
  readonly holds: HoldKeeper;

  constructor(port: LogRetentionPort) {
    const { transport, applied } = port;
    const pace = port.upkeep.pace ?? DEFAULT_PACE;
    this.snapshots = new Snapshots(port);
    this.server = new LogServer({
      ...port,
      sendSnapshot: (to) => this.snapshots.begin(to),
    });
    this.repairs = new ValueRepair({ ...port, send: (to, message) => transport.send(to, message) });
    this.purger = new Purger({
      ...port,
      policy: port.upkeep.purge ?? DEFAULT_PURGE,
      pace,
      freeBytes: port.upkeep.freeBytes,
      send: (to, needs) => {
        const holds = this.holds.report();
        transport.send(to, holds.length === 0 ? needs : { ...needs, holds });
      },
      formatDescriptionOf: (file) => applied().formatDescriptionOf(file, port.appliedIndex()),
    });
    this.consumers = new Consumers(port);
    this.holds = new HoldKeeper({ ...port, pace, consumers: this.consumers, purger: this.purger });
  }

  /** Dispatches a peer's message. `storeId` identifies the sender's store. */
  message(from: NodeId, storeId: string, message: SnapshotAsk | SnapshotPiece | Needs | Recall | Recalled): void {
    if (message.kind === 'needs') {
      this.purger.heard(from, message);
      this.holds.heard(from, message.holds ?? []);
    } else if (message.kind === 'recall' || message.kind === 'recalled') this.repairs.message(from, storeId, message);
    else this.snapshots.message(from, message);
  }

  tick(now: MonoMs): void {
    this.snapshots.tick(now);
    this.purger.tick(now);
    this.repairs.tick(now);
    this.holds.tick(now);
  }

  /** Waits for the work on the store that is in progress. */
  async close(): Promise<void> {
    await Promise.all([this.purger.close(), this.holds.close()]);
  }
}
