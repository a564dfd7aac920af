import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:net';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import type { Finding } from '../../../cli/commands/doctor/finding.ts';
import { findProgram } from '../../../node/process/launcher.ts';
import type { MergedEntry } from '../../../observe/journal/merge.ts';
import { BIN, TestCluster } from '../../support/cluster.ts';
import { FULL } from '../../support/tier.ts';
import { eventually } from '../../support/wait.ts';

/** The commands with which an operator finds out what is wrong: status, doctor, events, logs and sql. */

const INTERNAL = /\bepoch\b|\binstance\b|\bballot\b|ECONN|Resolution note|\bslave\b/;
const PASSWORD = 'a "quoted" \\ pass#word';

describe.runIf(FULL)('diagnosing a cluster', () => {
  let cluster: TestCluster;
  beforeAll(async () => {
    cluster = await TestCluster.start({ startEnv: { PHXSQL_ROOT_PASSWORD: PASSWORD } });
    await cluster.healthy();
  });
  afterAll(() => cluster?.destroy());

  const configOf = (id: number): string => join(cluster.nodeDir(id), 'node.toml');
  const events = async (...args: string[]): Promise<MergedEntry[]> =>
    JSON.parse(await cluster.cli(['events', '--json', ...args]));
  /** Waits for the end of a period without writes that began after `since` and whose cause matches. */
  const outage = (since: Date, cause: RegExp): Promise<MergedEntry[]> =>
    eventually('the period in events', async () => {
      const all = await events('--since', since.toISOString(), '--kind', 'writes');
      const found = all.filter(({ facts }) => cause.test(String(facts['cause'])));
      if (found.some(({ facts }) => facts['state'] === 'resumed')) return found;
      throw new Error(all.map(({ what }) => what).join(' | '));
    });
  const start = (...args: string[]) => {
    const child = spawn(process.execPath, [process.env['PHXSQL_TEST_PROGRAM'] ?? BIN, ...args]);
    const run = { child, output: '' };
    for (const stream of [child.stdout, child.stderr]) stream.on('data', (data) => (run.output += data));
    onTestFinished(() => void child.kill());
    return run;
  };

  test('the first start is no failover', async () => {
    const kinds = (await events()).filter(({ facts }) => facts['epoch'] === 1).map(({ kind }) => kind);
    expect(kinds).toContain('election');
    expect(kinds).not.toContain('failover');
    const status = await cluster.cli(['cluster', 'status', '--timeout', '10']);
    expect(status).toContain('(first start of the cluster)');
    expect(status).not.toMatch(INTERNAL);
    expect(await cluster.cli(['status', '--verbose', '--timeout', '10'])).toContain('epoch 1');
    expect(await cluster.cli(['doctor'])).toMatch(/^\d+ checks passed(, \d+ warnings?)?$/m);
  });

  test('sql reaches the master or a replica, and no process shows the password', async () => {
    const sql = (...args: string[]) => cluster.cliAt(['sql', '--dir', cluster.dir, ...args, '--', '--batch', '-N']);
    expect(await sql('-e', 'CREATE DATABASE shop; SELECT @@super_read_only')).toBe('0\n');
    expect(await sql('--read-only', '-e', 'SELECT @@super_read_only')).toBe('1\n');
    await expect(sql('-e', 'SELECT nothing')).rejects.toMatchObject({ code: 1, stderr: expect.stringMatching(/1054/) });
    // Such a file gives the password without its last space today, and gave it with the space in release 0.1.0.
    const file = join(cluster.dir, 'app.password');
    writeFileSync(file, 'secret word \n', { mode: 0o600 });
    await sql('-e', "CREATE USER app IDENTIFIED BY 'secret word '");
    expect(await sql('-u', 'app', '--password-file', file, '-e', 'SELECT CURRENT_USER()')).toBe('app@%\n');
    const shell = start('sql', 'shop', '--config', configOf(2), '--', '--unbuffered');
    shell.child.stdin.write("SELECT DATABASE(); SHOW STATUS LIKE 'Ssl_version';\n");
    await eventually('its answer', () => {
      if (!/shop[\s\S]*TLSv/.test(shell.output)) throw new Error(shell.output);
      return true;
    });
    const { pid } = shell.child;
    const client = readFileSync(`/proc/${pid}/task/${pid}/children`, 'utf8').trim();
    expect(readFileSync(`/proc/${client}/cmdline`, 'utf8')).toContain('mysql');
    for (const file of ['cmdline', 'environ']) {
      expect(readFileSync(`/proc/${client}/${file}`, 'utf8')).not.toContain('pass#word');
    }
    shell.child.stdin.end();
    expect(await once(shell.child, 'exit')).toEqual([0, null]);
  });

  test.runIf(findProgram('mysql'))('sql uses the client in PATH if none came with the server', async () => {
    const file = join(cluster.dir, 'mysql.json');
    const install = readFileSync(file, 'utf8');
    onTestFinished(() => writeFileSync(file, install));
    writeFileSync(file, JSON.stringify({ ...JSON.parse(install), client: null }));
    expect(await cluster.cli(['sql', '-e', "SHOW STATUS LIKE 'Ssl_version'"])).toContain('TLSv');
  });

  test('logs follows a node on another host, and events records a switchover once', async () => {
    const { master } = await cluster.healthy();
    const next = master === 2 ? 3 : 2;
    const mysqld = await cluster.cli(['logs', '--node', 'node-2', '--process', 'mysqld']);
    expect(mysqld).toMatch(/Z {2}node 2 {2}mysqld .*ready for connections/);
    expect(mysqld).not.toMatch(/node [13] {2}|Z {2}node 2 {2}agent/);
    // With the configuration of node 1, the directory of any other node is unknown.
    const follow = start('logs', '--follow', '--lines', '1', '--node', String(next), '--config', configOf(1));
    await eventually('the first line', () => follow.output !== '');
    const since = new Date();
    expect(await cluster.cli(['switchover', `node-${next}`, '--timeout', '60'])).not.toMatch(INTERNAL);
    await eventually('the promotion in the log', () => /agent .*to=master/.test(follow.output));
    const found = await outage(since, /^planned switchover/);
    expect(found.map(({ facts }) => facts['state'])).toEqual(['stopped', 'resumed']);
    expect(found[1]?.facts).toMatchObject({ master: next, exact: true });
  });

  test('events gives the cause of a failover', async () => {
    const { master, epoch } = await cluster.healthy();
    const since = new Date();
    await cluster.killMysqld(master!);
    await eventually('a new master', async () => (await cluster.healthy()).epoch > epoch);
    const found = await outage(since, new RegExp(`^node ${master} stopped being the master: .*mysqld`));
    expect(found.map(({ facts }) => facts['state'])).toEqual(['stopped', 'resumed']);
  });

  test('a lost majority shows in status, doctor, sql and events', async () => {
    const { master } = await cluster.healthy();
    const others = ['1', '2', '3'].filter((id) => id !== String(master));
    const since = new Date();
    for (const id of others) await cluster.cli(['node', 'stop', id, '--force']);
    await eventually('the start of the period', async () =>
      (await events('--kind', 'writes')).some(({ what }) => what === 'writes stopped: only 1 of 3 voters is reachable'),
    );
    for (const command of ['status', 'doctor', 'sql']) {
      const text = await cluster.refused(command, ...(command === 'status' ? ['--timeout', '10'] : []));
      expect(text).toContain('Writes are stopped: only 1 of 3 voters is reachable.');
      expect(text).not.toMatch(INTERNAL);
      if (command !== 'sql')
        expect(text).toContain(`Start it with \`phxsql node start ${others[0]} --dir ${cluster.dir}\``);
    }
    expect(await cluster.cli(['logs', '--node', others[0]!, '--process', 'supervisor'])).toContain('stop');
    await Promise.all(others.map((id) => eventually(`node ${id}`, () => cluster.cli(['node', 'start', id]))));
    await cluster.healthy();
    const [stopped, resumed] = await outage(since, /^only 1 of 3/);
    expect(resumed?.facts['stoppedMs']).toBe(resumed!.at - stopped!.at);
  });

  test('events records a stop of the whole cluster', async () => {
    const { master } = await cluster.healthy();
    const since = new Date(Date.now() - 3000); // the start may be dated back by up to one lease
    await cluster.cli(['cluster', 'stop']);
    await cluster.resume();
    const found = await outage(since, /was stopped$/);
    expect(found.map(({ facts }) => facts['state'])).toEqual(['stopped', 'resumed']);
    expect(found[0]?.what).toBe(`writes stopped: the master, node ${master}, was stopped`);
  });

  test('events records a period in which every node was dead', async () => {
    await cluster.healthy();
    const since = new Date();
    await cluster.killAll();
    await cluster.resume();
    const [resumed] = await outage(since, /^the nodes were down/);
    expect(resumed?.what).toMatch(/^writes resumed after at most /);
    expect((await cluster.cli(['events'])).split('\n').filter((line) => INTERNAL.test(line))).toEqual([]);
  });

  /** Waits until doctor fails, and both reports the node and gives the cause from its logs. */
  const diagnosis = (id: number, cause: RegExp, ...where: string[]): Promise<Finding[]> =>
    eventually('the cause', async () => {
      const failed = await cluster.cliAt(['doctor', '--json', ...where]).catch((error) => error);
      const all: Finding[] = failed.code === 1 ? JSON.parse(failed.stdout) : [];
      const errors = all.filter(({ level, node }) => level === 'error' && node === id);
      if (errors.length > 1 && errors.some(({ check, what }) => check === 'start' && cause.test(what))) return all;
      throw new Error(JSON.stringify(errors));
    });

  test('doctor fails for a node that cannot start, and says why, on any host', async () => {
    const { master } = await cluster.healthy();
    const { id, mysql } = await cluster.node(master === 2 ? 3 : 2);
    await cluster.killMysqld(id);
    await using _occupant = await eventually('its port', async () => {
      const server = createServer((socket) => socket.destroy()).listen(mysql.port, mysql.host);
      await once(server, 'listening');
      return server;
    });
    const cause = /^mysqld cannot start: .*Address already in use/;
    expect(JSON.stringify(await diagnosis(id, cause, '--dir', cluster.dir))).not.toContain('firewall');
    await diagnosis(id, cause, '--config', configOf(1));

    writeFileSync(
      configOf(id),
      readFileSync(configOf(id), 'utf8').replace('[proxy]\n', '[proxy]\nmax_conections = 5\n'),
    );
    await cluster.killNode(id);
    await diagnosis(id, /^its supervisor process exited: .*max_conections/, '--dir', cluster.dir);
  });
});
