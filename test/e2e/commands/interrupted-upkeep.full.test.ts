// Interrupts restarts and the other commands that need real nodes at each of their steps, and repeats them.

import { existsSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { TestCluster } from '../../support/cluster.ts';
import { interruptions } from '../../support/interruptions.ts';

let cluster: TestCluster;
beforeAll(async () => {
  cluster = await TestCluster.start({ config: '[server]\npartial_revokes = true', longLease: true });
  const password = join(cluster.dir, 'reader.password');
  writeFileSync(password, 'a long password', { mode: 0o600 });
  await cluster.cli(['account', 'cdc', 'add', 'reader', '--password-file', password]);
});
afterAll(async () => {
  if (cluster !== undefined && existsSync(cluster.dir)) await cluster.destroy();
  else rmSync(`${cluster?.dir}.settings.toml`, { force: true });
});

const atEachStep = (line: string) => interruptions([...line.split(' '), '--dir', cluster.dir]);

test('a restart of the master leaves the node running, or lets it come back by itself', async () => {
  let { id } = await cluster.healthyMaster();
  const ends = new Set<string>();
  for await (const { said, isLeft } of interruptions(() => ['node', 'restart', String(id), '--dir', cluster.dir])) {
    if (isLeft) expect(said).toContain(`\`phxsql status --dir ${cluster.dir}\``);
    const [, pid] = /stopping \(process (\d+)/.exec(said) ?? [];
    if (pid !== undefined) await expect.poll(() => cluster.owns(Number(pid))).toBe(false);
    ends.add(!isLeft ? 'finished' : pid === undefined ? 'called off' : 'goes on');
    ({ id } = await cluster.healthyMaster());
  }
  expect([...ends].sort()).toEqual(['called off', 'finished', 'goes on']);
});

test('config apply applies the file when it is repeated', async () => {
  const { id } = (await cluster.replicas())[0]!;
  const file = join(cluster.nodeDir(id), 'node.toml');
  const text = readFileSync(file, 'utf8');
  const setConnections = (count: number) => writeFileSync(file, `${text}\n[mysqld]\nmax_connections = ${count}\n`);
  const args = ['config', 'apply', '--config', file];
  setConnections(301);
  for await (const { said, isLeft, at } of interruptions(args)) {
    if (isLeft) await cluster.cliAt(args);
    expect(await cluster.adminQuery(id, 'SELECT @@max_connections AS n'), said).toEqual([{ n: 300 + at }]);
    setConnections(301 + at);
  }
});

test('node start goes on', async () => {
  const id = String((await cluster.replicas())[0]!.id);
  await cluster.cli(['node', 'stop', id]);
  for await (const { said, isLeft } of atEachStep(`node start ${id}`)) {
    if (isLeft) expect(said).toContain('A stop or a start that has begun goes on.');
  }
  await cluster.healthy();
});

test.each([
  'ca rotate --authority',
  'account wildcards enable --yes',
  'account replica set',
  'account cdc hold reader',
  'config set log.keep_hours=7',
  'disk free',
  'verify',
])('%s finishes when it is repeated', async (line) => {
  // Each run is the repetition of the one before, and the last one must succeed.
  for await (const { said, isLeft } of atEachStep(line)) {
    if (isLeft) expect(said).toMatch(/Repeat the command to continue|safe to repeat/);
  }
  await cluster.healthy();
});

test('account cdc release ends the hold when it is repeated, or says that there is none', async () => {
  const hold = () => cluster.cli(['account', 'cdc', 'hold', 'reader']);
  const line = 'account cdc release reader';
  await hold();
  for await (const { said, isLeft } of atEachStep(line)) {
    const again = isLeft ? await cluster.exit([...line.split(' '), '--dir', cluster.dir]) : null;
    if (again?.code) expect(again.text).toContain('The log is not held for reader');
    await expect.poll(async () => (await cluster.status()).holds, { message: said }).toEqual([]);
    await hold();
  }
});

test('ca issue writes all its files when it is repeated', async () => {
  const out = join(cluster.dir, 'issued');
  const line = `ca issue --node 4 --host 127.0.0.1 --out ${out}`;
  for await (const { said, isLeft } of atEachStep(line)) {
    if (isLeft) await cluster.cli(line.split(' '));
    expect(readdirSync(out).sort(), said).toEqual(['ca.pem', 'mysql.pem', 'node.pem']);
    rmSync(out, { recursive: true });
  }
});

test('cluster start goes on, or begins when it is repeated', async () => {
  await cluster.cli(['cluster', 'stop']);
  for await (const { said, isLeft } of atEachStep('cluster start --detach')) {
    if (isLeft) expect(said).toContain('A stop or a start that has begun goes on.');
    if ((await cluster.processes()).length > 0) break;
  }
  await cluster.healthy();
});

test('cluster stop and cluster destroy finish when they are repeated', async () => {
  for await (const { isLeft } of atEachStep('cluster stop')) {
    if (isLeft) await cluster.cli(['cluster', 'stop']);
    expect(await cluster.processes()).toEqual([]);
    await cluster.resume();
  }
  await cluster.requireNoAlarm();
  for await (const { said, isLeft } of atEachStep('cluster destroy --yes')) {
    if (!existsSync(cluster.dir)) break;
    expect(isLeft, said).toBe(true);
  }
  expect(await cluster.processes()).toEqual([]);
});
