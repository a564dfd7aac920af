import { readdirSync } from 'node:fs';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import type { CheckStatus } from '../../../observe/status/data/check-status.ts';
import { TestCluster } from '../../support/cluster.ts';
import { writeUnlogged } from '../../support/faults/unlogged.ts';
import { fetchWithToken } from '../../support/node-http.ts';
import { FULL } from '../../support/tier.ts';
import { eventually } from '../../support/wait.ts';

const SECRET_ROW = 'a value that only its owner may see';

describe.runIf(FULL)('the background check: alarms, elections and repairs', () => {
  let cluster: TestCluster;
  beforeAll(async () => {
    cluster = await TestCluster.start({
      config: '[check]\nmax_cpu_percent = 25\n[recovery]\ndiverged_data = "erase"\n',
    });
    await cluster.keepDifferences(/^s\.t$/);
    await cluster.sql(
      (await cluster.master()).rw,
      `CREATE DATABASE s; CREATE TABLE s.t (id VARCHAR(60) PRIMARY KEY, n INT); INSERT INTO s.t VALUES ('${SECRET_ROW}', 0)`,
    );
    await cluster.converged();
  });
  afterAll(() => cluster?.destroy());

  const differing = (...nodes: number[]): Promise<CheckStatus> =>
    cluster.untilCheck(`nodes ${nodes} differ`, (check) => check.differing.join() === nodes.toSorted().join());
  const roles = async (): Promise<[master: number, first: number, second: number]> => {
    const { master, nodes } = await cluster.converged();
    return [master, ...nodes.map(({ id }) => id).filter((id) => id !== master)] as [number, number, number];
  };
  const plant = (node: number, n: number): Promise<void> => writeUnlogged(cluster, node, `UPDATE s.t SET n = ${n}`);
  const values = (): Promise<unknown[]> =>
    Promise.all([1, 2, 3].map(async (id) => (await cluster.adminQuery(id, 'SELECT n FROM s.t'))[0]?.['n']));
  const setAside = (node: number): string[] =>
    readdirSync(cluster.nodeDir(node)).filter((name) => name.includes('set-aside'));
  const http = async (node: number, path: string): Promise<string> => {
    return (await fetchWithToken(cluster, (await cluster.node(node)).http, path)).text();
  };

  test('status, doctor, the page and the metrics say when the last pass ended', async () => {
    const { lastPass, differences, survivesFailover } = await cluster.nextPass();
    expect(lastPass).toMatchObject({ tables: 1, rows: 1, differences: 0, skipped: [] });
    expect({ differences, survivesFailover }).toEqual({ differences: [], survivesFailover: true });
    const line =
      /The last background comparison of the nodes ended at [\d-]+ [\d:]+Z and found no difference \(1 table and 1 row in /;
    const [, replica] = await roles();
    expect(await cluster.cli(['status'])).toMatch(line);
    expect(await cluster.cli(['doctor'])).toMatch(line);
    expect(await http(replica, '/page-data')).toMatch(line);
    expect(await http(replica, '/metrics')).toMatch(/^phxsql_check_pass_end_timestamp_seconds(\{.*\})? \d{10}/m);
  });

  test('automatic repair re-clones a replica and keeps its data, but only once for a table', async () => {
    const [former, master, replica] = await roles();
    await cluster.cli(['switchover', String(master), '--timeout', '60']);
    await cluster.healthy();
    await cluster.nextPass();
    await plant(replica, 1);
    await differing(replica);
    await cluster.nextPass();
    expect(setAside(replica)).toEqual([]);
    await cluster.cli(['config', 'set', 'check.repair=auto']);
    await cluster.untilCheck('the repair', ({ differences }) => differences.length === 0);
    await roles();
    expect(await values()).toEqual([0, 0, 0]);
    // This cluster erases diverged data otherwise.
    expect(setAside(replica)).toHaveLength(1);

    await plant(replica, 3);
    const { formerMasters, repair } = await differing(replica);
    expect(formerMasters).toEqual([former]);
    expect(repair).toMatchObject({ state: 'operator', why: `s.t differs again after the repair of node ${replica}` });
    await cluster.nextPass();
    await cluster.nextPass();
    expect((await values())[replica - 1]).toBe(3);
    await cluster.cli(['config', 'set', 'check.repair=off']);
    await plant(replica, 0);
    await differing();
  });

  test('a replica that differs raises an alarm everywhere, and is passed over at a switchover and a failover', async () => {
    const [master, wrong, right] = await roles();
    await plant(wrong, 4);
    await differing(wrong);
    const alarm = `Node ${wrong} differs from nodes ${[master, right].sort().join(' and ')} in s.t (its rows differ).`;
    const command = `\`phxsql repair --from ${master} --dir ${cluster.dir}\``;
    const status = await cluster.cli(['status']);
    expect(status).toContain('Writes work, but the nodes differ in s.t.');
    for (const text of [status, await cluster.refused('doctor'), await http(right, '/page-data')]) {
      expect(text).toContain(alarm);
      expect(text).toContain(command);
    }
    await eventually('the metric', async () => /^phxsql_check_node_differs\S* 1$/m.test(await http(wrong, '/metrics')));
    expect(await http(right, '/metrics')).toMatch(/^phxsql_check_node_differs\S* 0$/m);

    // It would otherwise come first in both cases.
    await cluster.cli(['member', 'set', String(wrong), '--election', 'prefer']);
    await cluster.cli(['switchover', '--timeout', '60']);
    expect((await roles())[0]).toBe(right);
    const { epoch } = await cluster.status();
    await cluster.killNode(right);
    await eventually('a failover', async () => (await cluster.status()).epoch > epoch);
    expect((await roles())[0]).not.toBe(wrong);
    expect((await cluster.status()).check?.differing).toEqual([wrong]);
    await cluster.cli(['member', 'set', String(wrong), '--election', 'neutral']);
  });

  test('an ordinary re-clone takes the master as its donor rather than a replica that differs', async () => {
    const [master, ...replicas] = await roles();
    const [wrong] = (await cluster.untilCheck('the alarm', ({ differing }) => differing.length === 1)).differing as [
      number,
    ];
    const other = replicas.find((node) => node !== wrong) as number;
    await cluster.cli(['node', 'restart', String(other), '--new-data', '--timeout', '180'], 240_000);
    expect((await cluster.agentReportAt((await cluster.node(other)).rpc))?.reclone?.donor).toBe(master);
    expect((await values())[other - 1]).toBe(0);
  });

  test('a switchover to it warns, and the command of the alarm then repairs the master from the former one', async () => {
    const [former] = await roles();
    const [wrong] = (await cluster.untilCheck('the alarm', ({ differing }) => differing.length === 1)).differing as [
      number,
    ];
    const { warning } = JSON.parse(
      await cluster.cli(['switchover', String(wrong), '--force', '--json', '--timeout', '60']),
    );
    expect(warning).toContain(`The data of node ${wrong} differs from that of node ${former}.`);
    await roles();
    await expect.poll(() => cluster.cli(['status'])).toMatch(`The master that wrote it has the data of nodes`);
    expect(JSON.parse(await cluster.cli(['repair', '--from', String(former), '--json'], 300_000))).toEqual({
      from: former,
      repaired: [wrong],
    });
    await cluster.untilCheck('the end of the alarm', ({ differences }) => differences.length === 0);
    expect((await roles())[0]).toBe(former);
    expect(await values()).toEqual([0, 0, 0]);
    expect(JSON.parse(await cluster.cli(['repair', '--from', String(former), '--json'])).repaired).toEqual([]);
  });

  test('if all replicas differ alike, one is elected only while the master stays away, and a repair from the master mends both', async () => {
    const [master, ...replicas] = await roles();
    for (const node of replicas) await plant(node, 5);
    await differing(...replicas);
    const { epoch } = await cluster.status();
    await cluster.killMysqld(master);
    await eventually('the next epoch', async () => (await cluster.status()).epoch > epoch);
    expect((await roles())[0]).toBe(master);

    expect(await cluster.refused('node', 'stop', String(master))).toContain('takes over only with phxsql switchover');
    await cluster.cli(['node', 'stop', String(master), '--force']);
    expect(replicas).toContain((await cluster.master()).id);
    await cluster.cli(['node', 'start', String(master)]);
    await roles();
    await differing(master);
    await cluster.cli(['repair', '--from', String(master)], 400_000);
    await cluster.untilCheck('the end of the alarm', ({ differences }) => differences.length === 0);
    expect(await values()).toEqual([0, 0, 0]);
    expect((await cluster.nextPass()).lastPass?.differences).toBe(0);
  });

  test('a repair refuses what cannot work, and no log, event or status holds a value of a row', async () => {
    expect(await cluster.refused('repair', '1', '--from', '1')).toContain('cannot be repaired from itself');
    expect(await cluster.refused('repair', '--from', '7')).toContain('There is no node 7');
    await cluster.cli(['config', 'set', 'recovery.reprovision=off']);
    const [master, replica] = await roles();
    expect(await cluster.refused('repair', String(replica), '--from', String(master))).toContain('reprovision is off');
    expect((await cluster.node(replica)).state).toBe('slave');
    const events = await cluster.cli(['events', '--kind', 'check']);
    expect(events).toContain('the nodes no longer differ in s.t');
    const logs = await cluster.cli(['logs', '--lines', '10000']);
    for (const text of [events, logs, await cluster.cli(['status', '--json'])]) expect(text).not.toContain(SECRET_ROW);
  });
});
