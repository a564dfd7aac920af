import { execFileSync } from 'node:child_process';
import { appendFileSync, globSync, readFileSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { gunzipSync } from 'node:zlib';
import { expect, test } from 'vitest';
import { configFileOf, secretFileOf } from '../../../cli/local/cluster-dir.ts';
import type { NodeState } from '../../../observe/status/status.ts';
import { program, TestCluster } from '../../support/cluster.ts';
import { writeUnlogged } from '../../support/faults/unlogged.ts';
import { eventually } from '../../support/wait.ts';

/** Every planted text contains this word. */
const PLANTED = 'zanzibar';
const ROW_KEY = '4111222233334444';
const CONFIG = `
[recovery]
reprovision = "off"

[mysqld]
report_password = "${PLANTED}-option"
`;

const read = (file: string): string => readFileSync(file, 'utf8');
const unpack = (archive: Buffer, name: string): string =>
  execFileSync('tar', ['-xzO', `phxsql-report/${name}`], { input: archive, encoding: 'utf8' });

test('a report holds no secrets, keys or row values, whether the cluster is up or down', async () => {
  await using cluster = await TestCluster.start({ config: CONFIG });
  cluster.expectDifferences();
  const { rw, id: master } = await cluster.master();
  await cluster.sql(rw, 'CREATE DATABASE shop; CREATE TABLE shop.t (id BIGINT, v CHAR(50), PRIMARY KEY (id, v))');
  await cluster.sql(rw, `CREATE USER ann IDENTIFIED BY '${PLANTED}-password'`);
  await cluster.converged();

  // One replica fails at a row, and the other at a statement of several lines.
  const [first, second] = (await cluster.replicas()) as [NodeState, NodeState];
  const insert = `INSERT INTO shop.t VALUES (${ROW_KEY}, '${PLANTED}''s row')`;
  const create = `CREATE TABLE shop.u (id INT PRIMARY KEY,\nv CHAR(50) DEFAULT '${PLANTED}-default')`;
  await writeUnlogged(cluster, first.id, insert);
  await writeUnlogged(cluster, second.id, create);
  await cluster.sql(rw, `${insert}; ${create}`);
  await expect(cluster.sql(rw, insert)).rejects.toThrow(PLANTED);
  const logOf = (id: number, name: string): string => join(cluster.nodeDir(id), 'log', `${name}.log`);
  await eventually('the logs quote the planted values', () =>
    [logOf(first.id, 'mysqld'), logOf(first.id, 'agent'), logOf(second.id, 'mysqld')].every((file) =>
      read(file).includes(PLANTED),
    ),
  );

  const keyFiles = globSync(join(cluster.nodeDir(master), '**', '*key.pem'));
  expect(keyFiles).not.toEqual([]);
  const secrets = [secretFileOf(cluster.dir), ...keyFiles].flatMap((file) => read(file).match(/[\w+/-]{32,}/g) ?? []);
  for (const name of ['mysqld', 'monitor', 'slow']) appendFileSync(logOf(first.id, name), `${secrets.join('\n')}\n`);
  const leaksOf = (archive: Buffer): readonly string[] => {
    const all = gunzipSync(archive).toString();
    return [PLANTED, Buffer.from(PLANTED).toString('hex'), ROW_KEY, ...secrets].filter((each) => all.includes(each));
  };
  const expectSafeAndUseful = (archive: Buffer): void => {
    expect(leaksOf(archive)).toEqual([]);
    expect(unpack(archive, 'contents.txt')).not.toMatch(/missing|slow\.log/);
    expect(unpack(archive, `node-${first.id}/mysqld.log`)).toContain('Duplicate entry […] for key');
    expect(unpack(archive, 'events.json')).toContain('"kind": "election"');
    expect(unpack(archive, 'doctor.json')).toContain('"level": "ok"');
    expect(unpack(archive, 'settings.json')).toContain('mysqld.report_password');
    expect(unpack(archive, 'versions.json')).toMatch(/"version": "\d+\./);
  };

  const file = join(cluster.dir, 'up.tar.gz');
  const listing = await cluster.cli(['report', '--out', file]);
  const up = readFileSync(file);
  expectSafeAndUseful(up);
  expect(listing).toContain(unpack(up, 'contents.txt'));
  expect(JSON.parse(unpack(up, 'status.json'))).toMatchObject({ master });
  expect(statSync(file).mode & 0o777).toBe(0o600);
  expect(await cluster.refused('report', '--out', file)).toContain('exists already');

  // A container names its configuration in the environment, and hands out the archive on stdout.
  await cluster.killAll();
  const config = configFileOf(cluster.dir, first.id);
  const env = { ...process.env, PHXSQL_CONFIG: config };
  const reportOfNode = (): Buffer =>
    execFileSync(process.execPath, [program(), 'report', '--out', '-'], { env, stdio: 'pipe' });
  const down = reportOfNode();
  expectSafeAndUseful(down);
  expect(JSON.parse(unpack(down, 'status.json'))).toMatchObject({ master: null });

  appendFileSync(config, `\n[hooks]\non_promote = "notify https://ann:${PLANTED}@example.com\n`);
  const invalid = reportOfNode();
  expect(leaksOf(invalid)).toEqual([]);
  expect(unpack(invalid, 'contents.txt')).toMatch(/missing:.*settings\.json/s);
});
