/** A standby at a second site follows another PhxSQL cluster. */
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { internalPassword } from '../../../base/accounts.ts';
import { TestCluster } from '../../support/cluster.ts';
import { FULL } from '../../support/tier.ts';
import { eventually } from '../../support/wait.ts';
import { Writers } from '../../support/workloads/writers.ts';
import { authorityOf, initStandby, secretFile, statusOf, untilItHas } from './site.ts';

describe.runIf(FULL)('a standby follows another PhxSQL cluster', () => {
  let home = '';
  let url = '';
  let source: TestCluster;
  let standby: TestCluster;
  let writers: Writers;

  beforeAll(async () => {
    home = mkdtempSync(join(tmpdir(), 'phx-e2e-second-site-'));
    source = await TestCluster.start();
    const ports = (await source.healthy()).nodes.map(({ rw }) => rw);
    url = `phxsql://${ports.map(({ host, port }) => `${host}:${port}`).join(',')}${authorityOf(source)}`;
    writers = await Writers.start(source, 2, ports, 'shop.orders', 50);
  });
  afterAll(async () => {
    await writers?.stop();
    await source?.destroy();
    await standby?.destroy();
    if (process.env['PHXSQL_TEST_KEEP'] !== '1') rmSync(home, { recursive: true, force: true });
  });

  const caughtUp = async (): Promise<void> => await untilItHas(standby, (await source.status()).gtid);
  const secretOf = (cluster: TestCluster): string => join(cluster.dir, 'cluster.secret');

  test('it copies the cluster under load, and has service accounts of its own', async () => {
    standby = await initStandby(join(home, 'standby'), url, secretOf(source));
    await standby.resume();
    await caughtUp();
    // Node 1 of both clusters has the same server id. The list of consumers is refreshed once a second.
    await eventually('the source lists the standby', async () => {
      expect((await statusOf(source)).consumers).toMatchObject([{ node: 1 }]);
      return true;
    });
    // The other nodes would clone with this account. Its password comes from the standby's secret.
    await eventually('the password of phxsql_clone differs from that of the source', async () => {
      const sql = "SELECT HEX(authentication_string) AS hash FROM mysql.user WHERE User = 'phxsql_clone'";
      expect(await standby.adminQuery(1, sql)).not.toEqual(await source.adminQuery(1, sql));
      return true;
    });
  });

  test('it is compared with the source under load, through an account there', async () => {
    const { rw } = await source.master();
    await source.sql(rw, "CREATE USER compares IDENTIFIED BY 'its password'");
    await source.sql(rw, 'GRANT SELECT, LOCK TABLES ON *.* TO compares');
    const given = ['verify', '--password-file', secretFile(home, 'compares.password', 'its password'), '--source'];
    const at = (port: number): string[] => [...given, `mysql://compares@127.0.0.1:${port}?ssl-mode=REQUIRED`];
    expect(await standby.refused('verify', '--source')).toContain('give --source mysql://USER@HOST:PORT');
    expect(await standby.cli(at(rw.port))).toContain('and found no difference');
    expect(await standby.refused(...at((await standby.master()).rw.port))).toContain(
      'the same server as that of the standby',
    );
  });

  test('it turns to another node of the source when the first one stops', async () => {
    await source.cli(['node', 'stop', '1']);
    await writers.firstAckAfter(Date.now(), 60_000);
    await caughtUp();
  });

  const untilPasswordFollowsFrom = (secret: string): Promise<boolean> =>
    eventually("the account has the standby's password", async () => {
      const login = { user: 'phxsql_verify', password: internalPassword(secret, 'verify') };
      (await standby.connect((await standby.master()).mysql, undefined, login)).destroy();
      return true;
    });

  test("it keeps its accounts when the source's are given new passwords", async () => {
    const { id } = await source.master();
    await source.adminQuery(id, "ALTER USER phxsql_verify IDENTIFIED BY 'new'");
    await caughtUp();
    await untilPasswordFollowsFrom(readFileSync(secretOf(standby), 'utf8').trim());
  });

  test("it can still read the source's password after its own secret was replaced", async () => {
    const next = 'n'.repeat(64);
    // `secret rotate` needs three nodes, so these are its last two steps by hand.
    for (const text of [`${next}\n${readFileSync(secretOf(standby), 'utf8')}`, `${next}\n`]) {
      await standby.cli(['cluster', 'stop']);
      writeFileSync(secretOf(standby), text);
      await standby.resume();
      await untilPasswordFollowsFrom(next);
      await writers.firstAckAfter(Date.now(), 60_000);
      await caughtUp();
    }
  });

  test('promote waits until the writes have ended, and the cluster then has every row', async () => {
    expect(await standby.refused('promote', '--when-read-only')).toContain('works only with a MySQL source');
    const promoted = standby.cli(['promote', '--json']);
    await writers.firstAckAfter(Date.now(), 60_000);
    await writers.stop();
    expect(JSON.parse(await promoted)).toMatchObject({ master: 1, missing: '', sourceIsReadOnly: false });
    const rows = await standby.adminQuery<{ id: string }>(1, "SELECT CONCAT(w, ':', n) AS id FROM shop.orders");
    const present = new Set(rows.map(({ id }) => id));
    expect([...writers.acked].filter((row) => !present.has(row))).toEqual([]);
    await standby.sql((await standby.master()).rw, "INSERT INTO shop.orders VALUES (-1, 0, '')");
    expect((await statusOf(standby)).standby).toBeUndefined();
  });
});
