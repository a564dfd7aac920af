// Fetches a snapshot of the replicated state from a peer.

import { crc32 } from 'node:zlib';
import type { InstanceId, MonoMs, NodeId } from '../../../base/brands.ts';
import { reasonOf } from '../../../base/errors.ts';
import type { Logger } from '../../../base/ports.ts';
import type { SnapshotAsk, SnapshotPiece } from '../peers/peer-transport.ts';
import { decodeBase } from './snapshot-codec.ts';

/** A larger snapshot is refused, because the receiver holds it in memory until it is complete. */
export const SNAPSHOT_BYTES_MAX = 64 * 1024 * 1024;
/** A piece that has not arrived after this time is requested again, from the next peer if there is one. */
const RETRY_MS = 500;
/** After this long without a new piece, the receiver is willing to switch to any other snapshot. */
const STALL_MS = 3000;

export type ReceiverPort = Readonly<{
  log: Logger;
  /** Every instance up to this one is chosen and is durable on this node. */
  settled: () => InstanceId;
  peersUp: () => readonly NodeId[];
  ask: (to: NodeId, ask: SnapshotAsk) => void;
}>;

type Transfer = {
  readonly index: InstanceId;
  readonly crc: number;
  readonly total: number;
  readonly pieces: Uint8Array[];
  received: number;
  progressAt: MonoMs;
  from: NodeId;
  askedAt: MonoMs;
};

/**
 * Assembles a snapshot from its pieces. It requests one piece at a time, so the sender never gets ahead of this node.
 * It verifies the checksum of each piece and of the whole. An interrupted transfer resumes at the same offset, with any
 * peer that has the same snapshot.
 *
 *   idle ──first piece──► receiving ──next piece──► receiving ... ──last piece, good checksum──► returned ──► idle
 *                           │   ▲ └── nothing for RETRY_MS, or a damaged piece: request the same offset again
 *                           │   └──── a newer snapshot, or any other one after STALL_MS: start over with that one
 *                           └── the log arrived by other means, or the assembled snapshot is damaged ──► idle
 */
export class SnapshotReceiver {
  readonly #p: ReceiverPort;
  #transfer: Transfer | null = null;

  constructor(port: ReceiverPort) {
    this.#p = port;
  }

  get receiving(): Readonly<{ index: InstanceId; received: number; total: number }> | null {
    return this.#transfer;
  }

  /** Returns the snapshot if this piece completes it. */
  piece(from: NodeId, piece: SnapshotPiece, now: MonoMs): ReturnType<typeof decodeBase> | null {
    const { log, settled, ask } = this.#p;
    const { index, crc, total, offset, data } = piece;
    if (index <= settled()) return null;
    if (crc32(data) !== piece.pieceCrc || offset + data.length > total) {
      log.warn('a piece of a snapshot arrived damaged', { peer: from, index, offset });
      return null;
    }
    if (total > SNAPSHOT_BYTES_MAX) {
      log.error('snapshot refused: too large', { peer: from, index, total, most: SNAPSHOT_BYTES_MAX });
      return null;
    }
    let transfer = this.#transfer;
    if (transfer?.index !== index || transfer.crc !== crc) {
      if (transfer !== null && index <= transfer.index && now - transfer.progressAt < STALL_MS) return null;
      log.info('receiving a snapshot, because the peer has purged the log entries that this node lacks', {
        peer: from,
        index,
        total,
      });
      transfer = { index, crc, total, pieces: [], received: 0, progressAt: now, from, askedAt: now };
      this.#transfer = transfer;
    }
    if (offset === transfer.received) {
      transfer.pieces.push(data);
      transfer.received += data.length;
      transfer.progressAt = now;
      transfer.from = from;
    } else if (transfer.received > 0) return null; // This piece is a duplicate.
    if (transfer.received < total) {
      transfer.askedAt = now;
      ask(from, { kind: 'snapshotAsk', index, crc, offset: transfer.received });
      return null;
    }
    this.#transfer = null;
    return this.#assemble(transfer);
  }

  tick(now: MonoMs): void {
    const transfer = this.#transfer;
    if (transfer === null || now - transfer.askedAt < RETRY_MS) return;
    if (transfer.index <= this.#p.settled()) {
      this.#transfer = null;
      return;
    }
    const { index, crc, received } = transfer;
    const peers = [...this.#p.peersUp()].sort((a, b) => a - b);
    const to = peers.find((peer) => peer > transfer.from) ?? peers[0];
    transfer.askedAt = now;
    if (to === undefined) return;
    transfer.from = to;
    this.#p.ask(to, { kind: 'snapshotAsk', index, crc, offset: received });
  }

  #assemble({ index, crc, pieces }: Transfer): ReturnType<typeof decodeBase> | null {
    const bytes = Buffer.concat(pieces);
    try {
      if (crc32(bytes) !== crc) throw new Error('its checksum is wrong');
      const snapshot = decodeBase(bytes);
      if (snapshot.base.appliedIndex === index) return snapshot;
      throw new Error(`it ends at log entry ${snapshot.base.appliedIndex}`);
    } catch (error) {
      this.#p.log.error('snapshot dropped', { index, bytes: bytes.length, reason: reasonOf(error) });
      return null;
    }
  }
}
