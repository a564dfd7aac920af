/** A cluster with partial_revokes ON keeps its behaviour until the operator switches it. */
import { rmSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { type HostPort, TestCluster } from '../../support/cluster.ts';
import { FULL } from '../../support/tier.ts';
import { eventually } from '../../support/wait.ts';

describe.runIf(FULL)('a cluster with partial_revokes ON', () => {
  let cluster: TestCluster;
  let rw: HostPort;
  beforeAll(async () => {
    cluster = await TestCluster.start({ config: '[server]\npartial_revokes = true\n' });
    rw = (await cluster.master()).rw;
    await cluster.sql(
      rw,
      `CREATE DATABASE my_db; CREATE TABLE my_db.t (id INT PRIMARY KEY); CREATE USER app, reader;
       GRANT ALL ON \`my\\_db\`.* TO app; GRANT SELECT ON *.* TO reader; REVOKE SELECT ON my_db.* FROM reader`,
    );
  });
  afterAll(() => cluster?.destroy());

  async function values(): Promise<unknown[]> {
    const { nodes } = await cluster.converged();
    const sql = 'SELECT @@partial_revokes AS enabled';
    return Promise.all(nodes.map(async ({ id }) => (await cluster.adminQuery(id, sql))[0]?.['enabled']));
  }

  async function appReads(at: HostPort): Promise<unknown> {
    const connection = await cluster.connect(at, undefined, { user: 'app', password: '' });
    return connection.query('SELECT * FROM my_db.t').finally(() => connection.destroy());
  }

  /** The node comes back with an empty data directory, and replays the log from its start. */
  async function wipeReplica(): Promise<void> {
    const [replica] = await cluster.replicas();
    await cluster.cli(['cluster', 'stop']);
    rmSync(join(cluster.nodeDir(replica!.id), 'mysql'), { recursive: true });
    await cluster.resume();
  }

  test('root cannot write schema mysql, and doctor lists the grant that has no effect', async () => {
    for (const statement of ['DELETE FROM mysql.user', 'CREATE TABLE mysql.mine (a INT)', 'UNINSTALL PLUGIN clone']) {
      await expect(cluster.sql(rw, statement), statement).rejects.toThrow(/denied/);
    }
    await expect(appReads(rw)).rejects.toMatchObject({ errno: 1142 });
    const said = await cluster.output('doctor');
    expect(said).toContain("partial_revokes is ON: 'app'@'%' on `my\\_db`.*");
  });

  test('all nodes have it ON after a restart, also one that replays the log', async () => {
    await wipeReplica();
    expect(await values()).toEqual([1, 1, 1]);
  });

  test("the switch is refused while the administrator's own partial revoke exists", async () => {
    expect(await cluster.refused('account', 'wildcards', 'enable', '--yes')).toContain(
      "'reader'@'%' on my_db (SELECT)",
    );
    await cluster.sql(rw, 'DROP USER reader');
  });

  test('without --yes the switch only shows what it would change', async () => {
    expect(JSON.parse(await cluster.cli(['account', 'wildcards', 'enable', '--json']))).toEqual({
      enabled: false,
      grants: [{ account: "'app'@'%'", pattern: 'my\\_db', ineffective: true, gains: ['my_db'] }],
      writers: ["'root'@'%'"],
    });
    expect(await values()).toEqual([1, 1, 1]);
  });

  test('after the switch the grant works on every node, also on one that replays the whole log', async () => {
    const allOff = (): Promise<unknown> =>
      eventually('OFF on all nodes', async () => (await values()).every((value) => value === 0));
    const { nodes } = await cluster.converged();
    for (const { mysql } of nodes) await expect(appReads(mysql)).rejects.toMatchObject({ errno: 1142 });
    await cluster.cli(['account', 'wildcards', 'enable', '--yes']);
    await allOff();
    for (const { mysql } of nodes) await eventually('app reads', () => appReads(mysql));
    await wipeReplica();
    await allOff();
    expect(await cluster.cli(['verify'])).toMatch(/1 table,[\s\S]*no difference/);
    expect(await cluster.cli(['events'])).not.toMatch(/repaired|cloning/);
  });
});
