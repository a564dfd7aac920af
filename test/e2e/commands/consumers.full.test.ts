/** Consumers at the dump ports: what the operator sees of them, what they cost writers, and the log held for them. */

import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import { GtidSet } from '../../../mysql/gtid/gtid-set.ts';
import { encodeBinlogDumpGtid } from '../../../mysql/protocol/command.ts';
import { parseErr } from '../../../mysql/protocol/result.ts';
import type { ClusterStatus } from '../../../observe/status/status.ts';
import { type HostPort, TestCluster } from '../../support/cluster.ts';
import { fetchWithToken } from '../../support/node-http.ts';
import { RawMysql } from '../../support/raw-mysql.ts';
import { FULL } from '../../support/tier.ts';
import { eventually } from '../../support/wait.ts';

const PASSWORD = 'consumer password';
const MIB = 1024 * 1024;
/** The log is purged in steps of 256 commits, which are 8 MiB of these rows. */
const ROW_BYTES = 32 * 1024;
const CAP_MIB = 64;

describe.runIf(FULL)('consumers', () => {
  let cluster: TestCluster;
  let marks = 0;
  beforeAll(async () => {
    cluster = await TestCluster.start({ config: `[log]\nkeep_gib = 0.001\ncap_gib = ${CAP_MIB / 1024}\n` });
    const { rw } = await cluster.master();
    await cluster.sql(rw, 'CREATE DATABASE d; CREATE TABLE d.t (id INT AUTO_INCREMENT PRIMARY KEY, v MEDIUMBLOB)');
    writeFileSync(join(cluster.dir, 'given'), PASSWORD, { mode: 0o600 });
    await cluster.cli(['account', 'cdc', 'add', 'tool', '--password-file', join(cluster.dir, 'given')]);
  });
  afterAll(() => cluster?.destroy());

  const status = async (): Promise<ClusterStatus> => (await cluster.status()) as unknown as ClusterStatus;
  const text = async (at: HostPort, path: string): Promise<string> => (await fetchWithToken(cluster, at, path)).text();
  const doctor = (): Promise<string> => cluster.output('doctor');

  /** Commits rows one by one, and returns a text that only the last of them contains. */
  async function write(mib: number): Promise<string> {
    const connection = await cluster.connect((await cluster.master()).rw);
    for (let bytes = 0; bytes < mib * MIB; bytes += ROW_BYTES)
      await connection.query(`INSERT INTO d.t (v) VALUES (REPEAT('x', ${ROW_BYTES}))`);
    marks += 1;
    const mark = `the end of write ${marks}.`;
    await connection.query('INSERT INTO d.t (v) VALUES (?)', [mark]);
    connection.destroy();
    return mark;
  }

  /** Starts a dump. It offers semi-sync acks, which must not count. */
  async function follow(dump: HostPort, gtids: string, serverId: number): Promise<RawMysql> {
    // The raw client needs the password to be in the login cache, which a full client fills.
    (await cluster.connect(dump, undefined, { user: 'tool', password: PASSWORD })).destroy();
    const client = await RawMysql.open(dump, 'tool', PASSWORD);
    onTestFinished(() => client.close());
    await client.run("SET @source_binlog_checksum = 'CRC32'", 'SET @rpl_semi_sync_replica = 1');
    const gtidSet = GtidSet.parse(gtids).encode();
    client.send(encodeBinlogDumpGtid({ flags: 0, serverId, file: '', position: 4, gtidSet }));
    return client;
  }

  test('consumers that stop reading delay no commit, are shown with their lag, and then get everything', async () => {
    await cluster.cli(['account', 'cdc', 'hold', 'tool']);
    const { nodes, gtid } = await cluster.converged();
    const clients = await Promise.all(nodes.map(({ id, dump }) => follow(dump, gtid, 100 + id)));
    await eventually('three consumers', async () => (await status()).consumers.length === 3);
    expect((await status()).consumers).toMatchObject(
      [1, 2, 3].map((node) => ({ node, user: 'tool', serverId: 100 + node, gtidSet: gtid, lagTransactions: 0 })),
    );
    for (const client of clients) client.pause();

    // This is more than the socket buffers take. If a commit or a replica waited for a consumer, it would never end.
    const last = await write(24);
    await cluster.converged();
    await eventually('three lagging consumers', async () => {
      const now = await status();
      const unsent = (gtidSet: string): number => GtidSet.parse(now.gtid).subtract(GtidSet.parse(gtidSet)).count();
      const lagging = now.consumers.filter(
        (each) => each.lagBytes > 8 * MIB && each.lagMs > 0 && each.lagTransactions === unsent(each.gtidSet),
      );
      return lagging.length === 3 && now.flow?.delayMs === 0;
    });

    const row = /tool +2 +127\.0\.0\.1 +\d+-binlog\.\d+:\d+ +.* \(\d+ transactions\) +\d+(\.\d)? [KM]iB of 64\.0 MiB/;
    expect(await cluster.cli(['status'])).toMatch(row);
    const { http } = await cluster.node(2);
    const { readers } = JSON.parse(await text(http, '/page-data')) as { readers: string[][] };
    expect(readers[2]?.join(' ')).toMatch(row);
    const metrics = await text(http, '/metrics');
    expect(metrics).toMatch(/^phxsql_consumers_connected 1$/m);
    for (const name of ['position_transactions', 'lag_seconds', 'lag_transactions', 'lag_bytes'])
      expect(metrics).toMatch(new RegExp(`^phxsql_consumer_${name}\\{server_id="\\d+"\\} [\\d.]*[1-9]`, 'm'));

    const received = Promise.all(clients.map((client) => client.skipTo(last)));
    for (const client of clients) client.resume();
    await received;
    await eventually('the hold has followed', async () => (await status()).holds[0]!.behindBytes < MIB);
  });

  test('the log is held through a failover with a warning, and is given up at the cap', async () => {
    // The new hold does not go back to where the earlier dumps started.
    await cluster.cli(['account', 'cdc', 'remove', 'tool']);
    await cluster.cli(['account', 'cdc', 'add', 'tool', '--password-file', join(cluster.dir, 'given'), '--hold-log']);
    const { gtid, master, nodes } = await cluster.converged();
    await write(CAP_MIB / 4);
    await cluster.killNode(master!);
    await eventually('another master', async () => ![null, master].includes((await status()).master));
    await cluster.healthy();
    await write(CAP_MIB / 4 + 4);
    for (const { rpc } of nodes) {
      const purged = await eventually('a purge', async () => (await cluster.purgedAt(rpc)) || undefined);
      expect(GtidSet.parse(purged).subtract(GtidSet.parse(gtid)).toString()).toBe('');
    }
    const warning = /The consumer tool is 3\d\.\d MiB behind, and will be cut off at 64\.0 MiB/i;
    await eventually('the warning', async () => warning.test(await cluster.cli(['status'])));
    expect(await doctor()).toMatch(warning);
    expect(await text(nodes[0]!.http, '/metrics')).toMatch(/^phxsql_log_hold_behind_bytes\{hold="cdc"\} 3\d{7}$/m);

    await write(CAP_MIB / 2 + 12);
    await eventually('the cut', async () => (await status()).holds[0]?.cutOffOn.length === 3);
    expect(await doctor()).toMatch(
      /consumer tool was cut off: log that it has not read was purged on nodes 1, 2 and 3/,
    );
    expect(await text(nodes[0]!.http, '/metrics')).toMatch(/^phxsql_log_hold_cut_off\{hold="cdc"\} 1$/m);
    expect(parseErr(await (await follow(nodes[0]!.dump, gtid, 100)).next()).errno).toBe(1236);
  });

  test('removing an account ends its dumps and its hold, and phxsql_repl still reads', async () => {
    const { nodes, gtid } = await cluster.converged();
    const client = await follow(nodes[1]!.dump, gtid, 100);
    const ended = client.skipTo('a text that is never written').catch((error: unknown) => error);
    await eventually('the consumer', async () => (await status()).consumers.length === 1);
    const removed = JSON.parse(await cluster.cli(['account', 'cdc', 'remove', 'tool', '--json']));
    expect(removed).toEqual({ name: 'tool', dropped: true, disconnected: 1, unreachable: [] });
    expect(await ended).toBeInstanceOf(Error);
    await expect(follow(nodes[1]!.dump, gtid, 100)).rejects.toMatchObject({ errno: 1045 });
    expect(await status()).toMatchObject({ consumers: [], holds: [] });

    const { user, password } = JSON.parse(await cluster.cli(['account', 'replica', 'show', '--json']));
    const replica = await RawMysql.open(nodes[1]!.dump, user, password);
    onTestFinished(() => replica.close());
    await replica.run("SET @source_binlog_checksum = 'CRC32'");
    const gtidSet = GtidSet.parse(gtid).encode();
    replica.send(encodeBinlogDumpGtid({ flags: 0, serverId: 9, file: '', position: 4, gtidSet }));
    await replica.skipTo('DROP USER');
    await eventually('it is listed', async () => (await status()).consumers[0]?.user === user);
  });
});
