import { existsSync, mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import type { Finding } from '../../../cli/commands/doctor/finding.ts';
import type { MergedEntry } from '../../../observe/journal/merge.ts';
import { TestCluster } from '../../support/cluster.ts';
import { FULL } from '../../support/tier.ts';
import { eventually } from '../../support/wait.ts';

/** A node whose mysqld cannot start must not clone again and again. */

/**
 * While the file `copy-job` is in a node's directory, this leaves a copy of a tablespace in the data directory before
 * each start, as a misguided backup job might. InnoDB then refuses to start with any data that has this table.
 */
const COPY_JOB = 'if [ -e ../copy-job ] && [ -e shop/t.ibd ]; then cp shop/t.ibd shop/t.old.ibd; fi; exec "$@"';
const CAUSE = /Multiple files found for the same tablespace ID: .*shop\/t\.old\.ibd/;

describe.runIf(FULL)('a node whose mysqld does not start', () => {
  let cluster: TestCluster;
  let id: number;
  let dir: string;
  beforeAll(async () => {
    cluster = await TestCluster.start();
    const master = await cluster.master();
    await cluster.sql(
      master.rw,
      'CREATE DATABASE shop; CREATE TABLE shop.t (id INT PRIMARY KEY); INSERT INTO shop.t VALUES (1)',
    );
    await cluster.converged();
    id = master.id === 3 ? 2 : 3;
    dir = cluster.nodeDir(id);
    const file = join(cluster.dir, 'mysql.json');
    const install = JSON.parse(readFileSync(file, 'utf8'));
    writeFileSync(file, JSON.stringify({ ...install, command: ['/bin/sh', '-c', COPY_JOB, 'sh', ...install.command] }));
    await cluster.cli(['node', 'restart', String(id)]);
    await cluster.converged();
  });
  afterAll(() => cluster?.destroy());

  const cloneEvents = async (): Promise<string[]> => {
    const entries: MergedEntry[] = JSON.parse(await cluster.cli(['events', '--json', '--kind', 'reprovision']));
    return entries.map(({ what }) => what);
  };
  const setAside = (): string[] => readdirSync(dir).filter((name) => name.startsWith('mysql.set-aside-'));
  const logged = (message: string): number => readFileSync(join(dir, 'log', 'agent.log'), 'utf8').split(message).length;
  const starts = (): number => logged('"starting mysqld"');
  const refusals = (): number => logged('"reclone: not yet"');
  const says = (reason: RegExp): Promise<string> =>
    eventually(`the status says ${reason}`, async () => {
      const node = await cluster.node(id);
      if (reason.test(node.reason)) return node.reason;
      throw new Error(node.reason);
    });

  test('keeps its data if it cannot write its PID file, and shows that during each attempt', async () => {
    const path = join(dir, 'run', 'mysqld.pid');
    rmSync(path);
    mkdirSync(path);
    const reasons = new Set<string>();
    await cluster.killMysqld(id);
    await says(/the data is kept/);
    // The node would decide about its data after the third start.
    const before = starts();
    await eventually(
      'four more starts',
      async () => {
        reasons.add((await cluster.node(id)).reason);
        return starts() >= before + 4;
      },
      { everyMs: 200 },
    );
    expect([...reasons].filter((reason) => !/mysqld\.pid.*the data is kept/.test(reason))).toEqual([]);
    expect(await cloneEvents()).toEqual([]);
    rmSync(path, { recursive: true });
    await cluster.converged();
    expect(setAside()).toEqual([]);
  });

  test('clones once, stops when the copy fails in the same way, and recovers when the cause is removed', async () => {
    writeFileSync(join(dir, 'copy-job'), '');
    await cluster.killMysqld(id);
    expect(await says(/has stopped cloning/)).toMatch(CAUSE);
    const stopped = await cloneEvents();
    expect(stopped.filter((what) => what === 'cloned')).toHaveLength(1);
    expect(stopped.at(-1)).toMatch(/^a fresh copy fails in the same way/);

    // The node looks at its situation again every two seconds, and comes to the same result.
    const before = refusals();
    await eventually('two more looks', () => refusals() >= before + 2);
    const status = await cluster.cli(['status', '--timeout', '10']);
    expect(status).toMatch(CAUSE);
    expect(status).toContain('has stopped cloning');
    const findings: Finding[] = JSON.parse(await cluster.refused('doctor', '--json'));
    const errors = findings.filter(({ level, node }) => level === 'error' && node === id).map(({ what }) => what);
    expect(errors).toEqual([expect.stringMatching(new RegExp(`${CAUSE.source}.*has stopped cloning`))]);
    expect(await cloneEvents()).toEqual(stopped);
    const kept = setAside();
    expect(kept.map((folder) => existsSync(join(dir, folder, 'shop', 't.ibd')))).toEqual([true]);
    await cluster.sql((await cluster.master()).rw, 'INSERT INTO shop.t VALUES (2)');

    rmSync(join(dir, 'copy-job'));
    await cluster.cli(['node', 'restart', String(id)]);
    await cluster.converged();
    expect(await cluster.adminQuery(id, 'SELECT id FROM shop.t')).toEqual([{ id: 1 }, { id: 2 }]);
    expect((await cloneEvents()).slice(stopped.length)).toEqual(['cloning', 'cloned', 'the re-clone has finished']);
    expect(setAside()).toEqual(kept);
    expect(await cluster.cli(['doctor'])).toMatch(/^\d+ checks passed(, \d+ warnings?)?$/m);
  });
});
