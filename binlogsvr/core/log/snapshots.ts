// Gives a node the replicated state as a snapshot when its peers have purged the values that it lacks.

import type { InstanceId, MonoMs, NodeId } from '../../../base/brands.ts';
import type { Clock, Logger } from '../../../base/ports.ts';
import type { PeerTransport, SnapshotAsk, SnapshotPiece } from '../peers/peer-transport.ts';
import type { ReplicatedState } from '../state/state-types.ts';
import type { LogStore } from '../store/store-port.ts';
import { SnapshotReceiver } from './snapshot-receiver.ts';
import { SnapshotSender } from './snapshot-sender.ts';

export type SnapshotsPort = Readonly<{
  clock: Clock;
  log: Logger;
  store: LogStore;
  transport: Pick<PeerTransport, 'send'>;
  appliedIndex: () => InstanceId;
  settled: () => InstanceId;
  peersUp: () => readonly NodeId[];
  stopped: () => boolean;
  /** Called when the snapshot is in the store. The log now begins after this state. */
  installed: (state: ReplicatedState) => void;
  failed: (error: unknown) => void;
}>;

/**
 * Sends, receives and installs snapshots. A node that asks for instances which its peer has purged gets a snapshot: the
 * replicated state at the start of the peer's retained log. Its own log then continues after that snapshot. Its
 * acceptor keeps every promise and every value accepted above the snapshot. The instances below are chosen, so it never
 * votes on them again.
 */
export class Snapshots {
  readonly #p: SnapshotsPort;
  readonly #sender: SnapshotSender;
  readonly #receiver: SnapshotReceiver;
  #installing = false;

  constructor(port: SnapshotsPort) {
    this.#p = port;
    const { store, transport } = port;
    this.#sender = new SnapshotSender(
      () => store.base,
      (to, piece) => transport.send(to, piece),
    );
    this.#receiver = new SnapshotReceiver({ ...port, ask: (to, ask) => transport.send(to, ask) });
  }

  /** Starts a transfer to a peer that asked for purged instances. */
  begin(peer: NodeId): void {
    this.#sender.begin(peer);
  }

  message(from: NodeId, message: SnapshotAsk | SnapshotPiece): void {
    if (message.kind === 'snapshotAsk') {
      this.#sender.answer(from, message);
      return;
    }
    if (this.#installing) return;
    const whole = this.#receiver.piece(from, message, this.#p.clock.now());
    if (whole === null) return;
    this.#installing = true;
    const { store, log, appliedIndex, stopped, installed, failed } = this.#p;
    const { base, state } = whole;
    store
      .install(base)
      .then(() => {
        // The log entries may have arrived in the meantime, from a peer that still has them.
        if (stopped() || appliedIndex() >= base.appliedIndex) return;
        log.event('store', 'snapshot installed: the log continues after it', { peer: from, index: base.appliedIndex });
        installed(state);
      })
      .catch(failed)
      .finally(() => {
        this.#installing = false;
      });
  }

  tick(now: MonoMs): void {
    this.#receiver.tick(now);
  }
}
