import { describe, expect, it } from 'vitest';
import { epochOf, nodeId } from '../../../../base/brands.ts';
import { lastCommits, SEARCHED_BYTES_MAX } from '../../../../binlogsvr/api/last-commits.ts';
import { encodeRotate } from '../../../../mysql/binlog/binlog-event.ts';
import { eventsOf } from '../../../../mysql/binlog/event-splitter.ts';
import { type StreamItem, TransactionAssembler } from '../../../../mysql/binlog/transaction-stream.ts';
import { encodeFormatDescription, encodeTransaction, FILLER_KEY } from '../../../sim/mysqld/storage/binlog-bytes.ts';
import { MemoryLog } from '../../../support/fakes/memory-log.ts';

const UUID = '00000000-0000-0000-0000-000000000001';

class Master {
  readonly log = MemoryLog.elected();
  #gno = 0;

  /** Returns the chunks of a new transaction. */
  chunks(connectionId: number, bytes = 0): StreamItem[] {
    this.#gno += 1;
    const assembler = new TransactionAssembler();
    assembler.push(encodeRotate({ file: 'binlog.000001', position: 4, serverId: 1, crc: true }));
    const file = assembler.push(encodeFormatDescription(1, 1, 4));
    const writes = { [FILLER_KEY]: String(bytes) };
    const events = encodeTransaction({
      ...{ uuid: UUID, gno: this.#gno, writes, connectionId },
      ...{ serverId: 1, timestamp: 1, sequence: this.#gno, start: 200 },
    });
    return [...file, ...eventsOf(events).flatMap((event) => assembler.push(event))];
  }

  append(items: readonly StreamItem[], epoch: number = this.log.state.epoch): void {
    for (const item of items)
      this.log.apply({ kind: 'append', epoch: epochOf(epoch), follows: this.log.state.appendSeq, items: [item] });
  }

  commit(connectionId: number, bytes = 0): string {
    this.append(this.chunks(connectionId, bytes));
    return `${UUID}:${this.#gno}`;
  }

  fence(): void {
    const { epoch, renewal } = this.log.state;
    this.log.apply({ kind: 'fence', epoch, basedOnRenewal: renewal, by: nodeId(1), release: true });
  }

  elect(): void {
    const { epoch, appliedIndex } = this.log.state;
    this.log.apply({ kind: 'elect', node: nodeId(1), basedOnEpoch: epoch, executedUpTo: appliedIndex });
  }

  ask(connectionIds: readonly number[], { epoch = 1, afterAppends = 0, barrier = () => {} } = {}) {
    const source = Object.assign(this.log, { barrier: async () => barrier() });
    return lastCommits(source, { epoch, afterAppends, connectionIds }, 1000);
  }
}

describe('the last commits of connections', () => {
  it('are found by the connection id, behind the given append', async () => {
    const master = new Master();
    master.commit(7);
    const afterAppends = master.log.state.appendSeq;
    const [, second, other] = [master.commit(8), master.commit(8), master.commit(9, 3 * 2 ** 20)];
    master.fence();
    expect(await master.ask([7, 8, 9, 10], { afterAppends })).toEqual({
      doubt: '',
      gtids: ['', second, other, ''],
      gtidSet: `${UUID}:1-4`,
    });
  });

  it('are not told while the epoch is open, and a node that is behind catches up first', async () => {
    const master = new Master();
    await expect(master.ask([7])).rejects.toMatchObject({ code: 'BUSY' });
    const barrier = (): void => {
      master.commit(7);
      master.fence();
    };
    expect(await master.ask([7], { barrier })).toMatchObject({ gtids: [`${UUID}:1`] });
  });

  it('leave out half a transaction, a refused append, and the same id in another epoch', async () => {
    const master = new Master();
    master.append(master.chunks(7, 3 * 2 ** 20).slice(0, -1));
    master.fence();
    master.append(master.chunks(8));
    master.elect();
    const later = master.commit(7);
    master.append(master.chunks(8), 1);
    master.fence();
    expect(await master.ask([7, 8])).toMatchObject({ doubt: '', gtids: ['', ''] });
    expect(await master.ask([7, 8], { epoch: 2 })).toMatchObject({ doubt: '', gtids: [later, ''] });
  });

  it('are in doubt if the log is purged, too long or shorter than it was, or a commit was skipped', async () => {
    const skipped = new Master();
    const gtids = skipped.commit(7);
    skipped.fence();
    expect((await skipped.ask([7], { afterAppends: 99 })).doubt).toMatch(/shorter/);
    skipped.log.apply({ kind: 'skip', epoch: epochOf(1), gtids });
    expect((await skipped.ask([7])).doubt).toMatch(/skipped/);

    const purged = new Master();
    purged.commit(7);
    purged.fence();
    purged.log.sampleWhile = async () => null;
    purged.log.sampleFor = async () => ({ state: purged.log.state });
    expect((await purged.ask([7])).doubt).toMatch(/purged/);

    const long = new Master();
    long.commit(8, SEARCHED_BYTES_MAX);
    long.fence();
    expect(await long.ask([7])).toEqual({ doubt: 'the search ends after 64 MiB', gtids: [], gtidSet: '' });
  });
});
