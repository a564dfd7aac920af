// Interrupts commands on a real cluster. test/unit/cli/interrupted-steps.test.ts has those that need no MySQL.

import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test, vi } from 'vitest';
import { type ClusterClient, clusterAt } from '../../../cli/cluster-client.ts';
import { resumeEvents } from '../../../cli/commands/backup/scheduler.ts';
import { restoreAdmin, setAdmin } from '../../../cli/commands/security/account.ts';
import { addCdc, removeCdc } from '../../../cli/commands/security/account-cdc.ts';
import { Interrupted } from '../../../cli/interruption.ts';
import { StatusCollector } from '../../../observe/status/status-collector.ts';
import { program, TestCluster } from '../../support/cluster.ts';

let cluster: TestCluster;
beforeAll(async () => {
  cluster = await TestCluster.start();
  await cluster.sql((await cluster.master()).rw, 'CREATE DATABASE d; CREATE TABLE d.t (id INT PRIMARY KEY)');
});
afterAll(() => cluster?.destroy());

/** Sends SIGINT when the command has said `when`, or when that has resolved. `end` is its exit status or signal. */
async function interrupted(args: readonly string[], when: string | Promise<unknown>) {
  const child = spawn(process.execPath, [program(), ...args, '--dir', cluster.dir]);
  let said = '';
  if (typeof when !== 'string') void when.then(() => child.kill('SIGINT'));
  child.stderr.on('data', (chunk) => {
    said += chunk;
    if (typeof when === 'string' && said.includes(when) && !child.killed) child.kill('SIGINT');
  });
  const [status, signal] = await once(child, 'close');
  return { said, end: status ?? signal };
}

test('a switchover is called off during its drain, and the open transaction commits', async () => {
  const before = await cluster.converged();
  const { rw } = await cluster.master();
  const [open, idle] = [await cluster.connect(rw, 'd'), await cluster.connect(rw, 'd')];
  await open.query('BEGIN; INSERT INTO t VALUES (1)');
  // The drain closes the idle connection.
  const args = ['switchover', '--drain', '60s', '--timeout', '30'];
  const { said, end } = await interrupted(args, once(idle, 'error'));
  expect(said).toContain(`node ${before.master} is still the master: it was called off.\nInterrupted.`);
  expect(end).toBe('SIGINT');
  await cluster.sql(rw, 'INSERT INTO d.t VALUES (2)');
  await open.query('COMMIT');
  open.destroy();
  expect(await cluster.sql(rw, 'SELECT id FROM d.t')).toHaveLength(2);
  expect(await cluster.status()).toMatchObject({ master: before.master, epoch: before.epoch });
  expect(await cluster.cli(['events'])).toContain('a switchover was called off during its drain');
});

test('a rolling restart ends with the node that it has begun', async () => {
  const { nodes, master } = await cluster.converged();
  const { said, end } = await interrupted(['node', 'restart', '--all'], ': stopped after');
  expect(said).toMatch(/Restarted: none\. Not finished: nodes 1, 2, 3\.\nInterrupted\. A node that is restarting/);
  expect(end).toBe(130);
  const after = await cluster.converged();
  const restarted = after.nodes.filter(({ pids }, i) => pids.supervisor !== nodes[i]?.pids.supervisor);
  expect([restarted.length, after.master]).toEqual([1, master]);
});

/** Interrupts a command in its poll or statement number `at`, and repeats it if need be. Returns false if it has fewer. */
async function hasStep(at: number, run: (client: ClusterClient) => Promise<number>): Promise<boolean> {
  const abort = new AbortController();
  let steps = 0;
  const connection = await cluster.admin(1);
  connection.destroy();
  const spies = [
    [Object.getPrototypeOf(connection), 'query'],
    [StatusCollector.prototype, 'ask'],
  ].map(([owner, name]) => {
    const original = owner[name];
    return vi.spyOn(owner, name).mockImplementation(function (this: unknown, ...args: unknown[]) {
      steps += 1;
      if (steps === at) abort.abort(new Interrupted());
      return original.apply(this, args);
    });
  });
  await using client = clusterAt({ dir: cluster.dir, timeout: 30 }, abort.signal);
  await using again = client.uninterrupted();
  const status = await run(client)
    .finally(() => spies.map((spy) => spy.mockRestore()))
    .catch((error: unknown) => (error instanceof Interrupted ? run(again) : Promise.reject(error)));
  expect(status).toBe(0);
  return abort.signal.aborted;
}

test('the commands for accounts and events can be interrupted at each step, and repeated', async () => {
  const passwordFile = join(cluster.dir, 'given.password');
  writeFileSync(passwordFile, 'a long password', { mode: 0o600 });
  const flags = { dir: cluster.dir, timeout: 30 };
  const accounts = async () => JSON.parse(await cluster.cli(['account', 'cdc', 'list', '--json'])).accounts;
  for (let at = 1, hasMore = true; hasMore; at += 1) {
    hasMore = await hasStep(at, (client) => addCdc(client, 'reader', { ...flags, passwordFile, holdLog: true }));
    expect(await accounts(), `added at step ${at}`).toMatchObject([{ name: 'reader', holdsLog: true }]);
    hasMore = (await hasStep(at, (client) => removeCdc(client, 'reader', flags))) || hasMore;
    expect([await accounts(), (await cluster.status()).holds], `removed at step ${at}`).toEqual([[], []]);
  }
  for (const command of [setAdmin, restoreAdmin, resumeEvents]) {
    let at = 1;
    for (; await hasStep(at, (client) => command(client, flags)); at += 1) await cluster.cli(['sql', '-e', 'DO 1']);
    expect(at).toBeGreaterThan(1);
  }
});

test('a rotation of the secret begins no further restart, and continues with the same secret', async () => {
  const file = join(cluster.dir, 'cluster.secret');
  const secrets = new Set<string>();
  for (const step of [1, 2, 3]) {
    const { said, end } = await interrupted(['secret', 'rotate'], `Step ${step} of 3`);
    expect(said.slice(said.indexOf(`Step ${step} of 3`))).not.toContain('back after');
    expect(said).toContain('Repeat the command to continue.');
    expect(end).toBe('SIGINT');
    secrets.add(readFileSync(`${file}.next`, 'utf8'));
  }
  await cluster.cli(['secret', 'rotate'], 300_000);
  expect([...secrets]).toEqual([readFileSync(file, 'utf8')]);
  await cluster.healthy();
});

test('a repeated member add continues with the same node', async () => {
  for (const when of ['Node 4 is starting', 'Continuing with node 4']) {
    const { said, end } = await interrupted(['member', 'add'], when);
    expect(said).toContain('Repeat the command to continue.');
    expect(end).toBe('SIGINT');
  }
  await cluster.cli(['member', 'add']);
  expect((await cluster.status()).nodes.map(({ id, kind }) => `${id} ${kind}`)).toEqual(
    [1, 2, 3, 4].map((id) => `${id} voter`),
  );
});
