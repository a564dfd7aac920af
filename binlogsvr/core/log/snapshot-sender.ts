// Sends a snapshot of the replicated state to a peer.

import { crc32 } from 'node:zlib';
import type { NodeId } from '../../../base/brands.ts';
import type { SnapshotAsk, SnapshotPiece } from '../peers/peer-transport.ts';
import type { PurgePoint } from '../store/store-port.ts';
import { encodeBase } from './snapshot-codec.ts';

/** The size of one piece. The next piece is sent when the peer requests it. */
export const SNAPSHOT_PIECE_BYTES = 256 * 1024;

type Encoded = Readonly<{ base: PurgePoint; bytes: Buffer; crc: number }>;

/**
 * Sends this node's snapshot, piece by piece, to a peer that asked for purged instances. The sender keeps no state per
 * peer. Each request names its offset, and the transfer starts over if another purge has replaced the snapshot.
 */
export class SnapshotSender {
  readonly #base: () => PurgePoint | null;
  readonly #send: (to: NodeId, piece: SnapshotPiece) => void;
  #encoded: Encoded | null = null;

  constructor(base: () => PurgePoint | null, send: (to: NodeId, piece: SnapshotPiece) => void) {
    this.#base = base;
    this.#send = send;
  }

  /** Sends the first piece. */
  begin(to: NodeId): void {
    this.#piece(to, 0);
  }

  answer(to: NodeId, ask: SnapshotAsk): void {
    const encoded = this.#current();
    const same = encoded?.base.appliedIndex === ask.index && encoded.crc === ask.crc;
    this.#piece(to, same && ask.offset < encoded.bytes.length ? ask.offset : 0);
  }

  #piece(to: NodeId, offset: number): void {
    const encoded = this.#current();
    if (encoded === null) return;
    const { base, bytes, crc } = encoded;
    const data = bytes.subarray(offset, offset + SNAPSHOT_PIECE_BYTES);
    this.#send(to, {
      kind: 'snapshot',
      index: base.appliedIndex,
      crc,
      total: bytes.length,
      offset,
      pieceCrc: crc32(data),
      data,
    });
  }

  #current(): Encoded | null {
    const base = this.#base();
    if (base === null) return null;
    if (this.#encoded?.base !== base) {
      const bytes = encodeBase(base);
      this.#encoded = { base, bytes, crc: crc32(bytes) };
    }
    return this.#encoded;
  }
}
