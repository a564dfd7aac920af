// Tests the drain of each kind of planned change of master, and with failures in the middle of it.

import { spawn } from 'node:child_process';
import { once } from 'node:events';
import type { Socket } from 'node:net';
import type { Connection } from 'mysql2/promise';
import { afterAll, beforeAll, beforeEach, describe, expect, onTestFinished, test } from 'vitest';
import { shellWord } from '../../../base/text/wording.ts';
import { readJournal } from '../../../observe/journal/journal-file.ts';
import { allPids } from '../../../observe/pids/pids-file.ts';
import type { SwitchoverResult } from '../../../observe/status/request-switchover.ts';
import type { NodeState } from '../../../observe/status/status.ts';
import { BIN, type HostPort, kill, TestCluster } from '../../support/cluster.ts';
import { eventually, promisedWithin } from '../../support/wait.ts';
import { Transactions } from '../../support/workloads/transactions.ts';

let cluster: TestCluster;
let master: NodeState;
let successor: NodeState;
let third: NodeState;
let lastRow = 0;

beforeAll(async () => {
  cluster = await TestCluster.start({ config: '[proxy]\ndrain_ms = 3000\nworkers = 2' });
  await cluster.sql((await cluster.master()).rw, 'CREATE DATABASE d; CREATE TABLE d.t (id INT PRIMARY KEY)');
});
afterAll(() => cluster?.destroy());
beforeEach(async () => {
  const { nodes } = await cluster.converged();
  // Proxy workers that the previous test killed or froze may still be restarting.
  await eventually('every proxy', () => Promise.all(nodes.map(({ rw }) => cluster.sql(rw, 'SELECT 1'))));
  master = await cluster.master();
  [successor, third] = (await cluster.replicas()) as [NodeState, NodeState];
});

async function connect(at: HostPort): Promise<Connection> {
  const connection = await cluster.connect(at, 'd');
  onTestFinished(() => connection.destroy());
  return connection.on('error', () => {});
}

async function begin(at: HostPort): Promise<Connection> {
  const connection = await connect(at);
  lastRow += 1;
  await connection.query(`BEGIN; INSERT INTO t VALUES (${lastRow})`);
  return connection;
}

const hasLastRow = async (): Promise<boolean> =>
  (await cluster.sql(third.rw, `SELECT id FROM d.t WHERE id = ${lastRow}`)).length === 1;

const addressOf = (connection: Connection): string =>
  `127.0.0.1:${(connection as unknown as { connection: { stream: Socket } }).connection.stream.localPort}`;

async function switchover(drain: string): Promise<SwitchoverResult> {
  const output = await cluster
    .cli(['switchover', String(successor.id), '--drain', drain, '--timeout', '30', '--json'])
    .catch((error: { stdout: string }) => error.stdout);
  return JSON.parse(output) as SwitchoverResult;
}

/** Runs `meanwhile` once the drain has closed an idle connection. */
async function switchoverWith(meanwhile: () => unknown): Promise<SwitchoverResult> {
  const closed = once(await connect(third.rw), 'error');
  const result = switchover('60s');
  await Promise.race([closed, result]);
  await meanwhile();
  return await result;
}

/** Returns all that the command prints at a terminal, at which `answer` is typed if it asks. */
async function atTerminal(args: readonly string[], answer: string): Promise<string> {
  const words = [process.execPath, process.env['PHXSQL_TEST_PROGRAM'] ?? BIN, ...args, '--dir', cluster.dir];
  const child = spawn('script', ['-qec', words.map(shellWord).join(' '), '/dev/null']);
  let output = '';
  child.stdout.on('data', (chunk: Buffer) => {
    output += chunk;
    if (chunk.includes('(yes/no)')) child.stdin.write(`${answer}\n`);
  });
  const [status] = await once(child, 'close');
  return `${output}exit status ${status}`;
}

