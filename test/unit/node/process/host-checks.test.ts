import { mkdirSync, mkdtempDisposableSync, readdirSync, realpathSync, writeFileSync } from 'node:fs';
import { connect, createServer, type Socket } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { nodeId } from '../../../../base/brands.ts';
import {
  checkMounts,
  checkOwnName,
  checkPorts,
  checkSockets,
  isListenedOn,
} from '../../../../node/process/host-checks.ts';
import { Arena } from './fake/events.ts';

test('a port that only an outgoing connection holds is waited for, a listener is refused at once', async () => {
  const accepted: Socket[] = [];
  const server = createServer((socket) => accepted.push(socket.on('error', () => {})));
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
  const { port } = server.address() as { port: number };
  const client = connect({ host: '127.0.0.1', port });
  await new Promise((resolve) => client.once('connect', resolve));
  const held = client.localPort as number;
  const wanted = (at: number) => [{ node: nodeId(1), what: 'rw', host: '127.0.0.1', port: at }];
  expect(isListenedOn(port)).toBe(true);
  expect(isListenedOn(held)).toBe(false);
  await expect(checkPorts(wanted(port))).rejects.toThrow(/is taken/);
  const said: string[] = [];
  await checkPorts(wanted(held), (line) => {
    said.push(line);
    // The side that closes first keeps the port for a minute: let that be the other one.
    client.on('end', () => client.destroy());
    accepted[0]?.end();
  });
  expect(said.join()).toContain(`127.0.0.1:${held}`);
  server.close();
});

test('a separate mount for mysql/ is refused, but one for the data directory or the store is accepted', () => {
  const mounted = (path: string): string => `36 35 98:0 / ${path} rw,noatime master:1 - ext4 /dev/sdb rw\n`;
  const look = (path: string) => (): void => checkMounts('/nowhere/my node', mounted('/') + mounted(path));
  expect(look('/nowhere/my\\040node/mysql')).toThrow(
    expect.objectContaining({ hint: expect.stringContaining('Mount that disk at /nowhere/my node or above it') }),
  );
  expect(look('/nowhere/my\\040node')).not.toThrow();
  expect(look('/nowhere/my\\040node/store')).not.toThrow();
});

test('a node that already has its data on such a mount still starts', async () => {
  await using arena = new Arena();
  const data = join(realpathSync(arena.dir), 'mysql');
  mkdirSync(data);
  const start = (): void => checkMounts(arena.dir, `36 35 98:0 / ${data} rw - ext4 /dev/sdb rw\n`);
  expect(start).toThrow(/is a mount point/);
  writeFileSync(join(data, 'mysql.ibd'), '');
  expect(start).not.toThrow();
});

test('a node that listens on one address is refused if its host name resolves to 127.0.1.1', async () => {
  const start = (listen: string, address: string): Promise<void> =>
    checkOwnName({ host: 'db1', listen }, async () => [{ address, family: 4 }]);
  await expect(start('10.0.0.1', '127.0.1.1')).rejects.toMatchObject({
    message: expect.stringContaining('db1 is 127.0.1.1 here'),
    hint: expect.stringContaining('Give db1 the address 10.0.0.1'),
  });
  await start('10.0.0.1', '10.0.0.1');
  await start('0.0.0.0', '127.0.1.1');
  await start('127.0.0.1', '127.0.0.1');
  await checkOwnName({ host: 'db1', listen: '10.0.0.1' }, () => Promise.reject(new Error('ENOTFOUND')));
});

test('a folder that cannot hold a socket is refused, but a full disk is not', async () => {
  using dir = mkdtempDisposableSync(join(tmpdir(), 'phx-socket-'));
  const socket = join(dir.path, 'mysqld.sock');
  writeFileSync(join(dir.path, 'probe.sock'), '');
  await checkSockets(socket);
  expect(readdirSync(dir.path)).toEqual([]);
  await checkSockets(socket, async () => 'ENOSPC');
  await expect(checkSockets(socket, async () => 'ENOTSUP')).rejects.toMatchObject({
    message: expect.stringContaining(`${dir.path} cannot hold a socket`),
    hint: expect.stringContaining('named volume'),
  });
});
