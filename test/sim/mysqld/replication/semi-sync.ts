// The scripted mysqld's wait for semi-sync acks.

import { SEMI_SYNC_REPLICA_COUNT } from '../../../../base/server-ids.ts';
import type { BinlogPosition } from '../../../../sync/dump-reader.ts';

/** Compares as the server does: first the file names as strings, then the positions (docs/SCHEDULES.md 9.9). */
export function reaches(acked: BinlogPosition | null, wanted: BinlogPosition): boolean {
  if (acked === null) return false;
  return acked.file > wanted.file || (acked.file === wanted.file && acked.position >= wanted.position);
}

/**
 * Decides which commits may return. The server keeps the highest position that any replica has acked, even if that
 * position does not exist yet. Only one batch waits at a time, because it holds LOCK_commit. Later batches queue behind
 * it.
 */
export class SemiSync {
  /** True after SHUTDOWN or after semi-sync was switched off. From then on no commit waits. */
  off = false;
  /** These count the waits that ended with an ack and without one. */
  acked = 0;
  unacked = 0;
  /** The server ids that have acknowledged the whole binlog in advance. */
  readonly #standing = new Set<number>();
  #reply: BinlogPosition | null = null;
  #wanted: BinlogPosition | null = null;
  #release: (() => void) | null = null;

  /** The number of sessions that wait for an ack. Only the leader of a batch does. */
  get waiting(): number {
    return this.#release === null ? 0 : 1;
  }

  ack(position: BinlogPosition): void {
    if (!reaches(this.#reply, position)) this.#reply = position;
    this.#poll();
  }

  ackInAdvance(serverId: number): void {
    this.#standing.add(serverId);
    this.#poll();
  }

  giveUp(): void {
    this.off = true;
    this.#poll();
  }

  /** Resolves when `position` is acked. There is no timeout. */
  wait(position: BinlogPosition): Promise<void> {
    return new Promise((resolve) => {
      this.#wanted = position;
      this.#release = resolve;
      this.#poll();
    });
  }

  #poll(): void {
    const release = this.#release;
    if (release === null || this.#wanted === null) return;
    const acks = this.#standing.size + Number(reaches(this.#reply, this.#wanted));
    if (!this.off && acks < SEMI_SYNC_REPLICA_COUNT) return;
    if (this.off) this.unacked += 1;
    else this.acked += 1;
    this.#release = null;
    release();
  }
}
