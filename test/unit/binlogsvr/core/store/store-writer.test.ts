import { describe, expect, it } from 'vitest';
import { type Ballot, nodeId } from '../../../../../base/brands.ts';
import { Prng } from '../../../../../base/prng.ts';
import type { AcceptorRecord, Envelope } from '../../../../../binlogsvr/core/paxos/types.ts';
import type { LogStore } from '../../../../../binlogsvr/core/store/store-port.ts';
import { StoreWriter } from '../../../../../binlogsvr/core/store/store-writer.ts';
import { HandClock } from '../../../../support/fakes/hand-clock.ts';
import { accepted, B1, promised } from './log-store-values.ts';

/** A writer on a store whose writes end when the test says so. */
class Bench {
  readonly clock = new HandClock();
  readonly begun: AcceptorRecord[] = [];
  /** Each message that was sent, and how many records were on disk then. */
  readonly sent: Readonly<{ envelope: Envelope; onDisk: number }>[] = [];
  readonly counts: Readonly<{ told: number; onDisk: number }>[] = [];
  readonly failures: unknown[] = [];
  readonly limits: number[] = [];
  onDisk = 0;
  #write: PromiseWithResolvers<number> | null = null;

  readonly writer = new StoreWriter(
    { write: (records) => this.#begin(records) } as LogStore,
    (after, told) => {
      const { onDisk } = this;
      this.counts.push({ told, onDisk });
      for (const envelope of after) this.sent.push({ envelope, onDisk });
    },
    (error) => this.failures.push(error),
    this.clock,
    (bytesMax) => this.limits.push(bytesMax),
  );

  async endWrite(error?: Error): Promise<void> {
    const write = this.#write;
    this.#write = null;
    if (error !== undefined) write?.reject(error);
    else {
      this.onDisk = this.begun.length;
      write?.resolve(this.onDisk);
    }
    await this.clock.pass(0);
  }

  #begin(records: readonly AcceptorRecord[]): Promise<number> {
    if (this.#write !== null || records.length === 0) throw new Error('a second or an empty write');
    this.begun.push(...records);
    this.#write = Promise.withResolvers();
    return this.#write.promise;
  }
}

/** A message that may be sent once this many records are on disk. */
const needing = (records: number): Envelope => ({ to: nodeId(2), message: { kind: 'learn', from: records as never } });

describe('StoreWriter', () => {
  it('writes all records in order, and sends each message once the records before it are on disk', async () => {
    for (let seed = 1; seed <= 40; seed += 1) {
      const random = new Prng(seed);
      const bench = new Bench();
      const records: AcceptorRecord[] = [];
      const needs = new Map<Envelope, number>();
      for (let turn = 0; turn < 12; turn += 1) {
        const added = Array.from({ length: random.below(3) }, (_, i) => promised((records.length + i + 1) as Ballot));
        records.push(...added);
        const after = Array.from({ length: random.below(3) }, () => needing(records.length));
        for (const envelope of after) needs.set(envelope, records.length);
        const told = bench.counts.length;
        bench.writer.add(added, after, random.pick(['now', 'after this frame'] as const));
        expect([bench.counts.length, bench.writer.used], 'add() calls nobody back').toEqual([told, records.length > 0]);
        if (random.chance(1, 2)) await (random.chance(1, 2) ? bench.endWrite() : bench.clock.pass(0));
      }
      for (let i = 0; i < 3; i += 1) await bench.endWrite();
      expect([bench.begun, bench.failures, bench.counts.at(-1)?.told]).toEqual([records, [], records.length]);
      expect(bench.sent.map(({ envelope }) => envelope)).toEqual([...needs.keys()]);
      expect(bench.sent.filter(({ envelope, onDisk }) => onDisk < (needs.get(envelope) as number))).toEqual([]);
      expect(bench.counts.filter(({ told, onDisk }) => told !== onDisk)).toEqual([]);
    }
  });

  it('writes and confirms nothing after a failed write', async () => {
    const bench = new Bench();
    const error = new Error('no space');
    for (const count of [1, 2]) bench.writer.add([promised(B1)], [needing(count)], 'now');
    await bench.endWrite(error);
    bench.writer.add([promised(B1)], [needing(3)], 'now');
    await bench.endWrite();
    expect([bench.begun.length, bench.counts, bench.failures]).toEqual([1, [], [error]]);
  });

  it('stops when the write in progress has ended, and takes nothing more', async () => {
    const bench = new Bench();
    for (const count of [1, 2]) bench.writer.add([promised(B1)], [needing(count)], 'now');
    const stopped = bench.writer.stop().then(() => bench.onDisk);
    await bench.clock.pass(0);
    await bench.endWrite();
    expect(bench.begun.length).toBe(1);
    expect([await stopped, bench.sent]).toEqual([1, [{ envelope: needing(1), onDisk: 1 }]]);
    const unused = new Bench().writer;
    await unused.stop();
    unused.add([promised(B1)], [], 'now');
    expect(unused.used).toBe(false);
  });

  it('limits the data in flight to what the disk syncs in a tenth of a second', async () => {
    const bench = new Bench();
    for (let i = 0; i < 2; i += 1) {
      bench.writer.add([promised(B1), ...[1, 2].map((n) => accepted(n, B1, 'x'.repeat(500_000)))], [], 'now');
      await bench.clock.pass(200);
      await bench.endWrite();
    }
    expect(bench.limits).toEqual([500_000]);
  });
});