describe('a planned change of master', () => {
  test('names the sessions that outlast the drain, in its result and in the events', async () => {
    const [proxied, direct] = [await begin(third.rw), await begin(master.mysql)];
    const address = addressOf(proxied);
    const { result, drain } = await switchover('300ms');
    expect(result).toBe('done');
    expect(drain?.ended).toMatchObject([{ id: proxied.threadId, account: 'root', address }, { id: direct.threadId }]);
    expect(drain?.ended[0]?.ageMs).toBeGreaterThan(300);
    expect(await cluster.cli(['events'])).toContain(`account=root  address=${address}  ageMs=`);
    expect(await hasLastRow()).toBe(false);
  });

  test('waits for a transaction that bypasses the proxies, and records that time as a stop of writes', async () => {
    const direct = await begin(master.mysql);
    const result = await switchoverWith(() => direct.query('DO SLEEP(2); COMMIT'));
    expect(result).toMatchObject({ result: 'done', drain: { ended: [] } });
    const { facts } = await eventually('the record', async () =>
      (await readJournal(cluster.nodeDir(master.id), 0, 1000)).find(
        (entry) => entry.facts['state'] === 'resumed' && entry.facts['epoch'] === result.epoch,
      ),
    );
    expect(facts['cause']).toBe(`planned switchover from node ${master.id}`);
    expect(facts['stoppedMs']).toBeGreaterThan(1000);
    expect(await hasLastRow()).toBe(true);
  });

  test('asks at a terminal before it ends a long statement, unless --yes is given', async () => {
    const alter = async (): Promise<string> => {
      await begin(third.rw);
      const connection = await connect(third.rw);
      connection.query('ALTER TABLE t FORCE').catch(() => {});
      const sql = `SELECT 1 FROM information_schema.PROCESSLIST WHERE ID = ${connection.threadId} AND TIME > 1`;
      await eventually('a long ALTER', async () => (await cluster.sql(third.rw, sql)).length > 0);
      return `session ${connection.threadId} of root from ${addressOf(connection)}, running ALTER TABLE for`;
    };
    const session = await alter();
    for (const args of [['switchover'], ['node', 'restart', `${master.id}`], ['member', 'remove', `${master.id}`]]) {
      expect(await atTerminal(args, 'no')).toMatch(new RegExp(`${session}.*still the master.*exit status [1-9]`, 's'));
    }
    expect(await atTerminal(['maintenance', 'on', `${master.id}`], 'yes')).toContain(`Ended ${session}`);
    await cluster.cli(['maintenance', 'off', `${master.id}`]);
    const next = await alter();
    expect(await atTerminal(['switchover', '--yes', '--drain', '0'], 'no')).toContain(`Ended ${next}`);
  });

  test('interrupts no transaction when the master gets SIGTERM', async () => {
    await using transactions = await Transactions.start(cluster, [successor.rw, third.rw]);
    kill(master.pids.supervisor, 'SIGTERM');
    await promisedWithin(60_000, 'the end of the node', () => !cluster.owns(master.pids.supervisor ?? 0));
    await transactions.allCommit();
    expect(transactions.interrupted).toEqual([]);
  });
});

describe('a failure during the drain', () => {
  test('of a proxy worker does not hold up the switchover', async () => {
    await begin(third.rw);
    const { result, drain } = await switchoverWith(() => third.pids.proxy.map((pid) => kill(pid)));
    expect(result).toBe('done');
    expect(drain?.tookMs).toBeLessThan(60_000);
    expect(await hasLastRow()).toBe(false);
  });

  test('that freezes a proxy worker holds it up only until the limit', async () => {
    const open = await begin(third.rw);
    for (const pid of third.pids.proxy) kill(pid, 'SIGSTOP');
    const result = await switchover('200ms').finally(() => third.pids.proxy.map((pid) => kill(pid, 'SIGCONT')));
    expect(result.result).toBe('done');
    await expect(open.commit()).rejects.toThrow();
  });

  test.each(['node', 'mysqld'])("of the successor's %s ends no transaction", async (what) => {
    const open = await begin(third.rw);
    const pids = what === 'node' ? allPids(successor.pids) : [successor.pids.mysqld];
    const result = await switchoverWith(() => {
      // The supervisor could start mysqld again so soon that the switchover would go on.
      kill(successor.pids.supervisor, 'SIGSTOP');
      for (const pid of pids) kill(pid);
    }).finally(() => kill(successor.pids.supervisor, 'SIGCONT'));
    expect(result).toMatchObject({ result: 'refused', to: master.id, reason: expect.stringContaining('called off') });
    await open.commit();
    expect(await hasLastRow()).toBe(true);
  });

  test.each(['node', 'mysqld'])("of the master's %s becomes a failover", async (what) => {
    const open = await begin(third.rw);
    const pids = what === 'node' ? allPids(master.pids) : [master.pids.mysqld];
    await switchoverWith(() => pids.map((pid) => kill(pid)));
    await expect(open.commit()).rejects.toThrow();
    await eventually('a master without the row', async () => !(await hasLastRow()));
    await (await begin(third.rw)).commit();
    await cluster.converged();
    expect(new Set(await cluster.checksums('d')).size).toBe(1);
  });
});
