// Merges small row transactions into batches, which the node's own mysqld applies faster.

import { EVENT_TYPE, isGtidEvent } from '../../mysql/binlog/binlog-event.ts';
import { mergeStatements } from '../../mysql/binlog/merged-statement.ts';
import {
  asRowTransaction,
  clockOf,
  editGtidEvent,
  type RowTransaction,
  sameServer,
  typeOfEvent,
} from '../../mysql/binlog/row-transaction.ts';
import { BATCH_TRANSACTIONS_MAX, BLOCK_TRANSACTIONS, beginsBlock } from '../../mysql/gtid/batch-gtids.ts';
import { DenseClock } from './dense-clock.ts';

/** A larger transaction gains little from a batch. */
const MEMBER_BYTES_MAX = 32 * 1024 - 1;
/** A batch of this size takes no further block. One block can be larger: up to 17 members of MEMBER_BYTES_MAX. */
export const BATCH_BYTES_MAX = 256 * 1024;

/** Consecutive transactions that may be committed as one. */
class Run {
  readonly members: RowTransaction[] = [];
  bytes = 0;
  lastCommitted = 0;
  /** The member whose BEGIN is used for the whole run. It is the first one that names a time zone, if any does. */
  opener: RowTransaction | undefined;

  /** Whether `next` follows directly and is applied in the same way. */
  takes(next: RowTransaction): boolean {
    const last = this.members.at(-1);
    return last === undefined || (follows(last, next) && this.sharesContext(next));
  }

  sharesContext({ context }: RowTransaction): boolean {
    const { modes, timeZone } = this.opener?.context ?? context;
    return modes === context.modes && (timeZone === context.timeZone || timeZone === '' || context.timeZone === '');
  }

  add(member: RowTransaction): void {
    this.members.push(member);
    this.bytes += member.bytes;
    this.lastCommitted = Math.max(this.lastCommitted, member.clock.lastCommitted);
    if (this.opener === undefined || this.opener.context.timeZone === '') this.opener = member;
  }
}

const follows = (last: RowTransaction, next: RowTransaction): boolean =>
  next.gno === last.gno + 1 && next.clock.sequence === last.clock.sequence + 1 && sameServer(last, next);

/**
 * Joins consecutive row transactions into batches for the node's own mysqld: one GTID event, one BEGIN, the merged
 * statements of all members, one XID. Everything else passes in its place, with a new logical clock at most.
 *
 *      transaction ──► block, until it has 17 ──► batch, up to 8 blocks ──► events
 *
 * Each method returns the events that are ready to be sent.
 */
export class Batcher {
  readonly #clock = new DenseClock();
  #batch = new Run();
  #block = new Run();
  /** The last transaction, if it was a plain row transaction. */
  #previous: RowTransaction | null = null;

  /** Whether transactions have been pushed and not returned yet. */
  get holds(): boolean {
    return this.#block.members.length > 0 || this.#batch.members.length > 0;
  }

  /**
   * Takes a piece from DumpStream: the start of a file, a transaction, or a part of a large one. `joins` says whether
   * it may go into a batch.
   */
  push(piece: Buffer[], joins: boolean): Buffer[] {
    const previous = this.#previous;
    const transaction = asRowTransaction(piece);
    this.#previous = transaction;
    if (transaction === null || transaction.bytes > MEMBER_BYTES_MAX || !joins) {
      return [...this.flush(), ...this.#single(piece)];
    }
    if (this.#block.members.length === 0) {
      // A restart can leave the GTID of DDL or of an XA PREPARE missing. If that gap were next to a batch's hole, the
      // hole could no longer be recognised by its shape.
      const mayBegin = beginsBlock(transaction.gno) && previous !== null && follows(previous, transaction);
      if (!mayBegin) return [...this.flush(), ...this.#single(piece)];
    } else if (!this.#block.takes(transaction)) return [...this.flush(), ...this.#single(piece)];
    this.#block.add(transaction);
    return this.#block.members.length === BLOCK_TRANSACTIONS ? this.#endBlock() : [];
  }

  /** Ends the open batch. The transactions of an incomplete block stay, and wait for more. */
  endBatch(): Buffer[] {
    const { members, opener, lastCommitted } = this.#batch;
    const [first, last] = [members[0], members.at(-1)];
    if (first === undefined || last === undefined || opener === undefined) return [];
    this.#batch = new Run();
    const body = [opener.events[1] as Buffer, ...mergeStatements(members), last.events.at(-1) as Buffer];
    const clock = this.#clock.next(first.clock.sequence, last.clock.sequence, lastCommitted);
    const bodyBytes = body.reduce((sum, event) => sum + event.length, 0);
    return [editGtidEvent(first.events[0] as Buffer, { clock, gno: last.gno, bodyBytes }), ...body];
  }

  /** Returns everything that is held. The transactions of an incomplete block are sent one by one. */
  flush(): Buffer[] {
    if (!this.holds) return [];
    const events = this.endBatch();
    for (const member of this.#block.members) events.push(...this.#single(member.events));
    this.#block = new Run();
    return events;
  }

  #endBlock(): Buffer[] {
    const block = this.#block;
    this.#block = new Run();
    const ready = this.#batchTakes(block) ? [] : this.endBatch();
    for (const member of block.members) this.#batch.add(member);
    return ready;
  }

  /**
   * Returns whether a block may join the open batch. It may not if it would give the batch a later dependency, because
   * two separate batches then keep more workers busy.
   */
  #batchTakes(block: Run): boolean {
    const batch = this.#batch;
    const first = batch.members[0]?.clock.sequence;
    if (first === undefined) return true;
    if (batch.members.length >= BATCH_TRANSACTIONS_MAX || batch.bytes + block.bytes > BATCH_BYTES_MAX) return false;
    if (!batch.sharesContext(block.opener as RowTransaction)) return false;
    return this.#clock.dependency(first, block.lastCommitted) <= this.#clock.dependency(first, batch.lastCommitted);
  }

  #single(events: readonly Buffer[]): readonly Buffer[] {
    const head = events[0] as Buffer;
    const original = clockOf(head);
    if (original === null) {
      // Logical clocks restart in each file, and the event of a tagged GTID is not rewritten.
      const type = typeOfEvent(head) ?? 0;
      if (type === EVENT_TYPE.ROTATE || isGtidEvent(type)) this.#clock.restart();
      return events;
    }
    const clock = this.#clock.next(original.sequence, original.sequence, original.lastCommitted);
    if (clock.sequence === original.sequence && clock.lastCommitted === original.lastCommitted) return events;
    return events.with(0, editGtidEvent(head, { clock }));
  }
}
