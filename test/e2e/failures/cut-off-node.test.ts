// Cuts nodes off from their peers but not from clients, and checks what they then say about themselves.

import { spawnSync } from 'node:child_process';
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import type { ClusterStatus } from '../../../observe/status/status.ts';
import { PartitionedCluster } from '../../support/faults/partitioned-cluster.ts';
import type { Said } from '../../support/hosts.ts';
import { namespaceObstacle } from '../../support/network-namespace.ts';
import { eventually } from '../../support/wait.ts';

const obstacle = namespaceObstacle() ?? (spawnSync('iptables-restore', ['-V']).error ? 'iptables is missing' : null);
const STANDBY = '--dir /var/lib/standby';

describe.runIf(obstacle === null)(`a node that is cut off ${obstacle ?? ''}`, () => {
  let cluster: PartitionedCluster;

  const until = <T>(what: string, probe: () => Promise<T>) => eventually(what, probe, { everyMs: 200 });
  const codeOf = async (id: number, path: string): Promise<number> => (await cluster.http(id, path)).code;
  const lagOf = async (id: number): Promise<number | null> =>
    JSON.parse((await cluster.http(id, '/replica')).body).lag_ms;
  const metric = async (id: number, name: string): Promise<number> =>
    Number((await cluster.http(id, '/metrics', `^phxsql_${name} `)).body.split(' ')[1]);
  const statusOf = async (id: number | null, flags = ''): Promise<ClusterStatus> =>
    JSON.parse((await cluster.phxsql(id, `status --json ${flags}`)).output);
  const mysql = (id: number, port: number, sql: string): string =>
    `MYSQL_PWD=$(cat prod/node-1/root.password) mysql --no-defaults -N -n -h db${id} -P ${port} -u root -e "${sql}"`;
  const read = (id: number, sql = 'SELECT @@hostname'): Promise<Said> => cluster.shell(null, mysql(id, 54322, sql));

  /** Heals the network, and returns the master and then the replicas. */
  async function healed(): Promise<readonly [number, number, number]> {
    await cluster.cut([]);
    for (const id of cluster.ids)
      await until(`node ${id}`, async () => (await codeOf(id, '/read-only?lag=1s')) === 200);
    const master = (await until('a master', async () => (await statusOf(1)).master)) as number;
    return [master, ...(cluster.ids.filter((id) => id !== master) as [number, number])];
  }

  beforeAll(async () => {
    const env = { PHXSQL_FLOW_KILL_BLOCKERS_AFTER_MS: '600000' };
    const servesOldRows = { ...env, PHXSQL_PROXY_READS_WITHOUT_MAJORITY: 'true' };
    cluster = await PartitionedCluster.start(3, [servesOldRows, servesOldRows, env]);
  });
  afterAll(() => cluster?.[Symbol.dispose]());

  test('a replica counts the time as lag, also after it has returned, until it has applied what it missed', async () => {
    const [master, replica, other] = await healed();
    await cluster.cut(cluster.linksOf(replica));
    const cutAt = Date.now();
    await until('/ready fails', async () => (await codeOf(replica, '/ready')) === 503);
    // A transaction that waited behind the lock would be a lag that the node knows of, and would close its port.
    await until('its own log is applied', async () => (await metric(replica, 'replication_lag_transactions')) === 0);
    // This reader will keep the applier from catching up after the partition.
    const lock = mysql(replica, 11111, 'LOCK TABLES timed.writes READ; SELECT CONNECTION_ID(); DO SLEEP(600)');
    await cluster.shell(null, `(${lock} > lock.id 2>&1 &)`);
    const holder = await until(
      'the lock',
      async () => Number((await cluster.shell(null, 'cat lock.id')).output) || null,
    );
    onTestFinished(async () => void (await cluster.shell(null, mysql(replica, 11111, `KILL ${holder}`))));

    expect(await codeOf(replica, '/replica?lag=500ms')).toBe(503);
    expect(await codeOf(replica, '/read-only?lag=500ms')).toBe(503);
    for (const path of ['/replica?lag=60m', '/ready?majority=optional', '/health', '/live'])
      expect(await codeOf(replica, path), path).toBe(200);
    expect(await metric(replica, 'replication_lag_known')).toBe(0);
    expect((await statusOf(replica)).nodes.find(({ id }) => id === replica)).toMatchObject({
      lagMs: null,
      cutOff: true,
    });
    await until('a lag beyond the limit', async () => (await metric(replica, 'replication_lag_seconds')) > 12);
    expect(await codeOf(replica, '/replica')).toBe(503);
    // The node cannot tell this from the loss of both others, so with reads_without_majority its port goes on serving.
    expect((await read(replica)).output).toContain(`db${replica}`);

    await cluster.cut([]);
    await until('the return', async () => (await metric(replica, 'replication_lag_known')) === 1);
    const missedMs = Date.now() - cutAt - 1000;
    expect(await lagOf(replica)).toBeGreaterThan(missedMs);
    const { lagMs, pids } = await eventually('the node in the status', async () =>
      (await statusOf(master)).nodes.find((node) => node.id === replica && node.lagMs !== null),
    );
    expect(lagMs).toBeGreaterThan(missedMs);
    await until('reads go elsewhere', async () => (await read(replica)).output.includes(`db${other}`));

    // A new process does not know how old the log in its store is.
    expect(await cluster.shell(replica, `kill -KILL ${pids.binlogsvr}`)).toMatchObject({ code: 0 });
    await until('a lag without a bound', async () => {
      const node = (await statusOf(master)).nodes.find(({ id }) => id === replica);
      return node?.serving && node.lagMs === null && node.lagAtLeastMs !== undefined;
    });
    expect([await codeOf(replica, '/replica?lag=60m'), await lagOf(replica)]).toEqual([503, null]);
    expect((await read(replica)).output).toContain(`db${other}`);
  });

  test('replicas stay in service without a master, and the former master gets ready only once', async () => {
    const [master, ...replicas] = await healed();
    await cluster.succeed(master, 'pause');
    await cluster.cut(cluster.linksOf(master));
    await until('/ready fails', async () => (await codeOf(master, '/ready')) === 503);
    const seen: string[] = [];
    const watch = async (isDone: () => Promise<boolean>, paths: readonly string[]): Promise<void> => {
      await until('the next phase', async () => {
        for (const id of replicas)
          for (const path of paths) expect.soft(await codeOf(id, path), `${path} of node ${id}`).toBe(200);
        const { code, body } = await cluster.http(master, '/ready');
        const answer = `${code} ${JSON.parse(body).state}`;
        if (seen.at(-1) !== answer) seen.push(answer);
        return await isDone();
      });
    };
    await watch(async () => (await metric(replicas[0], 'lease_age_seconds')) > 11, ['/ready', '/replica']);
    expect(await lagOf(replicas[0])).toBe(0);
    expect((await read(replicas[0])).output).toContain(`db${replicas[0]}`);
    const resumedAt = Date.now();
    await cluster.succeed(replicas[0], 'resume');
    await watch(async () => cluster.writesSince(resumedAt).length > 0, []);
    await cluster.cut([]);
    await watch(
      async () => (await codeOf(master, '/replica?lag=1s')) === 200 && seen.at(-1) === '200 replica',
      ['/ready'],
    );
    expect(
      seen.filter((answer) => answer.startsWith('200')),
      seen.join(),
    ).toEqual(['200 replica']);
  });

  test('without any majority a replica serves reads only with reads_without_majority', async () => {
    if ((await healed())[0] === 3) await cluster.succeed(3, 'switchover 1 --yes');
    const [, replica] = await healed();
    await cluster.cut([...cluster.linksOf(replica), ...cluster.linksOf(3)]);
    await until('node 3 refuses', async () => (await read(3)).output.includes('1053'));
    await until('a lag beyond the limit', async () => (await codeOf(replica, '/replica?lag=11s')) === 503);
    expect((await read(replica)).output).toContain(`db${replica}`);
  });

  test('a standby leaves a node of its source that is cut off, and promote does not believe that node', async () => {
    const [master, replica] = await healed();
    const url = (...ids: number[]): string =>
      `phxsql://${ids.map((id) => `db${id}`).join()}?ssl-ca=prod/node-1/ca.pem --password-file prod/node-1/secret ${STANDBY}`;
    const standby = async () => (await statusOf(null, STANDBY)).standby;
    await cluster.succeed(null, `init --follow ${url(replica, master)}`);
    await cluster.succeed(null, `cluster start --detach ${STANDBY}`);
    await until('the standby follows', async () => (await standby())?.state === 'following');
    await cluster.cut(cluster.linksOf(replica));
    await until('the standby moves on', async () =>
      (await statusOf(master, '--timeout 1')).consumers.some(({ node }) => node === master),
    );
    await until('the standby follows', async () => (await standby())?.state === 'following');

    await cluster.shell(
      null,
      `iptables -w -A OUTPUT -d db${master} -p tcp --dport 6000 -j REJECT --reject-with tcp-reset`,
    );
    const { code, output } = await cluster.phxsql(null, `promote --timeout 1 ${STANDBY}`);
    expect([code, output]).toEqual([1, expect.stringContaining('are cut off from its majority')]);
    expect(await cluster.succeed(null, `promote --force ${STANDBY}`)).toContain(
      'It is not known which transactions it lacks',
    );
  });
});
