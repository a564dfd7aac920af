// RHEL keeps its data on XFS and Fedora on btrfs, their mysqld has a file capability, and nobody there runs it as root.

import { execFileSync } from 'node:child_process';
import { chmodSync, chownSync, mkdirSync, mkdtempDisposableSync, readFileSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { describe, expect, test } from 'vitest';
import { MYSQLD_START_BYTES } from '../../../base/disk-budget.ts';
import { requireFreeDisk } from '../../../base/system/disk-space.ts';
import { createBallast } from '../../../binlogsvr/core/store/ballast.ts';
import { defaultCacheDir } from '../../../config/install/cache-dir.ts';
import { buildApp } from '../../../deploy/app-files.ts';
import { lockAndMakeRoom } from '../../../node/disk/leftovers.ts';
import { findProgram } from '../../../node/process/launcher.ts';
import { runToEnd, TestCluster } from '../../support/cluster.ts';
import { TEST_ROOT_PASSWORD } from '../../support/evidence/node-logs.ts';
import { SmallDisk } from '../../support/faults/small-disk.ts';
import { testMysqlInstall } from '../../support/mysqld.ts';
import { eventually } from '../../support/wait.ts';

const NOBODY = 65_534;
const COMMAND_MS_MAX = 300_000;

function obstacleTo(type: string): string {
  const missing = [`mkfs.${type}`, 'setcap'].find((program) => findProgram(program) === null);
  return missing === undefined ? SmallDisk.obstacle : `${missing} is missing`;
}

function mounted(stack: AsyncDisposableStack, type: string, mebibytes: number): SmallDisk {
  const { path } = stack.use(mkdtempDisposableSync(join(tmpdir(), 'phx-fs-')));
  chmodSync(path, 0o711);
  return stack.use(SmallDisk.format(join(path, type), type, mebibytes));
}

/** Copies the programs out of root's folders, and returns the command line that runs phxsql as an ordinary user. */
function installFor(home: string): readonly string[] {
  const env = [`HOME=${home}`, `TMPDIR=${home}`, `PHXSQL_ROOT_PASSWORD=${TEST_ROOT_PASSWORD}`, 'PATH=/usr/bin:/bin'];
  chownSync(home, NOBODY, NOBODY);
  buildApp(join(home, 'app'));
  let node = process.execPath;
  if (node.startsWith(defaultCacheDir(process.env))) {
    execFileSync('cp', ['-a', dirname(dirname(node)), join(home, 'node')]);
    node = join(home, 'node', 'bin', 'node');
    env.push(`OPENSSL_CONF=${join(home, 'node', 'ssl', 'openssl.cnf')}`);
  }
  const { root, command } = testMysqlInstall();
  const [started = ''] = command;
  if (root !== null) execFileSync('cp', ['-a', root, join(home, 'mysql')]);
  // A program with a capability ignores the relative library path that other unpacked servers rely on.
  if (root !== null && command.length > 1)
    execFileSync('sh', ['-c', 'setcap cap_sys_nice=ep "$(realpath "$0")"', started.replace(root, join(home, 'mysql'))]);
  env.push(`PHXSQL_MYSQLD=${root === null ? started : join(home, 'mysql')}`);
  const user = [`--reuid=${NOBODY}`, `--regid=${NOBODY}`, '--clear-groups'];
  return [...user, 'env', '-i', '-C', home, ...env, node, join(home, 'app', 'bin', 'phxsql.js')];
}

describe.each(['xfs', 'btrfs'])('on %s', (type) => {
  const obstacle = obstacleTo(type);

  test.skipIf(obstacle !== '')(`a full node can use the space of its ballast at once ${obstacle}`, async () => {
    await using stack = new AsyncDisposableStack();
    const disk = mounted(stack, type, 1_024);
    const store = join(disk.path, 'store');
    mkdirSync(store);
    await createBallast(store);
    await disk.fill();
    await expect(requireFreeDisk(store, MYSQLD_START_BYTES, 'mysqld')).rejects.toThrow(/MiB needed/);
    stack.use(await lockAndMakeRoom(disk.path, () => null));
    await requireFreeDisk(store, MYSQLD_START_BYTES, 'mysqld');
  });

  test.skipIf(obstacle !== '')(`an ordinary user's cluster keeps its commits through kills ${obstacle}`, async () => {
    await using stack = new AsyncDisposableStack();
    const home = mounted(stack, type, 8_192).path;
    const asUser = installFor(home);
    const cluster = TestCluster.at(join(home, 'cluster'), TestCluster.nextOffset());
    const phxsql = (...args: readonly string[]): Promise<unknown> =>
      runToEnd('setpriv', [...asUser, ...args, '--dir', cluster.dir], COMMAND_MS_MAX);
    const write = async (statement: string): Promise<unknown> =>
      cluster.sql((await cluster.healthyMaster()).rw, statement);
    stack.defer(() => cluster.killAll());

    const settings = join(home, 'settings.toml');
    writeFileSync(settings, '[lease]\nlease_ms = 8000\n'); // A busy machine must not cause a failover.
    await phxsql('cluster', 'start', '--detach', '--port-offset', String(cluster.offset), '--settings', settings);
    await write('CREATE DATABASE d; CREATE TABLE d.t (id INT PRIMARY KEY); INSERT INTO d.t VALUES (1)');
    const { id, pids } = await cluster.healthyMaster();
    const status = readFileSync(`/proc/${pids.mysqld}/status`, 'utf8');
    expect(status).toMatch(new RegExp(`^Uid:\\s+${NOBODY}\\s`, 'm'));
    // With the capability, its user could not see which files it has open. btrfs needs that to tell who holds a lock.
    expect(status).toMatch(/^CapPrm:\s+0+$/m);

    await cluster.killMysqld(id);
    await eventually('a new mysqld', async () => ![null, pids.mysqld].includes((await cluster.node(id)).pids.mysqld));
    await write('INSERT INTO d.t VALUES (2)');

    // A program with a capability does not die with its parent, so the next start must end it.
    const mysqlds = (await cluster.healthy()).nodes.map((node) => node.pids.mysqld);
    await cluster.killAll((pid) => mysqlds.includes(pid));
    await phxsql('cluster', 'start', '--detach');
    expect((await cluster.processes()).filter((pid) => mysqlds.includes(pid))).toEqual([]);
    await write('INSERT INTO d.t VALUES (3)');

    await phxsql('backup', 'create', '--to', join(home, 'backups'));
    await cluster.converged();
    for (const node of [1, 2, 3])
      expect(await cluster.adminQuery(node, 'SELECT id FROM d.t')).toEqual([{ id: 1 }, { id: 2 }, { id: 3 }]);
    await phxsql('verify');
    await phxsql('cluster', 'stop');
    await cluster.requireNoAlarm();
  });
});
