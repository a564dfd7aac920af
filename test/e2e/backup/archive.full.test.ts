// One cluster archives its log to a real S3 server, through a relay on loopback that the test can stall.

import { execFileSync } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { type AddressInfo, connect, createServer, type Socket } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import type { Archive } from '../../../backup/archive/files.ts';
import { readHead } from '../../../backup/archive/head.ts';
import type { Found } from '../../../backup/archive/search.ts';
import { openTarget } from '../../../backup/target/open-target.ts';
import { GtidSet } from '../../../mysql/gtid/gtid-set.ts';
import { METRIC_NAMES } from '../../../observe/metrics/catalogue.ts';
import { commandLineOf } from '../../../observe/pids/processes.ts';
import type { ClusterStatus } from '../../../observe/status/status.ts';
import type { PurgeStatus } from '../../../proto/binlogsvr-types.ts';
import { TestCluster } from '../../support/cluster.ts';
import { testMysqlInstall } from '../../support/mysqld.ts';
import { type S3Server, startS3Server } from '../../support/s3-server.ts';
import { FULL } from '../../support/tier.ts';
import { eventually, promisedWithin } from '../../support/wait.ts';
import { Writers } from '../../support/workloads/writers.ts';
import { json } from './commands.ts';

/** Forwards connections to a port on loopback. While it is stalled, it accepts them and never answers. */
class Relay {
  readonly #sockets = new Set<Socket>();
  readonly #server = createServer((client) => this.#accept(client));
  #to = 0;
  #stalled = false;

