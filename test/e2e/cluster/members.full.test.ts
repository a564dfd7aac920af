import { copyFileSync, globSync, mkdirSync, mkdtempSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { nodeId } from '../../../base/brands.ts';
import type { NodeAddress } from '../../../base/topology.ts';
import type { MemberList } from '../../../cli/commands/member/list.ts';
import { existingCluster, nodeAt } from '../../../cli/local/cluster-dir.ts';
import { renderNodeConfig } from '../../../config/config-render.ts';
import { HOST_TLS } from '../../../config/pki/paths.ts';
import { processesWithConfig } from '../../../observe/pids/processes.ts';
import type { MemberKind } from '../../../proto/binlogsvr-types.ts';
import { kill, runToEnd, TestCluster } from '../../support/cluster.ts';
import { testMysqlInstall } from '../../support/mysqld.ts';
import { FULL } from '../../support/tier.ts';
import { eventually } from '../../support/wait.ts';
import { Writers } from '../../support/workloads/writers.ts';

const ADDED: readonly number[] = [4, 5];

describe.runIf(FULL)('nodes come and go under a 4-thread insert load', () => {
  let cluster: TestCluster;
  let writers: Writers;
  let hosts = '';

  beforeAll(async () => {
    cluster = await TestCluster.start();
    hosts = mkdtempSync(join(tmpdir(), 'phx-e2e-hosts-'));
    const { nodes } = await cluster.converged();
    writers = await Writers.start(
      cluster,
      4,
      nodes.map((node) => node.rw),
      'members.rows',
      20,
    );
  });
  afterAll(async () => {
    await writers?.stop();
    await cluster?.destroy();
    // Kill the nodes of the extra hosts, in case a test failed before it removed them.
    for (const { pid } of globSync(join(hosts, '*', 'node.toml')).flatMap(processesWithConfig)) kill(pid);
    rmSync(hosts, { recursive: true, force: true });
  });

  /** Runs `phxsql member ARGS --json`. It must cause no failover, and the writes must go on. */
  async function member(...args: readonly string[]): Promise<MemberList> {
    // The nodes that the writers started with may all have been removed by now.
    const before = await cluster.status();
    writers.turnTo(before.nodes.map(({ rw }) => rw));
    await writers.firstAckAfter(Date.now(), 10_000);
    const list = JSON.parse(
      await cluster.cli(['member', ...args, '--timeout', '120', '--json'], 125_000),
    ) as MemberList;
    await writers.firstAckAfter(Date.now(), 10_000);
    if (args[0] === 'remove' && args[1] === String(before.master))
      expect(JSON.parse(await cluster.cli(['status', '--last-failover', '--json'])).kind).toBe('switchover');
    else await expect.poll(() => cluster.status()).toMatchObject({ master: before.master, epoch: before.epoch });
    return list;
  }

  /** Returns a status in which this node has answered. On a busy machine a request may not reach it. */
  const told = (id: number) =>
    eventually(`node ${id} in the status`, async () => {
      const node = await cluster.node(id);
      return node.reachable && node;
    });
  const ids = (list: MemberList): readonly number[] => list.members.map(({ node }) => node);

  test.each(ADDED)('member add lets node %i join, vote, and serve reads through its own port', async (id) => {
    const list = await member('add');
    expect(list.members.at(-1)).toMatchObject({ node: id, kind: 'voter', voting: true });
    expect(list.voters).toBe(id);
    const status = await cluster.healthy();
    expect(status.nodes.map((node) => node.id)).toEqual(Array.from({ length: id }, (_, i) => i + 1));
    const added = await told(id);
    await servesReads(id);
    // Its read-write port leads to the master too.
    await cluster.sql(added.rw, 'CREATE DATABASE IF NOT EXISTS members_by_the_new');
  });

  /**
   * Writes the files that a separate host needs to start its node: the cluster's secret, certificates, and a
   * configuration that names a member.
   */
  async function hostFile(id: number, kind: MemberKind): Promise<string> {
    const home = join(hosts, String(id));
    mkdirSync(home);
    copyFileSync(join(cluster.dir, 'cluster.secret'), join(home, 'secret'));
    await cluster.cli(['ca', 'issue', '--node', String(id), '--host', '127.0.0.1', '--out', home]);
    await cluster.cli(['ca', 'issue', '--admin', '--out', home]);
    const { name, nodes, portOffset } = existingCluster(cluster.dir);
    const text = renderNodeConfig({
      cluster: name,
      node: nodeId(id),
      nodes: [nodes[0] as NodeAddress, nodeAt(id, portOffset)],
      join: { kind, election: 'neutral' },
      dataDir: 'data',
      secretFile: 'secret',
      rootPasswordFile: 'root.password',
      oneMachine: {
        mysqlInstallFile: join(cluster.dir, 'mysql.json'),
        mysqlTemplateDir: join(cluster.dir, 'template'),
      },
      tls: HOST_TLS,
      settings: {},
    });
    const file = join(home, 'node.toml');
    writeFileSync(file, text, { mode: 0o600 });
    return file;
  }

  /** Checks that the node's own MySQL answers on its read-only port, and has a row that was just written. */
  async function servesReads(id: number): Promise<void> {
    const { ro } = await told(id);
    const [own] = await cluster.adminQuery<{ uuid: string }>(id, 'SELECT @@server_uuid AS uuid');
    const [w, n] = ([...writers.acked].at(-1) as string).split(':');
    await eventually(`node ${id} has a new row`, async () => {
      const [read] = await cluster.sql<{ uuid: string; n: number }>(
        ro,
        'SELECT @@server_uuid AS uuid, COUNT(*) AS n FROM members.rows WHERE w = ? AND n = ?',
        [w, n],
      );
      expect(read?.uuid).toBe(own?.uuid);
      return read?.n === 1;
    });
  }

  /** Runs mysqldump on the node's read-only port while the load continues. */
  async function servesBackup(id: number): Promise<void> {
    const { ro } = await told(id);
    const acked = [...writers.acked];
    await eventually(`node ${id} has what was acknowledged`, async () => {
      const { lost } = await writers.check(id);
      return new Set(lost).isDisjointFrom(new Set(acked));
    });
    const [program = '', ...before] = (testMysqlInstall().mysqlbinlog ?? []).map((word) =>
      word.replace(/mysqlbinlog$/, 'mysqldump'),
    );
    const login = ['--no-defaults', `-h${ro.host}`, `-P${ro.port}`, '-uroot', '-ptest root password'];
    const dump = await runToEnd(program, [...before, ...login, '--single-transaction', 'members'], 60_000);
    expect(dump).toContain('SET @@GLOBAL.GTID_PURGED');
    const rows = new Set([...dump.matchAll(/\((\d+),(\d+),/g)].map(([, w, n]) => `${w}:${n}`));
    expect(acked.filter((row) => !rows.has(row))).toEqual([]);
  }

  test('a separate host joins as a witness with its configuration file, and leaves', async () => {
    const file = await hostFile(9, 'witness');
    const list = await member('add', '--config', file);
    expect(list.members.find(({ node }) => node === 9)).toMatchObject({ kind: 'witness', voting: true });
    const witness = await told(9);
    expect(witness).toMatchObject({ state: 'witness', reason: '', pids: { mysqld: null, agent: null } });
    // Its proxies lead to the master and to replicas, like those of any other node.
    await cluster.sql(witness.rw, 'CREATE DATABASE IF NOT EXISTS members_by_the_witness');
    await cluster.sql(witness.ro, 'SELECT COUNT(*) FROM members.rows');
    const after = await member('remove', '9', '--config', file);
    expect(ids(after)).toEqual([1, 2, 3, 4, 5]);
    await eventually(
      'its processes are gone',
      () => witness.pids.supervisor !== null && !isAlive(witness.pids.supervisor),
    );
  });

  test('member remove of the master switches over, stops its node and loses no acknowledged commit', async () => {
    const before = await cluster.healthy();
    const victim = before.nodes.find(({ id }) => id === before.master)!;
    const list = await member('remove', String(victim.id));
    expect(ids(list)).toEqual([1, 2, 3, ...ADDED].filter((id) => id !== victim.id));
    const after = await cluster.healthy();
    expect(after.epoch).toBeGreaterThan(before.epoch);
    expect(ids({ ...list })).toEqual(after.nodes.map(({ id }) => id));
    for (const pid of [victim.pids.supervisor, victim.pids.mysqld, ...victim.pids.proxy]) {
      expect(pid === null || isAlive(pid)).toBe(false);
    }
    expect(await writers.check(after.master as number)).toEqual({ lost: [], invented: [] });
  });

  test('member replace puts a new node in the place of a dead one', async () => {
    const before = await cluster.healthy();
    const dead = before.nodes.find(({ id }) => id !== before.master)!;
    // Its manager would start it again.
    const file = join(cluster.dir, `node-${dead.id}`, 'node.toml');
    renameSync(file, `${file}.gone`);
    await cluster.killNode(dead.id);
    const list = await member('replace', String(dead.id));
    expect(list.members.at(-1)).toMatchObject({ node: 6, kind: 'voter', voting: true });
    expect(ids(list)).not.toContain(dead.id);
    expect(list.voters).toBe(4);
    await cluster.healthy();
  });

  test('member remove shrinks the cluster from five nodes to three and loses no acknowledged commit', async () => {
    const { master, nodes } = await cluster.healthy();
    const victim = nodes.find(({ id }) => id !== master)!;
    const list = await member('remove', String(victim.id));
    expect(list).toMatchObject({ voters: 3, mayLose: 1 });
    const after = await cluster.healthy();
    expect(after.nodes).toHaveLength(3);
    expect(await writers.check(after.master as number)).toEqual({ lost: [], invented: [] });
  });

  test('a learner serves reads and backups, and has no vote', async () => {
    const list = await member('add', '--kind', 'learner');
    expect(list).toMatchObject({ voters: 3, mayLose: 1 });
    const learner = list.members.at(-1)!;
    expect(learner).toMatchObject({ kind: 'learner', voting: false });
    await servesReads(learner.node);
    await servesBackup(learner.node);
    const after = await member('remove', String(learner.node), '--delete-data');
    expect(ids(after)).not.toContain(learner.node);
  });

  test('on separate hosts, a voter joins with its configuration file, and another replaces it after it dies', async () => {
    const first = await member('add', '--config', await hostFile(8, 'voter'));
    expect(first).toMatchObject({ voters: 4 });
    expect(first.members.find(({ node }) => node === 8)).toMatchObject({ kind: 'voter', voting: true });
    await servesReads(8);
    await told(8);
    await cluster.killNode(8);
    const file = await hostFile(10, 'voter');
    const second = await member('replace', '8', '--config', file);
    expect(second).toMatchObject({ voters: 4 });
    expect(ids(second)).not.toContain(8);
    expect(second.members.find(({ node }) => node === 10)).toMatchObject({ kind: 'voter', voting: true });
    await servesReads(10);
    const { master } = await cluster.healthy();
    expect(await writers.check(master as number)).toEqual({ lost: [], invented: [] });
    const list = await member('remove', '10', '--config', file);
    expect(list).toMatchObject({ voters: 3 });
  });

  test('cluster stop and start resume with these members; all are equal and nothing acknowledged is lost', async () => {
    await writers.stop();
    const before = await cluster.converged();
    await cluster.cli(['cluster', 'stop']);
    await cluster.resume();
    const after = await cluster.converged();
    expect(after.nodes.map(({ id }) => id)).toEqual(before.nodes.map(({ id }) => id));
    for (const { id } of after.nodes) expect(await writers.check(id)).toEqual({ lost: [], invented: [] });
    await eventually('equal checksums', async () => new Set(await cluster.checksums('members')).size === 1);
    console.log(`rows acknowledged ${writers.acked.size}`);
  });
});

function isAlive(pid: number): boolean {
  try {
    return process.kill(pid, 0);
  } catch {
    return false;
  }
}
