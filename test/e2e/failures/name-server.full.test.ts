// The nodes have host names, and their name server stops answering.

import { spawnSync } from 'node:child_process';
import { createSocket } from 'node:dgram';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { RowDataPacket } from 'mysql2/promise';
import { expect, test } from 'vitest';
import { readLivePids } from '../../../observe/pids/pids-file.ts';
import type { ClusterStatus } from '../../../observe/status/status.ts';
import { bestNetworkKind, Network, networkObstacle } from '../../bench/hosts/network.ts';
import { kill, program } from '../../support/cluster.ts';
import { createConnection } from '../../support/mysql-client.ts';
import { eventually } from '../../support/wait.ts';

const IDS = [1, 2, 3];

test.skipIf(networkObstacle() !== null)('a failover and `status` do not wait for a silent name server', async () => {
  await using network = await Network.start(bestNetworkKind());
  const { hosts } = network;
  const { dir } = hosts[0];
  const here = hosts[0].address.replace(/\d+$/, '254');
  await using _silent = createSocket('udp4').bind(53, here);
  writeFileSync(join(dir, 'resolv.conf'), `nameserver ${here}\noptions timeout:30 attempts:5\n`);
  const knownNames = hosts.map(({ address }, i) => `${address} db${i + 1}.test\n`).join('');
  writeFileSync(join(dir, 'hosts'), knownNames);
  const mounts = 'mount --bind "$0/hosts" /etc/hosts && mount --bind "$0/resolv.conf" /etc/resolv.conf && exec "$@"';
  const phxsql = ['--mount', 'sh', '-c', mounts, dir, process.execPath, program()];
  const run = (...args: string[]) => spawnSync('unshare', [...phxsql, ...args], { encoding: 'utf8', timeout: 60_000 });
  const nodeDir = (id: number): string => join(dir, 'cluster', `node-${id}`);
  const config = (id: number): string[] => ['--config', join(nodeDir(id), 'node.toml')];

  const made = run('init', '--hosts', 'db1.test,db2.test,db3.test', '--out', join(dir, 'cluster'), '--data-dir', '.');
  expect(made.status, made.stderr).toBe(0);
  const env = { ...process.env, PHXSQL_SERVER_MEMORY: '1G', PHXSQL_MYSQL_TEMPLATE_DIR: join(dir, 'template') };
  for (const id of IDS) hosts[id - 1]!.spawn(['unshare', ...phxsql, 'node', ...config(id)], { stdio: 'ignore', env });
  const healthy = (): ClusterStatus | false => {
    const status = JSON.parse(run('status', '--json', ...config(1)).stdout) as ClusterStatus;
    return status.master !== null && status.nodes.every(({ state }) => /master|slave/.test(state)) && status;
  };
  const { master, nodes } = await eventually('a healthy cluster', healthy, { everyMs: 3000 });
  const password = readFileSync(join(nodeDir(1), 'root.password'), 'utf8').trim();
  const writeAt = async (id: number): Promise<boolean> => {
    const at = { host: hosts[id - 1]!.address, port: nodes[id - 1]!.rw.port };
    const connection = await createConnection({ ...at, user: 'root', password });
    await connection.query<RowDataPacket[]>('CREATE DATABASE IF NOT EXISTS d').finally(() => connection.destroy());
    return true;
  };
  for (const id of IDS) await eventually(`a write through node ${id}`, () => writeAt(id));

  writeFileSync(join(dir, 'hosts'), '');
  kill(readLivePids(nodeDir(master!)).mysqld);
  for (const id of IDS) await eventually(`a write through node ${id} after the crash`, () => writeAt(id));

  await network.shape({ roundTripMs: 0, isCut: true });
  // A client is refused after 8 s without a master. By then each proxy has replaced its silent connections.
  const isRefused = (): Promise<boolean> =>
    writeAt(1).then(
      () => false,
      ({ errno }) => errno === 1053,
    );
  await eventually('a refused client', isRefused);
  await network.shape({ roundTripMs: 0 });
  for (const id of IDS) await eventually(`a write through node ${id} after the cut`, () => writeAt(id));

  // A lookup takes 150 s, so a command that waits for one is killed and has no status.
  const asked = run('status', '--timeout', '2', ...config(1));
  expect(asked).toMatchObject({ status: 1, stdout: expect.stringContaining('name server did not answer') });

  writeFileSync(join(dir, 'hosts'), knownNames);
  expect(run('doctor', ...config(1)).stdout).toMatch(new RegExp(`crashes: Node ${master}.* crashed 1 time`));
});
