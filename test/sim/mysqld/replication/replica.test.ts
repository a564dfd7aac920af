import { describe, expect, it } from 'vitest';
import { DETACH_STATEMENTS } from '../../../../agent/mysqld/replica-channel.ts';
import { PhxError } from '../../../../base/errors.ts';
import { GtidSet } from '../../../../mysql/gtid/gtid-set.ts';
import { DumpReader } from '../../../../sync/dump-reader.ts';
import { ATTACH, Bench } from '../bench.ts';

// Tests the replication threads of the scripted mysqld. Numbers in titles refer to docs/SCHEDULES.md.
describe('a replica', () => {
  const UUID = '3e11fa47-71ca-11e1-9e33-c80aa9429562';
  const ATTACH_REPLICA = [
    'STOP REPLICA',
    'RESET REPLICA ALL',
    'SET GLOBAL innodb_flush_log_at_trx_commit = 2',
    'CHANGE REPLICATION SOURCE TO SOURCE_AUTO_POSITION = 1',
    'START REPLICA',
  ];
  /** Fills the log with `count` transactions from the binlog of another master. */
  const filled = async (bench: Bench, count: number): Promise<void> => {
    const other = new Bench(99);
    await other.up();
    const client = await other.open();
    const stream = await other.attach(GtidSet.EMPTY, bench.log);
    for (let n = 1; n <= count; n += 1) {
      const write = client.write({ [`k${n}`]: String(n) });
      await other.until(() => stream.gtids.length === n);
      stream.ack();
      await other.done(write);
    }
  };
  const follow = (bench: Bench) => bench.done(bench.server.admin.work(ATTACH_REPLICA, 5_000));

  it('applies the log from its own position, without writing a binlog, and applies nothing twice (9.18, 2)', async () => {
    const bench = new Bench();
    await filled(bench, 5);
    await bench.up();
    await follow(bench);
    await bench.until(() => bench.mysqld.executed.equals(bench.log.state.gtidSet));
    expect(Object.keys(bench.rows())).toHaveLength(5);
    expect(bench.mysqld.binlog.logged.isEmpty).toBe(true);
    await follow(bench);
    await bench.run(3_000);
    expect(bench.mysqld.executed.equals(bench.log.state.gtidSet)).toBe(true);
    const channel = await bench.done(bench.server.admin.channel());
    expect(channel).toEqual({ receiver: 'ON', applier: true, error: '', conflict: '', batched: false });
  });

  it('continues when its source comes back, and applies transactions with its own server id (2)', async () => {
    const bench = new Bench();
    await bench.up();
    bench.source = null;
    await follow(bench);
    await bench.run(500);
    expect((await bench.done(bench.server.admin.channel()))?.receiver).toBe('CONNECTING');
    bench.node.disk.serverUuid = UUID;
    await filled(bench, 3);
    bench.source = bench.log;
    await bench.until(() => bench.mysqld.executed.count() === 3);
  });

  it('a power cut takes it back to an earlier consistent set, which the log fills again (9.18)', async () => {
    let back = 0;
    for (let seed = 1; seed <= 10; seed += 1) {
      const bench = new Bench(seed);
      await filled(bench, 8);
      await bench.up();
      await follow(bench);
      await bench.until(() => bench.mysqld.executed.count() === 8);
      bench.node.powerCut();
      const rows = Object.keys(bench.rows()).length;
      expect(bench.node.disk.engine.gtidSet.count()).toBe(rows);
      back += 8 - rows;
      await bench.up();
      await follow(bench);
      await bench.until(() => bench.mysqld.executed.count() === 8);
      expect(Object.keys(bench.rows())).toHaveLength(8);
    }
    expect(back).toBeGreaterThan(0);
  });

  it('loses no transaction at kill -9', async () => {
    const bench = new Bench();
    await filled(bench, 4);
    await bench.up();
    await follow(bench);
    await bench.until(() => bench.mysqld.executed.count() === 4);
    bench.node.kill();
    await bench.dead();
    await bench.up();
    expect(bench.mysqld.executed.count()).toBe(4);
  });

  it('hangs behind a user statement that gets past super_read_only, which a kill and a truncation remove (14)', async () => {
    const bench = new Bench(1, { apply: () => 200 });
    await filled(bench, 3);
    const mysqld = await bench.up();
    mysqld.offlineMode = false;
    const client = await bench.done(bench.node.connect(bench.client));
    const through = client.writeThrough();
    through.catch(() => {});
    await bench.until(() => mysqld.commits.semiSync.waiting === 1);
    await follow(bench);
    await bench.run(2_000);
    expect(mysqld.executed.isEmpty, 'gtid_executed does not show it').toBe(true);
    const stop = bench.server.admin.work(['STOP REPLICA'], 5_000);
    await expect(bench.done(stop, 6_000)).rejects.toMatchObject({ code: 'TIMEOUT' });
    expect((await bench.done(bench.server.admin.probe())).semiSync.waiting).toBe(1);
    bench.node.kill();
    await bench.dead();
    await bench.up();
    expect(bench.mysqld.executed.count(), 'without a cut it is errant').toBe(1);
  });

  it('begins its binlog dump with its own first transaction after a promotion', async () => {
    const bench = new Bench();
    await filled(bench, 3);
    await bench.up();
    await follow(bench);
    await bench.until(() => bench.mysqld.executed.count() === 3);
    const detach = [...DETACH_STATEMENTS, 'RESET REPLICA ALL', 'FLUSH LOCAL BINARY LOGS'];
    await bench.done(bench.server.admin.work(detach, 5_000));
    const client = await bench.open();
    const stream = await bench.attach(bench.log.state.gtidSet);
    const write = client.write({ own: '1' });
    await bench.until(() => stream.gtids.length === 1);
    stream.ack();
    await bench.done(write);
    expect(stream.gtids).toEqual([`${bench.mysqld.uuid}:1`]);
    const refused = await bench.attach(GtidSet.EMPTY);
    await bench.run();
    expect(refused.error).toMatchObject({ message: expect.stringContaining('1236') });
    expect(refused.error).toBeInstanceOf(PhxError);
  });

  it('if it is promoted while a user statement is being logged, a power cut keeps both its GTID and its effect, or neither', async () => {
    for (let seed = 1; seed <= 10; seed += 1) {
      const bench = new Bench(seed);
      await filled(bench, 3);
      const mysqld = await bench.up();
      await follow(bench);
      await bench.until(() => mysqld.executed.count() === 3);
      mysqld.offlineMode = false;
      const client = await bench.done(bench.node.connect(bench.client));
      bench.node.stallDisk(200);
      const through = client.writeThrough();
      through.catch(() => {});
      await bench.until(() => mysqld.disk.engine.prepared.size === 1);
      expect((await bench.done(bench.server.admin.probe())).semiSync.waiting, 'nobody sees it').toBe(0);
      await bench.done(bench.server.admin.work(DETACH_STATEMENTS, 5_000));
      const stream = await bench.attach(bench.log.state.gtidSet);
      await bench.until(() => stream.gtids.length === 1);
      stream.ack();
      await bench.done(through);
      bench.node.powerCut();
      const { executed, disk } = await bench.up();
      expect(executed.contains(`${mysqld.uuid}:1`), 'its binlog was synced').toBe(true);
      expect(disk.engine.gtidSet.contains(`${mysqld.uuid}:1`), `seed ${seed}`).toBe(true);
    }
  });

  it('ends only that dump if it has executed more while it was frozen during the attach', async () => {
    const bench = new Bench();
    await filled(bench, 3);
    await bench.up();
    await follow(bench);
    await bench.until(() => bench.mysqld.executed.count() === 3);
    const connection = await bench.done(
      bench.node.sourceFor(bench.sync)(bench.node.socket, new AbortController().signal),
    );
    await bench.done(connection.query(ATTACH));
    const reader = new DumpReader('');
    const ended = new Promise<Error>((resolve) => connection.onClose(resolve));
    const onPacket = (payload: Buffer): void => void reader.packet(payload);
    connection.startDump({ serverId: 9, file: '', gtidSet: GtidSet.EMPTY.encode(), onPacket });
    expect(await bench.done(ended)).toMatchObject({ code: 'MYSQL_PROTOCOL', message: expect.stringContaining('1236') });
    expect(connection.alive).toBe(false);
  });
});
