import { existsSync, mkdirSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:net';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, it, vi } from 'vitest';
import { PhxError } from '../../../../base/errors.ts';
import type { MysqlInstall } from '../../../../base/mysql-install.ts';
import { systemClock } from '../../../../base/system/system-clock.ts';
import {
  type Cluster,
  ensureNode,
  nodeDirOf,
  parseCluster,
  planCluster,
  readCluster,
  statusSourceOf,
  withNewNode,
  withoutNode,
  writeCluster,
} from '../../../../cli/local/cluster-dir.ts';
import { checkNodeCount, prepareCluster, type StartFlags } from '../../../../cli/local/cluster-prepare.ts';
import { killCluster, removeCluster, stopCluster } from '../../../../cli/local/cluster-stop.ts';
import { managedNodes, managerOf } from '../../../../cli/local/manager.ts';
import { readNodeConfig } from '../../../../config/config.ts';
import { DirLock } from '../../../../node/process/dir-lock.ts';
import { checkDisk, portsOf } from '../../../../node/process/host-checks.ts';
import { NO_PIDS, readLivePids, writePids } from '../../../../observe/pids/pids-file.ts';
import { identify, isAlive, processesOf } from '../../../../observe/pids/processes.ts';
import { freeOffset } from '../../../support/free-offset.ts';
import { Arena, exitOf, until } from '../../node/process/fake/events.ts';

const INSTALL: MysqlInstall = {
  source: 'path',
  version: '9.7.4',
  // It accepts all settings. test/e2e/mysqld/settings.test.ts asks a real one.
  command: ['true'],
  baseArgs: [],
  client: null,
  mysqlbinlog: null,
  pluginDir: '/plugin',
  root: null,
};

// A port that an outgoing connection of another test had is waited for for up to 70 s, as `cluster start` does it.
vi.setConfig({ testTimeout: 180_000, hookTimeout: 180_000 });

let arena: Arena;
let dir = '';
let offset = 0;
beforeEach(async () => {
  arena = new Arena();
  dir = join(arena.dir, 'cluster');
  offset = await freeOffset(3);
});
afterEach(async () => {
  vi.unstubAllEnvs();
  await arena[Symbol.asyncDispose]();
});

const prepare = async (flags: StartFlags = {}, where = dir) => {
  const prepared = await prepareCluster(
    where,
    flags,
    () => {},
    async () => INSTALL,
  );
  await prepared.lock.release();
  return prepared;
};
const found = () => prepare({ nodes: 3, portOffset: offset });
const mode = (path: string) => statSync(path).mode & 0o777;
const codeOf = (work: Promise<unknown>) =>
  work.then(
    () => 'done',
    (error: unknown) => (error instanceof PhxError ? error.code : String(error)),
  );

describe('a new cluster', () => {
  it('has all its files, which are private and which its nodes can read', async () => {
    const { cluster, founded } = await found();
    expect(founded).toBe(true);
    expect(mode(dir)).toBe(0o700);
    for (const secret of ['cluster.secret', 'root.password']) expect(mode(join(dir, secret))).toBe(0o600);
    expect(readFileSync(join(dir, 'cluster.secret'), 'utf8')).toMatch(/^[0-9a-f]{64}\n$/);
    expect(JSON.parse(readFileSync(join(dir, 'mysql.json'), 'utf8'))).toEqual(INSTALL);
    const config = readNodeConfig(join(dir, 'node-2', 'node.toml'));
    expect(config.nodes).toEqual(cluster.nodes);
    expect(config.self.rw).toBe(54321 + offset + 10);
    expect(config.dataDir).toBe(nodeDirOf(dir, 2));
    expect(config.mysqlInstallFile).toBe(join(dir, 'mysql.json'));
    expect(config.security.clusterSecret).toBe(statusSourceOf(dir, cluster).security.clusterSecret);
  });

  it('takes the password of root from the environment', async () => {
    vi.stubEnv('PHXSQL_ROOT_PASSWORD', 'given one');
    await found();
    expect(readFileSync(join(dir, 'root.password'), 'utf8')).toBe('given one\n');
  });

  it('gives its settings to every node, those added later included', async () => {
    const file = join(arena.dir, 'mine.toml');
    writeFileSync(file, '[log]\nkeep_gib = 2\n[mysqld]\nmax_connections = 7\n');
    const { cluster } = await prepare({ portOffset: offset, settings: file });
    const more = withNewNode(cluster, []);
    ensureNode(dir, more.cluster, more.node.id);
    for (const id of [1, 3, 4]) {
      const config = readNodeConfig(join(dir, `node-${id}`, 'node.toml'));
      expect(config.log.keepBytes).toBe(2 * 1024 ** 3);
      expect(config.mysqld).toEqual({ max_connections: 7 });
    }
  });

  it.each([
    ['a new cluster has no distinct connection ids', false],
    ['a cluster of an earlier release keeps its distinct connection ids', true],
  ])('%s, with other settings and on a node that is added', async (_, isOld) => {
    const nodeFile = (id: number): string => join(dir, `node-${id}`, 'node.toml');
    await prepare({ portOffset: offset });
    for (const id of isOld ? [1, 2, 3] : []) {
      const text = readFileSync(nodeFile(id), 'utf8');
      writeFileSync(nodeFile(id), text.replace('\n[proxy]\ndistinct_connection_ids = false\n', ''));
    }
    const file = join(arena.dir, 'mine.toml');
    writeFileSync(file, '[proxy]\nworkers = 1\n');
    const more = withNewNode((await prepare({ settings: file })).cluster, []);
    ensureNode(dir, more.cluster, more.node.id);
    for (const id of [1, 4]) {
      expect(readNodeConfig(nodeFile(id)).proxy).toMatchObject({ workers: 1, limits: { distinctIds: isOld } });
    }
  });

  it('takes a corrected settings file, unless that would overwrite an edit', async () => {
    const file = join(arena.dir, 'mine.toml');
    const nodeFile = (id: number): string => join(dir, `node-${id}`, 'node.toml');
    writeFileSync(file, '[log]\nkeep_gib = 2GiB\n[mysqld]\ndefault_time_zone = Mars\n');
    await prepare({ portOffset: offset, settings: file });
    writeFileSync(file, '[mysqld]\ndefault_time_zone = +00:00\n');
    await prepare({ settings: file });
    for (const id of [1, 2, 3]) expect(readNodeConfig(nodeFile(id)).mysqld).toEqual({ default_time_zone: '+00:00' });
    writeFileSync(nodeFile(3), '# my note\n', { flag: 'a' });
    writeFileSync(file, '[mysqld]\nmax_connections = 7\n');
    await expect(prepare({ settings: file })).rejects.toThrow(/overwrite your edits in .*node-3/);
    expect(readNodeConfig(nodeFile(1)).mysqld).toEqual({ default_time_zone: '+00:00' });
  });

  it.each([
    ['[log]\nkeep_gb = 2\n', /mine\.toml: log\.keep_gb: no such setting \(did you mean keep_gib\?\)/],
    ['node = 3\n', /mine\.toml: node: cannot be set with --settings/],
    ['[lease]\nlease_ms = 1000\ntakeover_ms = 1\n', /mine\.toml: lease\.takeover_ms/],
    ['[mysqld]\nsync_binlog = 0\n', /sync_binlog/],
    ['[log', /mine\.toml:1:/],
  ])('refuses invalid settings before it creates anything: %j', async (text, words) => {
    const file = join(arena.dir, 'mine.toml');
    writeFileSync(file, text);
    await expect(prepare({ portOffset: offset, settings: file })).rejects.toThrow(words);
    await expect(prepare({ portOffset: offset, settings: `${file}.not` })).rejects.toThrow(
      /mine\.toml\.not: it does not exist/,
    );
    expect(existsSync(dir)).toBe(false);
  });

  it('is resumed with its existing files, including an edited configuration', async () => {
    await found();
    const secret = readFileSync(join(dir, 'cluster.secret'), 'utf8');
    const edited = `${readFileSync(join(dir, 'node-1', 'node.toml'), 'utf8')}\n[mysqld]\nmax_connections = 7\n`;
    writeFileSync(join(dir, 'node-1', 'node.toml'), edited);
    const { cluster, founded } = await prepare();
    expect(founded).toBe(false);
    expect(cluster.portOffset).toBe(offset);
    expect(readFileSync(join(dir, 'cluster.secret'), 'utf8')).toBe(secret);
    expect(readFileSync(join(dir, 'node-1', 'node.toml'), 'utf8')).toBe(edited);
  });

  it('is resumed with the same flags, refused with others', async () => {
    await found();
    await found();
    await expect(prepare({ nodes: 5 })).rejects.toThrow(/--nodes 5 \(it has 3\) contradicts/);
    await expect(prepare({ portOffset: offset + 1 })).rejects.toThrow(/--port-offset .* contradicts/);
  });

  it('is created again after an interrupted creation, but not where existing nodes have lost their cluster.json', async () => {
    await found();
    rmSync(join(dir, 'cluster.json'));
    expect(await codeOf(prepare({ portOffset: offset }))).toBe('DIR_FOREIGN');
    for (const id of [1, 2, 3]) rmSync(join(dir, `node-${id}`), { recursive: true });
    expect(await codeOf(prepare({ portOffset: offset }))).toBe('done');
  });
});

describe('cluster start refuses', () => {
  it('a foreign directory, left as it is', async () => {
    mkdirSync(dir);
    writeFileSync(join(dir, 'thesis.txt'), 'x');
    expect(await codeOf(prepare())).toBe('DIR_FOREIGN');
    expect(readdirSync(dir)).toEqual(['thesis.txt']);
  });

  it.each([
    ['not JSON', '{'],
    ['another program', '{"name":"x"}'],
    ['a newer format', '{"format":2}'],
  ])('a cluster.json of %s', (_, text) => {
    expect(() => parseCluster(text, 'cluster.json')).toThrow(expect.objectContaining({ code: 'DIR_FOREIGN' }));
  });

  it('a directory in use', async () => {
    const { lock } = await prepareCluster(
      dir,
      { portOffset: offset },
      () => {},
      async () => INSTALL,
    );
    expect(await codeOf(prepare())).toBe('DIR_IN_USE');
    await lock.release();
    expect(await codeOf(prepare())).toBe('done');
  });

  it('a port that is in use, names the port and its process, and leaves nothing behind', async () => {
    const port = 17010 + offset;
    const server = createServer();
    await new Promise<void>((resolve) => server.listen(port, '127.0.0.1', resolve));
    try {
      await expect(found()).rejects.toMatchObject({
        code: 'PORT_IN_USE',
        message: expect.stringMatching(`127.0.0.1:${port} \\(rpc of node 2\\) is taken by process ${process.pid} `),
        hint: expect.stringContaining('--port-offset'),
      });
      expect(existsSync(dir)).toBe(false);
      mkdirSync(dir);
      expect(await codeOf(found())).toBe('PORT_IN_USE');
      expect(readdirSync(dir)).toEqual([]);
    } finally {
      server.close();
    }
  });

  it('a disk with too little space, and gives the numbers', async () => {
    await expect(checkDisk(arena.dir, 1e9, 0)).rejects.toThrow(/\d+ MiB free, \d+ MiB needed for 1000000000 nodes/);
    await checkDisk(arena.dir, 0, 0);
  });

  it('a machine without a suitable MySQL, and leaves nothing behind', async () => {
    const refuse = () => Promise.reject(new PhxError('MYSQL_UNSUITABLE', 'find MySQL: none'));
    expect(await codeOf(prepareCluster(dir, { portOffset: offset }, () => {}, refuse))).toBe('MYSQL_UNSUITABLE');
    expect(existsSync(dir)).toBe(false);
  });

  it('ports that are out of range, and unsuitable numbers of nodes', () => {
    expect(() => planCluster(3, 20_000)).toThrow(/outside of 1\.\.65535/);
    expect(() => planCluster(3, -6000)).toThrow(/outside of 1\.\.65535/);
    expect(checkNodeCount(5)).toBe(5);
    expect(() => checkNodeCount(4)).toThrow(/--nodes 4 is not 3 or 5/);
  });

  it.each([3, 5])('no two nodes of %i share a port', (count) => {
    const ports = portsOf(planCluster(count, 0).nodes).map(({ port }) => port);
    expect(new Set(ports).size).toBe(ports.length);
  });
});

describe('a running cluster', () => {
  const start = async () => {
    await found();
    const manager = arena.run('manager.ts', dir, arena.events);
    await until(() => arena.of('node', 'started').length === 3 && managerOf(dir) !== null);
    return manager;
  };
  const stop = () => stopCluster(dir, planCluster(3, offset), systemClock, () => {});

  it('restarts a node that was killed', async () => {
    await start();
    const killed = arena.of('node', 'started')[0]?.pid ?? 0;
    process.kill(killed, 'SIGKILL');
    await until(() => arena.of('node', 'started').length === 4);
    expect(processesOf(dir)).toHaveLength(3);
  });

  it('runs the nodes that cluster.json names, so it starts a new one and not a removed one', async () => {
    await start();
    const { cluster } = { cluster: readCluster(dir) as Cluster };
    const more = withNewNode(cluster, []).cluster;
    writeCluster(dir, more);
    await until(() => arena.of('node', 'started').length === 4);
    await until(() => managedNodes(dir).length === 4);
    writeCluster(dir, withoutNode(more, 2));
    await until(() => arena.of('node', 'stopping').length === 1);
    await until(() => !managedNodes(dir).includes(2));
    expect(managedNodes(dir)).toEqual([1, 3, 4]);
    expect(processesOf(dir)).toHaveLength(3);
  });

  it('is stopped in order by its manager, and leaves no process behind', async () => {
    const manager = await start();
    expect(managerOf(dir)?.pid).toBe(manager.pid);
    expect(await stop()).toBe(true);
    expect(await exitOf(manager)).toBe(0);
    expect(arena.of('node', 'stopping')).toHaveLength(3);
    expect(processesOf(dir)).toEqual([]);
    expect(managerOf(dir)).toBeNull();
    expect(await stop()).toBe(false);
  });

  it('ends when its manager dies, and cluster stop still succeeds', async () => {
    const manager = await start();
    const ids = processesOf(dir);
    expect(ids).toHaveLength(3);
    manager.kill('SIGKILL');
    await exitOf(manager);
    await stop();
    // One that was dying already has lost the mark it is found by; the kernel is a moment from being done with it.
    await until(() => !ids.some(isAlive));
  });

  it('refuses a second manager', async () => {
    await start();
    expect(await codeOf(prepare())).toBe('DIR_IN_USE');
  });

  it('can be killed together with its manager, and leaves no process behind', async () => {
    await start();
    await killCluster(dir, systemClock);
    expect(managerOf(dir)).toBeNull();
    expect(processesOf(dir)).toEqual([]);
  });

  it('has no directory left after it is destroyed', async () => {
    await start();
    await stop();
    await removeCluster(dir);
    expect(readCluster(dir)).toBeNull();
    expect(existsSync(dir)).toBe(false);
  });

  /** Like a node that was started with a relative path, it has no mark, and its command line does not tell. */
  async function startByHand(id: number) {
    const supervisor = arena.run('lock-holder.ts', nodeDirOf(dir, id));
    writePids(nodeDirOf(dir, id), { ...NO_PIDS, supervisor: supervisor.pid ?? 0 });
    await until(() => readLivePids(nodeDirOf(dir, id)).supervisor !== null);
    return supervisor;
  }

  it('is killed together with a node that was started by hand', async () => {
    await found();
    const { pid = 0 } = await startByHand(3);
    await killCluster(dir, systemClock);
    expect(identify(pid)).toBeNull();
  });

  it('stops a node in order that was started by hand beside its manager', async () => {
    await start();
    const supervisor = await startByHand(3);
    await stop();
    expect(await until(() => supervisor.signalCode)).toBe('SIGTERM');
  });

  it('keeps all its data while an unknown process holds the lock of a node', async () => {
    await found();
    await using _lock = await DirLock.take(nodeDirOf(dir, 3), () => null);
    await expect(removeCluster(dir)).rejects.toThrow(`a process still uses ${nodeDirOf(dir, 3)}`);
    expect([1, 2, 3].filter((id) => existsSync(join(nodeDirOf(dir, id), 'node.toml')))).toEqual([1, 2, 3]);
  });

  it('does not start while one of its nodes runs on its own, and cluster stop ends that node', async () => {
    await found();
    const supervisor = arena.run('supervisor.ts', nodeDirOf(dir, 1), arena.events, '', 'plain');
    await until(() => arena.of('mysqld', 'started').length === 1 && readLivePids(nodeDirOf(dir, 1)).mysqld !== null);
    await expect(prepare()).rejects.toThrow(`node 1 is already running on its own, as process ${supervisor.pid}`);
    expect(await stop()).toBe(true);
    expect(await exitOf(supervisor)).toBe(0);
    expect(processesOf(dir)).toEqual([]);
  });

  it('does not start if a configuration has become invalid', async () => {
    await found();
    writeFileSync(join(dir, 'node-3', 'node.toml'), 'nonsense = 1\n');
    expect(await codeOf(prepare())).toBe('CONFIG_INVALID');
  });

  it('leaves orphans without setpriv, which the next start ends first', async () => {
    await found();
    const component = new URL('../../node/process/fake/component.ts', import.meta.url).pathname;
    const { Launcher } = await import('../../../../node/process/launcher.ts');
    const { silentLogger } = await import('../../../../base/ports.ts');
    const command = { file: process.execPath, args: [component, 'orphan', arena.events] };
    const orphan = new Launcher(nodeDirOf(dir, 1), silentLogger, null).spawn(command, 'ignore');
    await until(() => arena.of('orphan', 'started').length === 1);
    const id = identify(orphan.pid ?? 0);
    await prepare();
    expect(id !== null && isAlive(id)).toBe(false);
  });
});