  async listen(to: number): Promise<number> {
    this.#to = to;
    await once(this.#server.listen(0, '127.0.0.1'), 'listening');
    return (this.#server.address() as AddressInfo).port;
  }

  stall(stalled: boolean): void {
    this.#stalled = stalled;
    for (const socket of this.#sockets) socket.destroy();
  }

  close(): void {
    this.stall(true);
    this.#server.close();
  }

  #accept(client: Socket): void {
    const server = this.#stalled ? null : connect(this.#to, '127.0.0.1');
    for (const socket of server === null ? [client] : [client, server]) {
      this.#sockets.add(socket);
      socket.on('error', () => {}).on('close', () => this.#sockets.delete(socket));
    }
    server?.pipe(client).pipe(server);
  }
}

describe.runIf(FULL)('a cluster with [backup]', () => {
  const relay = new Relay();
  let work: string;
  let s3: S3Server;
  let cluster: TestCluster;
  let archive: Archive;
  let drop: Found;
  let acked: ReadonlySet<string>;

  const status = async (): Promise<ClusterStatus> => (await cluster.status()) as unknown as ClusterStatus;
  const archived = async (): Promise<GtidSet> => GtidSet.parse((await readHead(archive))?.gtidSet ?? '');
  const archivers = async (): Promise<number[]> =>
    (await cluster.processes()).filter((pid) => commandLineOf(pid).includes('archiver'));

  async function archiveCatchesUp(): Promise<void> {
    const logged = GtidSet.parse((await status()).gtid);
    await eventually('the archive has the log', async () => logged.isSubsetOf(await archived()), { everyMs: 250 });
  }

  beforeAll(async () => {
    work = mkdtempSync(join(tmpdir(), 'phx-archive-'));
    s3 = await startS3Server();
    archive = { target: await openTarget(s3.url('shop')), key: null };
    cluster = await TestCluster.start({ config: '[log]\nkeep_gib = 0.0001\n[backup]\nmax_lag_ms = "3s"\n' });
  });

  afterAll(async () => {
    await cluster?.destroy();
    relay.close();
    archive?.target.close();
    await s3?.[Symbol.asyncDispose]();
    rmSync(work, { recursive: true, force: true });
  });

  it('has no archiver until it has a target, and then takes its first backup', async () => {
    expect([await archivers(), (await status()).backup]).toEqual([[], undefined]);
    const endpoint = `http://127.0.0.1:${await relay.listen(s3.port)}`;
    await cluster.cli(['config', 'set', `backup.target=s3://backups/shop?endpoint=${endpoint}`]);
    await eventually('a backup', async () => (await status()).backup?.lastBackupAt, { everyMs: 250 });
    expect(await archivers()).toHaveLength(3);
    expect(JSON.parse(await cluster.cli(['backup', 'list', '--json']))).toMatchObject([{ state: 'complete' }]);
    await cluster.cli(['backup', 'archive']);
    expect(await cluster.cli(['status'])).toMatch(
      /The last backup in s3:\/\/backups\/shop.* old .*, and the archive is/,
    );
    const { http } = await cluster.master();
    const metrics = await (await fetch(`http://${http.host}:${http.port}/metrics`)).text();
    const names = METRIC_NAMES.filter((name) => /^phxsql_(archive|backup)_/.test(name));
    expect(names.filter((name) => !metrics.includes(`\n${name} `))).toEqual([]);
  });

  it('commits and keeps its log while the target hangs, and archives across a failover', async () => {
    const { nodes } = await cluster.healthy();
    const writers = await Writers.start(
      cluster,
      3,
      nodes.map(({ rw }) => rw),
      'shop.orders',
      5,
    );
    try {
      await archiveCatchesUp();
      relay.stall(true);
      const { chosenIndex } = await status();
      const logs = async (): Promise<PurgeStatus[]> => (await status()).nodes.map(({ log }) => log as PurgeStatus);
      const passed = await eventually(
        'commits go on, and no MySQL needs them any more',
        async () => {
          const all = await logs();
          return all.every(({ needs }) => needs.every(({ executed }) => executed > chosenIndex + 1000)) && all;
        },
        { everyMs: 250 },
      );
      // A node measures its log each time it decides what to purge.
      const decided = async (): Promise<boolean> => (await logs()).every(({ bytes }, i) => bytes !== passed[i]?.bytes);
      await eventually('every node decides what to purge', decided, { everyMs: 250 });
      for (const { bytes, keepBytes } of await logs()) expect(bytes).toBeGreaterThan(2 * keepBytes);
      const kept = await archived();
      for (const { rpc } of nodes) expect(GtidSet.parse(await cluster.purgedAt(rpc)).isSubsetOf(kept)).toBe(true);
      const warnings = /the archive is .* behind.*cannot archive the log/is;
      await eventually('warnings', async () => warnings.test((await status()).warnings.join('\n')), { everyMs: 250 });
      expect(await cluster.output('doctor')).toMatch(warnings);

      relay.stall(false);
      await archiveCatchesUp();
      await cluster.killNode((await cluster.healthyMaster()).id);
      await eventually('another master', async () => (await status()).epoch > 1);
      await writers.firstAckAfter(Date.now(), 60_000);
    } finally {
      await writers.stop();
    }
    acked = writers.acked;
    await cluster.sql((await cluster.master()).rw, 'DROP TABLE shop.orders');
    await archiveCatchesUp();
  });

  it('finds a DROP TABLE in the log and in the archive', async () => {
    const search = ['log', 'search', '--since', '1 hour ago', '--table', 'orders', '--match', 'drop'];
    const found = await json<Found[]>(...search, '--from', s3.url('shop'));
    expect(found).toMatchObject([{ statement: expect.stringContaining('DROP TABLE `shop`.`orders`') }]);
    drop = found[0] as Found;
    expect(await cluster.cli(search)).toContain(` UTC  ${drop.gtid}  DROP TABLE`);
  });

  it('archives once into files that zstd and mysqlbinlog read', async () => {
    const folder = join(work, 'once', 'archive');
    await cluster.cli(['backup', 'archive', '--to', join(work, 'once')]);
    const newest = readdirSync(folder).findLast((name) => name.endsWith('.binlog.zst')) ?? '';
    writeFileSync(join(work, 'binlog'), execFileSync('zstd', ['-dc', join(folder, newest)], { maxBuffer: 2 ** 28 }));
    const [program = 'mysqlbinlog', ...args] = testMysqlInstall().mysqlbinlog ?? [];
    const flags = ['--no-defaults', '--verify-binlog-checksum', join(work, 'binlog')];
    expect(execFileSync(program, [...args, ...flags], { maxBuffer: 2 ** 28 }).toString()).toContain(drop.gtid);
  });

  it('ends its archivers and its hold when the target is unset', async () => {
    await cluster.healthy();
    await cluster.cli(['config', 'unset', 'backup.target']);
    await eventually('no archiver', async () => (await archivers()).length === 0, { everyMs: 250 });
    await promisedWithin(30_000, 'no hold', async () => (await status()).holds.length === 0, { everyMs: 250 });
    expect((await status()).backup).toBeUndefined();
  });

  it('is restored to the moment before the DROP TABLE, with every acknowledged row', async () => {
    await cluster.cli(['cluster', 'stop']);
    const [dir, offset] = [join(work, 'restored'), TestCluster.nextOffset()];
    const time = new Date(Date.parse(drop.committedAt) - 1).toISOString();
    await json('restore', '--from', s3.url('shop'), '--dir', dir, '--port-offset', String(offset), '--to-time', time);
    await using restored = TestCluster.at(dir, offset);
    await restored.resume();
    const rows = await restored.adminQuery<{ w: number; n: number }>(1, 'SELECT w, n FROM shop.orders');
    expect(new Set(acked).difference(new Set(rows.map(({ w, n }) => `${w}:${n}`)))).toEqual(new Set());
  });
});
