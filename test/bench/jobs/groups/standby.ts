// The jobs of a standby with one node, whose source is a stock server on another host.

import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { GtidSet } from '../../../../mysql/gtid/gtid-set.ts';
import { nodePaths } from '../../../../mysqld/host/files/node-paths.ts';
import { unpackDebian } from '../../../clients/install.ts';
import type { TestCluster } from '../../../support/cluster.ts';
import { eventually } from '../../../support/wait.ts';
import { ACCOUNT, DATABASE } from '../../rigs/rig.ts';
import { timedSysbench } from '../clients/run.ts';
import { BIG, COUNT_BIG, needBig, needSysbenchTables, requireCopied } from '../inputs.ts';
import { type Group, type Row, side } from '../job.ts';
import { commandLine, shell } from '../programs.ts';
import type { Cost } from '../results.ts';
import { clonedReplica, emptyServer, passwordFile, scratchCluster } from '../scratch.ts';
import { ONE_SERVER } from '../set-ups.ts';
import type { StockSite } from '../site.ts';

const MOVER = { user: 'mover', password: 'mover password' } as const;
const POLL_MS = 50;
/** With this, mydumper splits a table, so that all four threads of myloader have work. */
const ROWS_PER_CHUNK = 20_000;

/** Runs `phxsql init --follow` on the second host. */
async function initStandby(site: StockSite, cleanUp: AsyncDisposableStack, ...more: string[]): Promise<TestCluster> {
  const [source] = site.rig.servers;
  await source.query(
    `CREATE USER IF NOT EXISTS ${MOVER.user} IDENTIFIED BY '${MOVER.password}'`,
    `GRANT REPLICATION SLAVE, REPLICATION CLIENT, BACKUP_ADMIN, SELECT, SHOW VIEW, TRIGGER, EVENT, LOCK TABLES
      ON *.* TO ${MOVER.user}`,
  );
  const url = `mysql://${MOVER.user}@${source.host}:${source.port}?ssl-ca=${join(source.dir, 'data', 'ca.pem')}`;
  const { cluster, where } = scratchCluster(site, cleanUp);
  const password = ['--password-file', passwordFile(site, MOVER.password)];
  await site.phxsql(site.bed.hosts[1], 'init', '--follow', url, ...password, ...where, ...more);
  return cluster;
}

/**
 * Writes a backlog, and starts the follower. The time counts from the first transaction that the follower has executed,
 * because its start would hide its rate.
 */
async function timedCatchUp(
  site: StockSite,
  transactions: number,
  start: () => Promise<unknown>,
  executed: () => Promise<string>,
): Promise<Cost> {
  const [source] = site.rig.servers;
  const setOf = (text: string): GtidSet => GtidSet.parse(text.replaceAll('\n', ''));
  const before = setOf(await source.executed());
  await timedSysbench(site, site.rig.endpoint, 'oltp_write_only', transactions);
  const backlog = setOf(await source.executed()).subtract(before);
  const whenItHas = async (count: number): Promise<number> => {
    const has = async (): Promise<boolean> => backlog.intersect(setOf(await executed())).count() >= count;
    await eventually(`the follower has ${count} transactions`, has, { everyMs: POLL_MS });
    return performance.now();
  };
  let seconds = Number.NaN;
  const follow = async (): Promise<void> => {
    const began = await whenItHas(1);
    seconds = ((await whenItHas(backlog.count())) - began) / 1000;
  };
  return { ...(await site.timed(() => Promise.all([start(), follow()]))), seconds };
}

const CATCH_UP: Row = {
  job: 'catch up with a source',
  size: [10_000, 'transactions'],
  ours: side('a standby', ONE_SERVER, async (site, transactions) => {
    await using cleanUp = new AsyncDisposableStack();
    await needSysbenchTables(site);
    const standby = await initStandby(site, cleanUp);
    const start = () => site.phxsql(site.bed.hosts[1], 'cluster', 'start', '--detach', '--dir', standby.dir);
    return await timedCatchUp(site, transactions, start, async () => {
      if (!existsSync(nodePaths(standby.nodeDir(1)).myCnf)) return '';
      return (await standby.adminQuery<{ gtids: string }>(1, 'SELECT @@GLOBAL.gtid_executed AS gtids'))[0]!.gtids;
    });
  }),
  peer: side('an asynchronous replica', ONE_SERVER, async (site, transactions) => {
    await using cleanUp = new AsyncDisposableStack();
    await needSysbenchTables(site);
    const replica = await clonedReplica(site, site.bed.hosts[1], cleanUp);
    await replica.query('STOP REPLICA');
    return await timedCatchUp(
      site,
      transactions,
      () => replica.query('START REPLICA'),
      () => replica.executed(),
    );
  }),
};

const LOGICAL_COPY: Row = {
  job: 'copy a server with SQL',
  size: BIG,
  // The command compares its copy with the source, and fails if they differ.
  ours: side('`init --follow --logical`', ONE_SERVER, async (site, rows) => {
    await using cleanUp = new AsyncDisposableStack();
    await needBig(site, rows);
    return await site.timed(() => initStandby(site, cleanUp, '--logical'));
  }),
  peer: side('mydumper into a new server', ONE_SERVER, async (site, rows) => {
    await using cleanUp = new AsyncDisposableStack();
    await needBig(site, rows);
    const [tools, folder, host] = [
      join(await unpackDebian('mydumper'), 'usr/bin'),
      site.newFolder(),
      site.bed.hosts[1],
    ];
    const { endpoint } = site.rig;
    const from = ['-h', endpoint.host, '-P', endpoint.port, '-u', ACCOUNT.user, '-p', ACCOUNT.password, '-B', DATABASE];
    return await site.timed(async () => {
      const server = await emptyServer(host, cleanUp);
      await shell(commandLine(join(tools, 'mydumper'), ...from, '-r', ROWS_PER_CHUNK, '-o', folder), host);
      await shell(commandLine(join(tools, 'myloader'), '-S', join(server.dir, 's'), '-u', 'root', '-d', folder), host);
      requireCopied(await server.query(COUNT_BIG), rows);
    });
  }),
};

export const STANDBY: Group = { name: 'standby', rows: [CATCH_UP, LOGICAL_COPY] };
