// Interrupts each way to begin a cluster at each of its steps, and repeats it.

import { cpSync, existsSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, beforeEach, expect, test } from 'vitest';
import { TestCluster } from '../../support/cluster.ts';
import { interruptions, type Run } from '../../support/interruptions.ts';
import { phxsql, StockSource } from '../standby/site.ts';

const home = mkdtempSync(join(tmpdir(), 'phx-e2e-init-'));
const dir = join(home, 'cluster');
const stopped = join(home, 'stopped');
const offset = TestCluster.nextOffset();
const where = ['--dir', dir, '--port-offset', String(offset)];
let source: StockSource;

beforeAll(async () => {
  source = await StockSource.make(home);
  await source.start();
  await source.populate();
  await source.allowFollowing();
  await source.server.query("CREATE USER root IDENTIFIED BY 'its own'", 'GRANT ALL ON *.* TO root');
  await source.server.query('INSERT INTO shop.orders VALUES (1, 1)');
  await source.server.stop();
  cpSync(source.server.datadir, stopped, { recursive: true });
  await source.start();
});
beforeEach(() => rmSync(dir, { recursive: true, force: true }));
afterAll(async () => {
  await source?.server.kill();
  rmSync(home, { recursive: true, force: true });
});

async function repeat(args: readonly string[], { said, isLeft }: Run): Promise<void> {
  if (!isLeft) return;
  const { code, stderr } = await phxsql(...args);
  expect(code, `${said}${stderr}`).toBe(0);
}

/** The directory is removed afterwards. */
function expectCluster({ said }: Run): void {
  for (const name of ['cluster.json', 'node-1/node.toml', 'node-1/adopted.json', 'node-1/mysql/shop/orders.ibd'])
    expect(existsSync(join(dir, name)), `${said}${name}`).toBe(true);
  rmSync(dir, { recursive: true });
}

test('init --hosts gives all hosts the same secret and authority', async () => {
  const out = join(home, 'hosts');
  const args = ['init', '--hosts', '127.0.0.1,127.0.0.2,127.0.0.3', '--out', out];
  for await (const run of interruptions(args)) {
    await repeat(args, run);
    for (const name of ['secret', 'root.password', 'ca.pem']) {
      const texts = ['ca', 'node-1', 'node-2', 'node-3'].map((each) => readFileSync(join(out, each, name), 'utf8'));
      expect(new Set(texts).size, run.said).toBe(1);
    }
    for (const id of [1, 2, 3])
      expect(readFileSync(join(out, `node-${id}`, 'node.toml'), 'utf8')).not.toContain('[join]');
    rmSync(out, { recursive: true });
  }
});

test('init --adopt leaves the server as it was, or goes on to its end', async () => {
  const datadir = join(home, 'adopted');
  const args = ['init', '--adopt', '--datadir', datadir, ...where];
  const ends = new Set<boolean>();
  cpSync(stopped, datadir, { recursive: true });
  for await (const run of interruptions(args)) {
    ends.add(run.isLeft);
    if (run.isLeft) {
      // The next run is the repetition.
      expect(readdirSync(datadir), run.said).toEqual(readdirSync(stopped));
      expect(existsSync(dir), run.said).toBe(false);
      continue;
    }
    expectCluster(run);
    cpSync(stopped, datadir, { recursive: true });
  }
  expect([...ends]).toEqual([true, false]);
});

test('init --from-copy leaves nothing, or has finished', async () => {
  await using origin = TestCluster.at(join(home, 'origin'), TestCluster.nextOffset());
  cpSync(stopped, join(home, 'original'), { recursive: true });
  await origin.cli(['init', '--adopt', '--datadir', join(home, 'original'), '--port-offset', String(origin.offset)]);
  await origin.resume();
  await origin.cli(['cluster', 'stop']);
  for await (const run of interruptions(['init', '--from-copy', origin.dir, ...where])) {
    if (run.isLeft) expect(existsSync(dir), run.said).toBe(false);
    else expectCluster(run);
  }
});

test('init --follow copies again, or goes on to its end', async () => {
  const args = ['init', '--follow', source.url, '--password-file', source.passwordFile, ...where];
  // Each run is the repetition of the one before.
  for await (const run of interruptions(args)) if (!run.isLeft) expectCluster(run);
});

test('cluster start does not offer its own password for the root of another server', async () => {
  await using standby = TestCluster.at(dir, offset);
  await standby.cliAt(['init', '--follow', source.url, '--password-file', source.passwordFile, ...where]);
  const start = async () => (await standby.exit(['cluster', 'start', '--detach', '--dir', dir], true)).text;
  expect(await start()).toMatch(/connect +mysql .* -u root -p\n.*as where the data came from/s);
  writeFileSync(join(dir, 'root.password'), 'its own\n');
  await standby.cli(['cluster', 'stop']);
  expect(await start()).toContain('MYSQL_PWD=');
});
