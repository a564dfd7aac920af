import { crc32 } from 'node:zlib';
import { describe, expect, test } from 'vitest';
import { epochOf } from '../../../../base/brands.ts';
import { silentLogger } from '../../../../base/ports.ts';
import { PreparedXaWatch, XA_ABANDONED_MS, XA_NAMED_MAX } from '../../../../binlogsvr/api/prepared-xa.ts';
import type { AppendItem } from '../../../../binlogsvr/core/state/values.ts';
import type { XaStep } from '../../../../mysql/binlog/xa.ts';
import { HandClock } from '../../../support/fakes/hand-clock.ts';
import { MemoryLog } from '../../../support/fakes/memory-log.ts';
import { eventually } from '../../../support/wait.ts';

const gtid = (n: number): string => `aaaaaaaa-0000-0000-0000-000000000001:${n}`;

class Bench {
  readonly log = MemoryLog.elected();
  readonly clock = new HandClock();
  readonly watch = new PreparedXaWatch(this.log, this.clock, silentLogger);
  reads = 0;
  #transactions = 0;

  constructor() {
    const { log } = this;
    this.clock.wallMs = 1_700_000_000_000;
    const readLog = log.readLog.bind(log);
    log.readLog = (...range) => {
      this.reads += 1;
      return readLog(...range);
    };
    this.append({ kind: 'file', name: 'binlog.1', formatDescription: new Uint8Array(1), tellsXa: true });
  }

  append(...items: readonly AppendItem[]): void {
    this.log.apply({ kind: 'append', epoch: epochOf(1), follows: this.log.state.appendSeq, items });
  }

  /** Appends a transaction whose GTID event has the timestamp `second`. */
  transaction(second: number, xa?: XaStep): void {
    this.#transactions += 1;
    const events = new Uint8Array(20);
    new DataView(events.buffer).setUint32(0, second, true);
    const part = {
      kind: 'part',
      gtid: gtid(this.#transactions),
      first: true,
      last: true,
      crc: crc32(events),
      events,
    } as const;
    this.append(xa === undefined ? part : { ...part, xa });
  }

  async looked(reads: number): Promise<void> {
    this.watch.poll();
    await eventually('it has looked', () => this.reads === reads);
    await new Promise((resolve) => setImmediate(resolve));
  }
}

describe('XA transactions that have been prepared for long', () => {
  test('are listed with their age, oldest first, until they are resolved', async () => {
    const bench = new Bench();
    const now = Math.floor(bench.clock.wall() / 1000);
    bench.transaction(now - 7200, { kind: 'prepare', xid: 'old' });
    bench.transaction(now - 10);
    bench.transaction(now - 10, { kind: 'prepare', xid: 'new' });
    await bench.looked(2);
    const [old, ...others] = bench.watch.status();
    expect(others).toEqual([]);
    expect(old).toMatchObject({ xid: 'old', gtid: gtid(1) });
    expect(Math.round((old?.ms ?? 0) / 1000)).toBeGreaterThanOrEqual(7200);
    await bench.clock.pass(XA_ABANDONED_MS);
    expect(bench.watch.status().map(({ xid }) => xid)).toEqual(['old', 'new']);
    bench.transaction(now, { kind: 'rollback', xid: 'old' });
    expect(bench.watch.status().map(({ xid }) => xid)).toEqual(['new']);
  });

  test('the log is read once for each', async () => {
    const bench = new Bench();
    bench.transaction(1, { kind: 'prepare', xid: 'a' });
    await bench.looked(1);
    for (let i = 0; i < 10; i += 1) bench.watch.poll();
    expect(bench.reads).toBe(1);
  });

  test('are named up to a limit, and the others are counted', async () => {
    const bench = new Bench();
    for (let i = 0; i < XA_NAMED_MAX + 3; i += 1) bench.transaction(1, { kind: 'prepare', xid: `x${i}` });
    await bench.looked(XA_NAMED_MAX);
    expect(bench.watch.status()).toHaveLength(XA_NAMED_MAX);
    expect(bench.watch.more).toBe(3);
    expect(new Bench().watch.more).toBe(0);
  });
});
