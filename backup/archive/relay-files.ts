// Writes archived transactions into relay log files, from which mysqld's own applier can replay them.

import { open } from 'node:fs/promises';
import { Batcher } from '../../binlogsvr/dump/batcher.ts';
import type { FullTextTables } from '../../binlogsvr/dump/full-text-tables.ts';
import { SkippedTransactions } from '../../binlogsvr/dump/skipped-transactions.ts';
import type { ApplierInput } from '../../mysql/binlog/applier/applier-input.ts';
import { openingEvents, rotateEvent } from '../../mysql/binlog/applier/relay-file.ts';
import { BINLOG_MAGIC } from '../../mysql/binlog/binlog-file.ts';
import { GtidSet } from '../../mysql/gtid/gtid-set.ts';
import type { Part, Transaction } from './transactions.ts';

const WRITE_BYTES = 1024 * 1024;

export type RelayOptions = Readonly<{
  /** Whether small transactions are joined, as they are for the cluster's own replicas (binlogsvr/dump/batcher.ts). */
  batches: boolean;
  skipped: string;
  /** These two go on from one file to the next. */
  input: ApplierInput;
  fullText: FullTextTables;
}>;

/** A finished file. `bytes` is the size that its transactions have in the archive. */
export type RelayFile = Readonly<{ path: string; gtids: GtidSet; last: Transaction; bytes: number }>;

/** Writes one relay log file. Its transactions pass through the same stages as those for a replica's mysqld. */
export class RelayWriter {
  readonly #path: string;
  readonly #options: RelayOptions;
  readonly #skipped = new SkippedTransactions();
  readonly #batcher = new Batcher();
  #events: Uint8Array[] = [BINLOG_MAGIC];
  #eventBytes = 0;
  #created = false;
  #gtids = GtidSet.EMPTY;
  #last: Transaction;
  #bytes = 0;

  constructor(path: string, first: Transaction, options: RelayOptions) {
    this.#path = path;
    this.#options = options;
    this.#last = first;
    this.#keep(openingEvents(first.description));
  }

  get bytes(): number {
    return this.#bytes;
  }

  /** Returns false where the logical clock starts again. Another binlog file begins there, and gets its own relay log file. */
  takes({ sequence }: Transaction): boolean {
    return sequence > this.#last.sequence;
  }

  /** Returns false if the caller must wait for `write` before it adds more. */
  add({ transaction, first, events }: Part): boolean {
    if (first) {
      const { description, sequence, gtid, bytes } = transaction;
      // The applier accepts logical clocks that start again only after the events that begin a binlog file.
      if (sequence !== this.#last.sequence + 1) this.#pass([rotateEvent(description), description]);
      this.#last = transaction;
      this.#gtids = this.#gtids.add(gtid);
      this.#bytes += bytes;
    }
    this.#pass(events);
    return this.#eventBytes < WRITE_BYTES;
  }

  async write(): Promise<void> {
    await using file = await open(this.#path, this.#created ? 'a' : 'w', 0o600);
    this.#created = true;
    await file.writeFile(Buffer.concat(this.#events));
    this.#events = [];
    this.#eventBytes = 0;
  }

  async finish(): Promise<RelayFile> {
    this.#keep(this.#batcher.flush());
    await this.write();
    return { path: this.#path, gtids: this.#gtids, last: this.#last, bytes: this.#bytes };
  }

  #pass(piece: Buffer[]): void {
    const { skipped, input, fullText, batches } = this.#options;
    for (const kept of this.#skipped.push(piece, skipped)) {
      const events = input.push(kept);
      if (events.length > 0) this.#keep(this.#batcher.push(events, fullText.allowsBatch(events) && batches));
    }
  }

  #keep(events: readonly Buffer[]): void {
    for (const event of events) {
      this.#events.push(event);
      this.#eventBytes += event.length;
    }
  }
}
