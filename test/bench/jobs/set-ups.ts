// Starts the set-ups on which the jobs run, from the rigs of the other benchmarks.

import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { buildUnavailable, compileBuild, RELEASE, RELEASES } from '../../support/older-build.ts';
import { startOnHosts } from '../rigs/cluster-on-hosts.ts';
import { rigOf } from '../rigs/ours.ts';
import type { RunningPeers } from '../rigs/peer-mysqld.ts';
import { ACCOUNT, type UpOptions } from '../rigs/rig.ts';
import { startSemiSync } from '../rigs/semi-sync.ts';
import { startSingle } from '../rigs/single.ts';
import { type Bed, ClusterSite, type SetUp, Site, type StockSite } from './site.ts';

/** The redo log is as large as that of the stock servers, which also have the same buffer pool. */
const SETTINGS = '[mysqld]\nlocal_infile = "ON"\ninnodb_redo_log_capacity = "100M"\n';

async function startCluster(bed: Bed, moreSettings = ''): Promise<ClusterSite> {
  const options = { hosts: bed.hosts, env: {}, settings: SETTINGS + moreSettings };
  const { cluster, down } = await startOnHosts(bed.program, options, { restarts: true });
  try {
    const rig = await rigOf(cluster);
    const { epoch, master, nodes } = await cluster.healthy();
    const roles = { master: nodes.find(({ id }) => id === master)!, replica: nodes.find(({ id }) => id !== master)! };
    return new ClusterSite(bed, { ...rig, ...roles, cluster, epoch, down });
  } catch (error) {
    await down();
    throw error;
  }
}

export const OURS: SetUp<ClusterSite> = { name: 'PhxSQL', start: (bed) => startCluster(bed) };

export const OURS_WITH_REPLICA_READS: SetUp<ClusterSite> = {
  name: 'PhxSQL with replica reads',
  start: (bed) => startCluster(bed, '[split]\nreads = "replicas"\n'),
};

export const LAST_RELEASE: SetUp<ClusterSite> = {
  name: `release ${RELEASES.at(-1)?.name}`,
  start: async (bed) => {
    const obstacle = buildUnavailable(RELEASE);
    if (obstacle !== null) throw new Error(obstacle);
    const folder = join(bed.hosts[0].dir, 'release');
    const built = join(folder, 'dist', 'cli', 'main.js');
    return await startCluster({ ...bed, program: existsSync(built) ? built : compileBuild(RELEASE, folder) });
  },
};

/** The clients' account may do everything there, because it also runs the administrator's tools. */
const stock = (name: string, up: (options: UpOptions) => Promise<RunningPeers>): SetUp<StockSite> => ({
  name,
  start: async (bed) => {
    const rig = await up({ hosts: bed.hosts, env: {}, settings: '' });
    await rig.servers[0].query(
      'SET GLOBAL local_infile = ON',
      "INSTALL PLUGIN clone SONAME 'mysql_clone.so'",
      `GRANT ALL ON *.* TO ${ACCOUNT.user}`,
    );
    return new Site(bed, rig);
  },
});

export const SEMI_SYNC = stock('semi-sync', startSemiSync);
export const ONE_SERVER = stock('a stock server', startSingle);
