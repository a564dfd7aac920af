import { fork, spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { type AddressInfo, createServer } from 'node:net';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { startNode } from '../../../../cli/local/node-start.ts';
import { type NodeConfig, readNodeConfig } from '../../../../config/config.ts';
import { ENTRY } from '../../../../node/entry.ts';
import { DirLock } from '../../../../node/process/dir-lock.ts';
import { processesWithConfig } from '../../../../observe/pids/processes.ts';
import { NO_VIEW } from '../../../../proxy/routing/view.ts';
import { Arena, exitOf, until } from '../../node/process/fake/events.ts';

it('a node that somebody has just started is not started again, though it has no lock yet', async () => {
  await using arena = new Arena();
  const [script, file] = [join(arena.dir, 'phxsql'), join(arena.dir, 'node.toml')];
  writeFileSync(script, 'setTimeout(() => {}, 60_000);');
  const beginning = spawn(process.execPath, [script, 'node', '--config', file], { stdio: 'ignore' });
  try {
    await until(() => processesWithConfig(file).length === 1);
    const config = { file, node: 1, dataDir: join(arena.dir, 'data') } as NodeConfig;
    expect(startNode(config).started).toBe(false);
  } finally {
    beginning.kill('SIGKILL');
  }
});

/** A node on loopback alone: enough to begin. */
function configIn(arena: Arena, more = ''): NodeConfig {
  const file = join(arena.dir, 'node.toml');
  writeFileSync(join(arena.dir, 's'), 's'.repeat(40), { mode: 0o600 });
  const nodes = `[[nodes]]\nid = 1\nhost = "127.0.0.1"\n${more}`;
  writeFileSync(file, `cluster = "c"\nnode = 1\ndata_dir = "data"\nsecret_file = "s"\n${nodes}`);
  return readNodeConfig(file);
}

it('a node that takes its lock just then is waited for, though a second one was started beside it', async () => {
  await using arena = new Arena();
  const config = configIn(arena);
  await using _ = await DirLock.take(config.dataDir, () => null);
  const { started, check } = startNode(config);
  expect(started).toBe(true);
  const log = join(config.dataDir, 'log', 'supervisor.log');
  await until(() => readFileSync(log, 'utf8').includes('in use'));
  await until(() => processesWithConfig(config.file).length === 0);
  expect(check).not.toThrow();
});

it('a node with send_proxy_protocol does not start if its MySQL takes no PROXY headers, and says so', async () => {
  await using arena = new Arena();
  const headers = '[proxy]\nsend_proxy_protocol = true\n[mysqld]\nproxy_protocol_networks = "127.0.0.1"\n';
  const { file, dataDir } = configIn(arena, headers);
  const { status, stderr } = spawnSync(process.execPath, [ENTRY, 'node', '--config', file], { encoding: 'utf8' });
  expect(status).toBe(1);
  expect(stderr).toMatch(/send_proxy_protocol: this MySQL server takes no PROXY headers: .*Ver \d/);
  expect(existsSync(join(dataDir, 'mysql'))).toBe(false);
});

it('a node with HTTP turned off still runs its hooks', async () => {
  await using arena = new Arena();
  const called = join(arena.dir, 'called');
  writeFileSync(join(arena.dir, 'hook'), `#!/bin/sh\necho $PHXSQL_HOOK >> ${called}\n`, { mode: 0o755 });
  // Somebody else has the port: a monitor that wanted it would end.
  await using other = createServer().listen(0, '127.0.0.1');
  await once(other, 'listening');
  const { port } = other.address() as AddressInfo;
  const settings = `http = ${port}\n[http]\nenabled = false\n[hooks]\non_promote = "hook"\non_demote = "hook"\n`;
  const config = configIn(arena, settings);
  const monitor = fork(ENTRY, ['internal', 'monitor', '--config', config.file], { stdio: 'ignore' });
  try {
    monitor.send({ kind: 'config', config });
    const master = { node: 1, host: '127.0.0.1', port: 1 };
    monitor.send({ kind: 'view', view: { ...NO_VIEW, epoch: 1, elected: 1, master } });
    await until(() => existsSync(called));
    monitor.kill('SIGTERM');
    expect(await exitOf(monitor)).toBe(0);
    expect(readFileSync(called, 'utf8')).toBe('on_promote\non_demote\n');
  } finally {
    monitor.kill('SIGKILL');
  }
});
