// Runs the commands that need a second site or a lost majority, on servers that are hardened as in hardened.full.test.ts.

import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import { INTERNAL_ACCOUNTS, internalPassword } from '../../../base/accounts.ts';
import { TestCluster } from '../../support/cluster.ts';
import { createConnection } from '../../support/mysql-client.ts';
import { eventually } from '../../support/wait.ts';
import { insert, NODES, rollBack, rowsAt, snapshot, startNodes, stopNodes, TABLE } from '../history/disks.ts';
import { GTIDS, StockSource, statusOf, untilItHas } from '../standby/site.ts';
import { argumentsFor, secretOf, untilItFollows } from '../standby/two-sites.ts';
import { CONFIG, ELSEWHERE, startInRotation, typeOn } from './hardened.ts';

const home = mkdtempSync(join(tmpdir(), 'phx-hardened-'));
const typed: string[] = [];
afterAll(() => rmSync(home, { recursive: true, force: true }));

async function type(cluster: TestCluster, ...words: readonly string[]): Promise<void> {
  typed.push(words.join(' '));
  expect(await typeOn(cluster, words)).toBe(true);
}

/** The standby is hardened too, and is removed at the end of the test. */
async function standbyOf(name: string, source: readonly string[]): Promise<TestCluster> {
  const standby = TestCluster.at(join(home, name), TestCluster.nextOffset());
  const settings = join(home, 'settings.toml');
  writeFileSync(settings, CONFIG);
  await type(standby, 'init', '--follow', ...source, '--settings', settings, '--port-offset', String(standby.offset));
  onTestFinished(() => standby.destroy());
  await startInRotation(standby);
  return standby;
}

test('a hardened server is moved in, and kept as a way back', async () => {
  const source = await StockSource.make(home);
  onTestFinished(() => source.server.kill());
  await source.start([...GTIDS, '--require-secure-transport=ON']);
  await source.populate();
  await source.allowFollowing();
  await source.server.query(
    "INSTALL COMPONENT 'file://component_validate_password'",
    "CREATE USER root IDENTIFIED BY 'A-long-password-1'",
    'GRANT ALL ON *.* TO root WITH GRANT OPTION',
  );
  const given = [source.url, '--password-file', source.passwordFile];
  const cluster = await standbyOf('moved', given);
  await type(cluster, 'follow', ...given);
  const keep = ['promote', '--stop-source-writes', '--keep-source', '--cluster-ca', 'none'];
  const fixes = [...(await cluster.refused(...keep)).matchAll(/Fix: (.*)\.$/gm)].map(([, fix = '']) => fix);
  await source.server.query(...fixes.flatMap((fix) => fix.split('; ')));
  await type(cluster, ...keep);
  await type(cluster, 'way-back', 'resume');
  await eventually('the way back', async () => (await statusOf(cluster)).wayBack?.state === 'following');
  await type(cluster, 'swap');
  await type(cluster, ...keep);
  await type(cluster, 'way-back', 'end');
  expect(await source.server.query('SHOW REPLICA STATUS')).toEqual([]);
});

describe('a hardened cluster', () => {
  let near: TestCluster;
  let rows: number[];

  beforeAll(async () => {
    near = await TestCluster.start({ config: CONFIG, longLease: true });
    near.usesTls = true;
    await near.sql((await near.master()).rw, TABLE);
    rows = await insert(near, 1, 5);
    await near.converged();
    await near.cli(['cluster', 'stop']);
    for (const id of [2, 3]) snapshot(near, id);
    await startInRotation(near);
  });
  afterAll(() => near?.destroy());

  test('swaps with its standby and back, which then skips a transaction', async () => {
    const far = await standbyOf('far', await argumentsFor(near));
    await type(far, 'follow', ...(await argumentsFor(near)));
    await untilItFollows(far, near);
    await type(near, 'swap', ...(await argumentsFor(far)));
    await untilItFollows(near, far);
    await type(far, 'demote', ...(await argumentsFor(near)));
    await type(near, 'promote');
    await untilItFollows(far, near);
    const old = readFileSync(secretOf(far), 'utf8').split('\n')[1] ?? '';
    const login = { user: INTERNAL_ACCOUNTS.agent, password: internalPassword(old, 'agent') };
    const admin = await createConnection({ socketPath: await far.socketOf(1), ...login, multipleStatements: true });
    await admin.query('SET sql_log_bin = 0; INSERT INTO d.ledger VALUES (10)').finally(() => admin.destroy());
    rows.push(...(await insert(near, 10, 1)));
    const gtid = await eventually('the standby stops', async () => {
      return /applier error .*in transaction (\S+)/.exec((await statusOf(far)).standby?.error ?? '')?.[1];
    });
    await type(far, 'skip-transaction', gtid, '--discard-its-changes');
    await untilItHas(far, (await near.status()).gtid);
  });

  test('keeps the history of a minority', async () => {
    rows.push(...(await insert(near, 100, 5)));
    await near.converged();
    await stopNodes(near, NODES);
    for (const id of [2, 3]) rollBack(near, id);
    await startInRotation(near, async () => {
      await startNodes(near, [2, 3]);
      await insert(near, 200, 30);
      await startNodes(near, [1]);
      await eventually('two histories', async () =>
        (await near.status()).histories?.every(({ place }) => place === 'log'),
      );
    });
    await type(near, 'keep-history', '1', '--yes');
    await type(near, 'not-a-copy', '--yes');
    for (const { ro } of (await near.converged()).nodes) expect(await rowsAt(near, ro)).toEqual(rows);
  });

  test('goes on without a majority', async () => {
    await near.healthy();
    await stopNodes(near, [2, 3]);
    await eventually('no master', async () => (await near.status()).master === null);
    await type(near, 'force-quorum', '1', '--others-are-lost-for-ever');
    rows.push(...(await insert(near, 300, 1)));
    expect(await rowsAt(near, (await near.master()).rw)).toEqual(rows);
  });
});

test('has run all the commands that the other file leaves to it', () => {
  expect(ELSEWHERE.filter((name) => !typed.some((line) => `${line} `.startsWith(`${name} `)))).toEqual([]);
});
