// Interrupts the commands of a move at each of their steps, and repeats them.

import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import type { TestCluster } from '../../support/cluster.ts';
import { interruptions } from '../../support/interruptions.ts';
import { eventually } from '../../support/wait.ts';
import { initStandby, StockSource, statusOf, untilItHas } from '../standby/site.ts';

const KEEP = ['promote', '--stop-source-writes', '--keep-source', '--cluster-ca', 'none'];
const home = mkdtempSync(join(tmpdir(), 'phx-e2e-sites-'));
let source: StockSource;
let cluster: TestCluster;
let rows = 0;

beforeAll(async () => {
  source = await StockSource.make(home);
  await source.start();
  await source.populate();
  await source.allowFollowing();
  await source.server.query('GRANT SELECT, SHOW VIEW, TRIGGER, LOCK TABLES, EVENT ON *.* TO mover');
  cluster = await initStandby(join(home, 'cluster'), source.url, source.passwordFile);
  await cluster.resume();
  await untilItHas(cluster, await source.executed());
  const fixes = [...(await cluster.refused(...KEEP)).matchAll(/Fix: (.*)\.$/gm)].map(([, fix = '']) => fix);
  await source.server.query(...fixes.flatMap((fix) => fix.split('; ')));
});
afterAll(async () => {
  await cluster?.destroy();
  await source?.server.kill();
  rmSync(home, { recursive: true, force: true });
});

/** Calls `afterwards` each time that the command has finished, at once or when it was repeated. */
async function atEachStep(args: readonly string[], afterwards: (said: string) => Promise<void>): Promise<void> {
  for await (const { said, isLeft } of interruptions([...args, '--dir', cluster.dir])) {
    if (isLeft) await cluster.cli(args);
    await afterwards(said);
  }
}

const nextRow = (): string => `INSERT INTO shop.orders VALUES (0, ${++rows})`;

async function expectClusterFollows(): Promise<void> {
  await source.server.query(nextRow());
  await untilItHas(cluster, await source.executed());
}

async function expectServerFollows(): Promise<void> {
  await cluster.sql((await cluster.master()).rw, nextRow());
  await eventually('the old server has all rows', async () => {
    expect(await source.server.query('TABLE shop.orders')).toHaveLength(rows);
    return (await statusOf(cluster)).wayBack?.state === 'following';
  });
}

test('follow', async () => {
  await atEachStep(['follow', source.url, '--password-file', source.passwordFile], expectClusterFollows);
});

test('way-back resume', async () => {
  await cluster.cli(KEEP);
  await source.server.query('STOP REPLICA');
  await atEachStep(['way-back', 'resume'], async () => {
    await expectServerFollows();
    await source.server.query('STOP REPLICA');
  });
  await cluster.cli(['way-back', 'resume']);
});

test('swap', async () => {
  await atEachStep(['swap'], async () => {
    await expectClusterFollows();
    await cluster.cli(KEEP);
    await expectServerFollows();
  });
});

test('demote', async () => {
  await atEachStep(['demote'], async (said) => {
    expect((await statusOf(cluster)).standby, said).toBeDefined();
    await cluster.cli(['swap']);
    await expectClusterFollows();
    await cluster.cli(KEEP);
    await expectServerFollows();
  });
});

test('way-back end', async () => {
  const args = ['way-back', 'end'];
  // An ended way back cannot be set up again, so each run is the repetition of the one before.
  for await (const { said, isLeft } of interruptions([...args, '--dir', cluster.dir])) {
    const { wayBack, holds } = await statusOf(cluster);
    if (wayBack === undefined && holds.length === 0) break;
    expect(isLeft, said).toBe(true);
  }
  expect(await source.server.query('SHOW REPLICA STATUS')).toEqual([]);
});
