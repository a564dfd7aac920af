// An event does not run again on a master whose clock is behind that of the master which has run it.

import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { compileWallClock, WallClock } from '../../chaos/docker/wall-clock.ts';
import { TestCluster } from '../../support/cluster.ts';
import { FULL } from '../../support/tier.ts';
import { eventually } from '../../support/wait.ts';

const AHEAD_MS = 3_600_000;

test.runIf(FULL)('events wait for the clock of a crashed master, also after a restart of every mysqld', async () => {
  const dir = mkdtempSync(join(tmpdir(), 'phx-e2e-clock-'));
  onTestFinished(() => rmSync(dir, { recursive: true, force: true }));
  const clock = new WallClock(dir);
  const library = compileWallClock(dir) ?? expect.fail('This test needs a C compiler.');
  await using cluster = await TestCluster.start({ startEnv: WallClock.env(library, dir) });
  const sql = async (text: string): Promise<unknown[]> => await cluster.sql((await cluster.master()).rw, text);
  const create = (name: string, second: number): Promise<unknown> =>
    sql(`CREATE EVENT d.${name} ON SCHEDULE EVERY 1 DAY STARTS FROM_UNIXTIME(${second})
      DO INSERT INTO runs (name) VALUES ('${name}')`);
  const hasRun = (name: string): Promise<unknown> =>
    eventually(`a run of ${name}`, async () => (await sql(`SELECT 1 FROM d.runs WHERE name = '${name}'`))[0]);

  await sql('CREATE DATABASE d; CREATE TABLE d.runs (id SERIAL PRIMARY KEY, name TEXT)');
  const { master, nodes } = await cluster.healthy();
  clock.set(AHEAD_MS);
  const due = Math.floor((Date.now() + AHEAD_MS) / 1000) + 5;
  await create('daily', due);
  await hasRun('daily');
  // Without its mysqld's memory, a replica has only the log from which to learn the master's time.
  for (const { id } of nodes.filter((node) => node.id !== master)) await cluster.killMysqld(id);
  await cluster.killNode(master as number);
  const crashedAt = Math.ceil((Date.now() + AHEAD_MS) / 1000);
  clock.set(0);

  await eventually('the events wait', async () => (await cluster.cli(['events'])).includes('scheduled events wait'));
  await create('later', crashedAt + 5);
  clock.set((due - 3) * 1000 - Date.now());
  await hasRun('later');
  expect(await sql('SELECT name FROM d.runs ORDER BY id')).toEqual([{ name: 'daily' }, { name: 'later' }]);
});
