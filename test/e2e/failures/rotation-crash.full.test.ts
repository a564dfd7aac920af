import { readdirSync } from 'node:fs';
import { expect, test } from 'vitest';
import { BINLOG_FILE_BYTES_MAX } from '../../../mysql/binlog/binlog-file.ts';
import { freeze, kill, TestCluster } from '../../support/cluster.ts';
import { FULL } from '../../support/tier.ts';
import { eventually, promisedWithin } from '../../support/wait.ts';

const MiB = 1024 * 1024;

test.runIf(FULL)(
  'a master that dies where its binlog is due to rotate has every row once, and needs no clone',
  async () => {
    await using cluster = await TestCluster.start();
    const master = await cluster.master();
    const replicas = await cluster.replicas();
    const session = await cluster.admin(master.id);
    session.on('error', () => {});
    const one = async (sql: string) => ((await session.query(sql))[0] as Record<string, unknown>[])[0] ?? {};
    const insert = (bytes: number) => `INSERT INTO d.keyless VALUES (REPEAT('x', ${bytes}))`;
    await session.query('CREATE DATABASE d; CREATE TABLE d.keyless (v LONGTEXT)');
    let rows = 0;
    for (;;) {
      const left = BINLOG_FILE_BYTES_MAX - Number((await one('SHOW BINARY LOG STATUS'))['Position']);
      if (left < 20_000) break;
      await session.query(insert(Math.min(8 * MiB, left - 10_000)));
      rows += 1;
    }
    const { gtid } = await cluster.converged();

    // The log takes the transaction that fills the file, and mysqld never hears of that.
    for (const { pids } of replicas) kill(pids.binlogsvr, 'SIGSTOP');
    try {
      session.query(insert(30_000)).catch(() => {});
      await promisedWithin(2_000, 'sync has read the transaction', async () => {
        const metrics = await (await fetch(`http://${master.http.host}:${master.http.port}/metrics`)).text();
        return /^phxsql_sync_commits_waiting\S* 1$/m.test(metrics);
      });
      await freeze(master.pids.mysqld!);
    } finally {
      for (const { pids } of replicas) kill(pids.binlogsvr, 'SIGCONT');
    }
    await eventually('the log has it', async () => (await cluster.status()).gtid !== gtid);
    kill(master.pids.mysqld);

    await eventually('mysqld has restarted', async () => {
      const { mysqld } = (await cluster.node(master.id)).pids;
      return mysqld !== null && mysqld !== master.pids.mysqld;
    });
    await cluster.converged();
    expect(await cluster.adminQuery(master.id, 'SELECT COUNT(*) AS n FROM d.keyless')).toEqual([{ n: rows + 1 }]);
    expect(readdirSync(cluster.nodeDir(master.id)).filter((name) => name.includes('set-aside'))).toEqual([]);
  },
);
