// Runs `phxsql shards` on one cluster that is up and one that is not. The engine is not needed for that.

import { mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { planCluster, writeCluster, writeSecrets } from '../../../cli/local/cluster-dir.ts';
import { TestCluster } from '../../support/cluster.ts';
import { interruptions } from '../../support/interruptions.ts';
import { FULL } from '../../support/tier.ts';

describe.runIf(FULL)('phxsql shards', () => {
  let cluster: TestCluster;
  let home: string;
  beforeAll(async () => {
    cluster = await TestCluster.start();
    await cluster.converged();
    home = mkdtempSync(join(tmpdir(), 'phx-shards-'));
    writeFileSync(join(home, 'password'), 'a secret\n', { mode: 0o600 });
    mkdirSync(join(home, 'down'));
    writeSecrets(join(home, 'down'), undefined);
    writeCluster(join(home, 'down'), planCluster(3, TestCluster.nextOffset()));
  });
  afterAll(async () => {
    await cluster?.destroy();
    rmSync(home, { recursive: true, force: true });
  });

  /** Each of `places` is the line that says where a shard is. They are on lines 7, 12 and so on. */
  function fileWith(...places: readonly string[]): string {
    const head = 'database = "shop"\nuser = "shop"\npassword_file = "password"\ntables.t = "id"\n';
    const shards = places.map(
      (place, i) => `[[shards]]\nname = "s${i}"\n${place}\nmodulus = ${places.length}\nremainder = ${i}\n`,
    );
    writeFileSync(join(home, 'shards.toml'), head + shards.join(''));
    return join(home, 'shards.toml');
  }
  const running = (): string => `config = "${cluster.nodeDir(2)}/node.toml"`;

  test('status exits with 0 only if every shard accepts writes', async () => {
    const { shards } = JSON.parse(await cluster.cliAt(['shards', 'status', fileWith(running()), '--json']));
    expect(shards).toMatchObject([{ name: 's0', modulus: 1, status: { master: (await cluster.master()).id } }]);
    await expect(cluster.cliAt(['shards', 'status', fileWith(running(), 'dir = "down"')])).rejects.toMatchObject({
      code: 1,
      stdout: expect.stringMatching(/Writes work on 1 of 2 shards[\s\S]*s1 +key mod 2 = 1 +no writes/),
    });
  });

  test('config lists every node, and keeps the password private', async () => {
    const out = join(home, 'engine', 'conf');
    const file = fileWith(running(), 'dir = "down"');
    const printed = await cluster.cliAt(['shards', 'config', file, '--out', out, '--engine-name', 'e1', '--json']);
    expect(printed).not.toContain('a secret');
    const nodes = (await cluster.status()).nodes.map(({ rw }) => `${rw.host}:${rw.port}`);
    const config = readFileSync(join(out, 'config-shop.yaml'), 'utf8');
    expect(config).toContain(`phxsqlNodes=${nodes.join(',')}"`);
    expect(config).toContain('password: "a secret"');
    expect(readdirSync(out).map((name) => statSync(join(out, name)).mode & 0o777)).toEqual([
      0o600, 0o600, 0o600, 0o600,
    ]);
  });

  test('config leaves no mix of old and new files after Ctrl-C, and can be repeated', async () => {
    const out = join(home, 'interrupted');
    const args = (engine: string) => ['shards', 'config', fileWith(running()), '--out', out, '--engine-name', engine];
    const files = () => readdirSync(out).map((name) => [name, readFileSync(join(out, name), 'utf8')]);
    await cluster.cliAt(args('new'));
    const wanted = files();
    writeFileSync(join(home, 'password'), 'an old secret\n');
    await cluster.cliAt(args('old'));
    const old = files();
    expect(old).not.toEqual(wanted);
    writeFileSync(join(home, 'password'), 'a secret\n');
    for await (const { said, isLeft } of interruptions(args('new'))) {
      expect([old, wanted], said).toContainEqual(files());
      if (isLeft) await cluster.cliAt(args('new'));
      expect(files(), said).toEqual(wanted);
    }
  });

  test('a cluster that is missing or listed twice is reported with its line', async () => {
    const config = (file: string) => cluster.cliAt(['shards', 'config', file, '--out', join(home, 'never')]);
    await expect(config(fileWith('dir = "nowhere"'))).rejects.toThrow(/shards\[1\]\.dir: .*\[line 7: /);
    await expect(config(fileWith(running(), `dir = "${cluster.dir}"`))).rejects.toThrow(
      /is a node of shard s0 \[line 12: /,
    );
    expect(readdirSync(home)).not.toContain('never');
  });
});
