// The jobs that copy a server's files.

import { dirname, join } from 'node:path';
import { configFileOf } from '../../../../cli/local/cluster-dir.ts';
import { PlainServer } from '../../../support/plain-server.ts';
import { BIG, COUNT_BIG, needBig, requireCopied } from '../inputs.ts';
import { type Group, type Row, side } from '../job.ts';
import { shell } from '../programs.ts';
import type { Cost } from '../results.ts';
import { clonedReplica, scratchCluster } from '../scratch.ts';
import { ONE_SERVER, OURS } from '../set-ups.ts';
import type { ClusterSite, Site, StockSite } from '../site.ts';

type Backup = Readonly<{ target: string; cost: Cost }>;

/** The restore uses the same backup, and so checks it. */
const backupOf = (site: Site, rows: number, take: (target: string) => Promise<unknown>): Promise<Backup> =>
  site.once(`backup of ${rows}`, async () => {
    await needBig(site, rows);
    const target = join(site.newFolder(), 'backup');
    return { target, cost: await site.timed(() => take(target)) };
  });

const ourBackup = (site: ClusterSite, rows: number): Promise<Backup> =>
  backupOf(site, rows, (target) => {
    const { cluster, replica } = site.rig;
    return site.phxsql(
      site.hostOf(replica),
      'backup',
      'create',
      '--to',
      target,
      '--config',
      configFileOf(cluster.dir, replica.id),
    );
  });

/** It has the same level of zstd as ours, and also syncs what it writes. */
const stockBackup = (site: StockSite, rows: number): Promise<Backup> =>
  backupOf(site, rows, async (target) => {
    const copy = join(dirname(target), 'data');
    await site.rig.servers[0].query(`CLONE LOCAL DATA DIRECTORY = '${copy}'`);
    await shell(`tar -C ${dirname(copy)} -cf - data | zstd -q -1 -T0 -o ${target}; sync ${target}; rm -r ${copy}`);
  });

const BACKUP: Row = {
  job: 'take a backup',
  size: BIG,
  ours: side('`backup create`', OURS, async (site, rows) => (await ourBackup(site, rows)).cost),
  peer: side('CLONE and zstd', ONE_SERVER, async (site, rows) => (await stockBackup(site, rows)).cost),
};

const RESTORE: Row = {
  job: 'restore it, and start the server',
  size: BIG,
  ours: side('`restore`, `cluster start`', OURS, async (site, rows) => {
    await using cleanUp = new AsyncDisposableStack();
    const [{ target }, { cluster, where }] = [await ourBackup(site, rows), scratchCluster(site, cleanUp)];
    const host = site.hostOf(site.rig.replica);
    const cost = await site.timed(async () => {
      await site.phxsql(host, 'restore', '--from', target, ...where);
      await site.phxsql(host, 'cluster', 'start', '--detach', '--dir', cluster.dir);
    });
    requireCopied(await cluster.adminQuery(1, COUNT_BIG), rows);
    return cost;
  }),
  peer: side('zstd and mysqld', ONE_SERVER, async (site, rows) => {
    await using cleanUp = new AsyncDisposableStack();
    const [{ target }, home] = [await stockBackup(site, rows), site.newFolder()];
    const server = cleanUp.adopt(PlainServer.at(home), (each) => each.kill());
    const cost = await site.timed(async () => {
      await shell(`zstd -dc ${target} | tar -C ${home} -xf -; find ${home} -exec sync {} +`);
      await server.start([]);
    });
    requireCopied(await server.query(COUNT_BIG), rows);
    return cost;
  }),
};

const CLONE: Row = {
  job: 'clone a replica anew',
  size: BIG,
  ours: side('`node restart --new-data`', OURS, async (site, rows) => {
    await needBig(site, rows);
    const { cluster, replica } = site.rig;
    const cost = await site.timed(() => site.command('node', 'restart', replica.id, '--new-data', '--timeout', 1800));
    requireCopied(await cluster.adminQuery(replica.id, COUNT_BIG), rows);
    return cost;
  }),
  peer: side('CLONE into a new server', ONE_SERVER, async (site, rows) => {
    await using cleanUp = new AsyncDisposableStack();
    await needBig(site, rows);
    return await site.timed(async () => {
      const replica = await clonedReplica(site, site.bed.hosts[1], cleanUp);
      requireCopied(await replica.query(COUNT_BIG), rows);
    });
  }),
};

export const COPIES: Group = { name: 'copies', rows: [BACKUP, RESTORE, CLONE] };
