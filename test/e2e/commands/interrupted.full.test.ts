// Interrupts commands on a real cluster. test/unit/cli/interruption.test.ts does so at each of their steps.

import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { afterAll, beforeAll, expect, test } from 'vitest';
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
