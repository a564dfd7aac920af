// Handles binlog clients whose GTID set has holes left by batched apply.

import { ruleHolds } from '../../base/rules.ts';
import { EVENT_TYPE, parseGtidEvent } from '../../mysql/binlog/binlog-event.ts';
import { asRowTransaction, editGtidEvent, typeOfEvent } from '../../mysql/binlog/row-transaction.ts';
import { batchHoles, markedHoles, markerUuid } from '../../mysql/gtid/batch-gtids.ts';
import type { Gtid } from '../../mysql/gtid/gtid.ts';
import { GtidSet } from '../../mysql/gtid/gtid-set.ts';

/** MySQL applies a transaction with this clock on its own, after all earlier ones and before all later ones. */
const ALONE = { lastCommitted: 0, sequence: 0 } as const;

/** Returns the GTIDs that `has` lacks but that its server may hold anyway, as members of batches. */
export function possibleBatchMembers(has: GtidSet): GtidSet {
  return ruleHolds('batch-members-are-not-sent-again') ? batchHoles(has).union(markedHoles(has)) : GtidSet.EMPTY;
}

/**
 * Keeps a client from getting transactions again that its data already holds as members of a batch. That client is the
 * node's own mysqld when it reconnects, or was seeded from a dump or a CLONE of a replica. A hole in its GTID set
 * counts as a batch only if it has a batch's shape and the log has nothing but plain row transactions in it. Any other
 * hole is sent as it is.
 */
export class BatchedSeed {
  #holes: GtidSet;
  readonly #fills: boolean;
  readonly #onBatch: (members: GtidSet) => void;
  /** The transactions held back so far from the hole that the stream is in. */
  #held: Readonly<{ gtid: Gtid; events: Buffer[] }>[] = [];

  /** If `fills` is true, the client gets an empty transaction for each member, which completes its gtid_executed. */
  constructor(holes: GtidSet, fills: boolean, onBatch: (members: GtidSet) => void) {
    this.#holes = holes;
    this.#fills = fills;
    this.#onBatch = onBatch;
  }

  /** True once everything passes unchanged. */
  get isDone(): boolean {
    return this.#holes.isEmpty;
  }

  get holds(): boolean {
    return this.#held.length > 0;
  }

  /** Takes one of DumpStream's pieces and returns the pieces to send. */
  push(piece: Buffer[]): Buffer[][] {
    if (this.#holes.isEmpty) return [piece];
    const gtid = typeOfEvent(piece[0]) === EVENT_TYPE.GTID ? parseGtidEvent(piece[0] as Buffer).gtid : null;
    if (gtid === null || !this.#holes.contains(gtid)) return [...this.#giveUp(null), piece];
    if (asRowTransaction(piece) === null) return [...this.#giveUp(gtid), piece];
    this.#held.push({ gtid, events: piece });
    return this.#holes.has(gtid.uuid, gtid.gno + 1) ? [] : this.#skip(gtid);
  }

  /** Called when the hole turns out not to be a batch. The held transactions and the rest of the hole are sent. */
  #giveUp(current: Gtid | null): Buffer[][] {
    const held = this.#held.splice(0);
    const inHole = held[0]?.gtid ?? current;
    if (inHole === null) return [];
    let last = inHole.gno;
    while (this.#holes.has(inHole.uuid, last + 1)) last += 1;
    this.#holes = this.#holes.subtract(GtidSet.parse(`${inHole.uuid}:${inHole.gno}-${last}`));
    return held.map(({ events }) => events);
  }

  #skip({ uuid, gno }: Gtid): Buffer[][] {
    const held = this.#held.splice(0);
    const members = GtidSet.of(...held.map(({ gtid }) => gtid));
    this.#holes = this.#holes.subtract(members);
    this.#onBatch(members);
    if (!this.#fills) return [];
    const marker = emptied(held[0]?.events ?? [], { uuid: markerUuid(uuid), gno: gno + 1 });
    const empties = held.map(({ events }) => emptied(events, {}));
    return ruleHolds('marker-comes-before-empty-transactions') ? [marker, ...empties] : empties;
  }
}

/** Returns a row transaction without its rows, under its own GTID or under `gtid`. */
function emptied(events: readonly Buffer[], gtid: Readonly<{ uuid?: string; gno?: number }>): Buffer[] {
  const [head, begin, xid] = [events[0], events[1], events.at(-1)] as [Buffer, Buffer, Buffer];
  return [editGtidEvent(head, { ...gtid, clock: ALONE, bodyBytes: begin.length + xid.length }), begin, xid];
}
