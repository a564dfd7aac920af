// Makes the further servers and clusters that a single job needs.

import { rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { TestCluster } from '../../support/cluster.ts';
import type { Host } from '../hosts/host.ts';
import { whenInterrupted } from '../interrupt.ts';
import { PeerMysqld } from '../rigs/peer-mysqld.ts';
import { ACCOUNT } from '../rigs/rig.ts';
import type { Site, StockSite } from './site.ts';

/** Keeps a new cluster off the ports of a node on the same host. */
const PORT_OFFSET = 100;
const NEW_SERVER_ID = 9;
/** CLONE ends with this error on a server that nothing starts again by itself. */
const ER_RESTART_SERVER_FAILED = 3707;

/** Returns a place for a cluster of one node, and the options that tell a command to make it there. */
export function scratchCluster(site: Site, cleanUp: AsyncDisposableStack) {
  const cluster = TestCluster.at(join(site.newFolder(), 'cluster'), PORT_OFFSET);
  whenInterrupted(() => cluster.killAll());
  cleanUp.defer(async () => {
    await cluster.killAll();
    rmSync(cluster.dir, { recursive: true, force: true });
  });
  return { cluster, where: ['--dir', cluster.dir, '--port-offset', PORT_OFFSET] } as const;
}

export async function emptyServer(host: Host, cleanUp: AsyncDisposableStack): Promise<PeerMysqld> {
  const server = await PeerMysqld.start(NEW_SERVER_ID, ['plugin_load_add=mysql_clone.so'], {}, host);
  return cleanUp.adopt(server, () => server.remove());
}

/** Starts a server, clones the source into it, and waits until it follows the source as an asynchronous replica. */
export async function clonedReplica(site: StockSite, host: Host, cleanUp: AsyncDisposableStack): Promise<PeerMysqld> {
  const [[source], replica] = [site.rig.servers, await emptyServer(host, cleanUp)];
  await replica
    .query(
      `SET GLOBAL clone_valid_donor_list = '${source.host}:${source.port}'`,
      `CLONE INSTANCE FROM ${ACCOUNT.user}@'${source.host}':${source.port} IDENTIFIED BY '${ACCOUNT.password}'`,
    )
    .catch((error) => {
      if (error.errno !== ER_RESTART_SERVER_FAILED) throw error;
    });
  await replica.ended();
  await replica.start();
  await replica.follow(source, ACCOUNT);
  await replica.waitFor(await source.executed());
  return replica;
}

export function passwordFile(site: Site, password: string): string {
  const file = join(site.newFolder(), 'password');
  writeFileSync(file, `${password}\n`, { mode: 0o600 });
  return file;
}
