/** Mistakes in the configuration, and cluster-wide settings, on a real cluster. The tests share it and run in order. */

import { once } from 'node:events';
import { existsSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { type AddressInfo, createServer } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { kill, TestCluster } from '../../support/cluster.ts';
import { FULL } from '../../support/tier.ts';
import { eventually } from '../../support/wait.ts';

/** It passes mysqld's validation, and makes mysqld abort at startup. */
const BAD_ZONE = 'default_time_zone = Mars/Olympus';

describe.runIf(FULL)('settings of a cluster', () => {
  let cluster: TestCluster;
  const ids = [1, 2, 3];
  const fileOf = (id: number): string => join(cluster.nodeDir(id), 'node.toml');
  const variable = async (id: number, name: string): Promise<string> =>
    String((await cluster.adminQuery(id, `SELECT @@GLOBAL.${name} AS v`))[0]?.['v']);
  const everywhere = (name: string): Promise<string[]> => Promise.all(ids.map((id) => variable(id, name)));
  const mysqlds = async (): Promise<(number | null)[]> =>
    (await cluster.healthy()).nodes.map(({ pids }) => pids.mysqld);
  const setAside = (): string[] =>
    ids.flatMap((id) => readdirSync(cluster.nodeDir(id))).filter((name) => /aside/.test(name));
  /** Adds a line to [mysqld] of every node until the result is disposed of. */
  const editAll = (line: string): Disposable => {
    const before = ids.map((id) => [fileOf(id), readFileSync(fileOf(id), 'utf8')] as const);
    for (const [file, text] of before) writeFileSync(file, `${text}${line}\n`);
    return {
      [Symbol.dispose]: () => {
        for (const [file, text] of before) writeFileSync(file, text);
      },
    };
  };

  beforeAll(() => {
    cluster = TestCluster.at(mkdtempSync(join(tmpdir(), 'phx-e2e-')), TestCluster.nextOffset());
  });
  afterAll(() => cluster.destroy());

  test("a first start with bad settings shows mysqld's reason, and takes the corrected file", async () => {
    const file = `${cluster.dir}.settings.toml`;
    const start = ['cluster', 'start', '--detach', '--port-offset', String(cluster.offset), '--settings', file];
    writeFileSync(file, '[mysqld]\nmax_conections = 500\n');
    expect(await cluster.refused(...start)).toMatch(/did you mean max_connections\?.*line 2/);
    expect(readdirSync(cluster.dir)).toEqual([]);
    writeFileSync(file, `[mysqld]\n${BAD_ZONE}\n`);
    expect(await cluster.refused(...start)).toMatch(/does not start on any node.*Mars\/Olympus/);
    writeFileSync(file, '[mysqld]\nMAX_CONNECTIONS = 500\nbinlog_format = ROW\nvalidate_password.length = 12\n');
    await cluster.cli(start);
    expect(await everywhere('max_connections')).toEqual(['500', '500', '500']);
  });

  test('check and apply refuse what mysqld would, and restart nothing', async () => {
    const before = await mysqlds();
    for (const [line, message] of [
      ['lower_case_table_names = 1', /lower_case_table_names: cannot change from 0 to 1/],
      ['max_conections = 500', /unknown variable/],
    ] as const) {
      using _ = editAll(line);
      for (const command of ['check', 'apply']) expect(await cluster.refused('config', command)).toMatch(message);
    }
    expect(await mysqlds()).toEqual(before);
  });

  test('a rollout that fails stops at the first node and restores it', async () => {
    const before = await mysqlds();
    const good = ids.map((id) => readFileSync(fileOf(id), 'utf8'));
    using _ = editAll(BAD_ZONE);
    expect(await cluster.refused('config', 'apply')).toMatch(/Mars\/Olympus.*last good configuration again/s);
    const after = await mysqlds();
    const [restarted = 0, ...more] = ids.filter((id) => after[id - 1] !== before[id - 1]);
    expect(more).toEqual([]);
    expect(readFileSync(fileOf(restarted), 'utf8')).toBe(good[restarted - 1]);
    expect(readFileSync(`${fileOf(restarted)}.rejected`, 'utf8')).toContain(BAD_ZONE);
    expect((await cluster.status()).warnings).toEqual([]);
    expect(setAside()).toEqual([]);
  });

  test('a rollout also restores a node that does not come back for another reason', async () => {
    const { id, mysql } = (await cluster.replicas())[0]!;
    await using taken = createServer((socket) => socket.destroy());
    await once(taken.listen(0, '127.0.0.1'), 'listening');
    const good = readFileSync(fileOf(id), 'utf8');
    writeFileSync(
      fileOf(id),
      good.replace(`mysql = ${mysql.port}`, `mysql = ${(taken.address() as AddressInfo).port}`),
    );
    await expect(cluster.cliAt(['config', 'apply', '--config', fileOf(id), '--timeout', '30'])).rejects.toThrow(
      /not healthy yet.*last good configuration again/s,
    );
    expect(readFileSync(fileOf(id), 'utf8')).toBe(good);
    await cluster.healthy();
    expect(setAside()).toEqual([]);
  });

  test('a node that restarts by itself with a bad setting keeps its data, serves and warns', async () => {
    const [replica] = await cluster.replicas();
    using _ = editAll('lower_case_table_names = 1');
    kill(replica!.pids.supervisor);
    const warning = await eventually('a warning', async () => (await cluster.status()).warnings[0]);
    expect(warning).toMatch(/runs with the last good ones.*lower_case_table_names/);
    await cluster.healthy();
    expect(setAside()).toEqual([]);
  });

  test('config set needs no restart, reaches a node that was down, and can be unset', async () => {
    const down = (await cluster.replicas())[0]!.id;
    await cluster.cli(['node', 'stop', String(down)]);
    const { pids } = await cluster.master();
    const set = ['max_connections=700', 'mysqld.long-query-time=0.5', 'max_allowed_packet=1G', 'log.keep_hours=2d'];
    expect(await cluster.cli(['config', 'set', ...set])).toContain(`node ${down}: not serving`);
    const master = await cluster.master();
    expect([master.pids.mysqld, await variable(master.id, 'max_connections')]).toEqual([pids.mysqld, '700']);
    await cluster.cli(['node', 'start', String(down)]);
    await eventually('the setting', async () => (await variable(down, 'max_connections')) === '700');
    await eventually(
      'all in effect',
      async () => (await cluster.cli(['config', 'list'])).match(/in effect/g)?.length === 3,
    );
    expect(await everywhere('max_allowed_packet')).toEqual(ids.map(() => String(2 ** 30)));
    expect(await cluster.cli(['config', 'show'])).toMatch(/log\.keep_hours +48 +cluster/);
    await cluster.cli(['config', 'unset', 'max_connections', 'long_query_time']);
    expect(await everywhere('max_connections')).toEqual(['500', '500', '500']);
    expect((await everywhere('long_query_time')).map(Number)).toEqual([10, 10, 10]);
  });

  test('config set refuses a bad setting, or undoes it', async () => {
    const before = await cluster.cli(['config', 'list']);
    expect(await cluster.refused('config', 'set', 'max_conections=1')).toContain('did you mean max_connections?');
    expect(await cluster.refused('config', 'set', 'log.cap_gib=1')).toContain(
      'Nothing was changed: log.cap_gib: 1 must be more than keep_gib',
    );
    expect(await cluster.refused('config', 'set', 'default_time_zone=Mars/Olympus')).toMatch(/time zone.*undone/s);
    expect(await cluster.cli(['config', 'list'])).toBe(before);
  });

  test('a setting that needs a restart waits for one, and is stored in the log', async () => {
    expect(await cluster.cli(['config', 'set', 'back_log=77'])).toContain('needs a restart for mysqld.back_log');
    await cluster.cli(['cluster', 'stop']);
    const copy = join(cluster.nodeDir(1), 'run', 'cluster-settings.json');
    rmSync(copy);
    await cluster.resume();
    await eventually('the copy', async () => existsSync(copy));
    expect([await variable(2, 'back_log'), await variable(3, 'back_log')]).toEqual(['77', '77']);
    await eventually('the setting', async () => (await variable(1, 'max_allowed_packet')) === String(2 ** 30));
  });
});
