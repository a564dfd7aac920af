import type { Connection } from 'mysql2/promise';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import type { LastFailover } from '../../../observe/status/last-failover.ts';
import type { NodeState } from '../../../observe/status/status.ts';
import { kill, TestCluster } from '../../support/cluster.ts';
import { type Fault, GreyFaults } from '../../support/faults/grey.ts';
import { FULL } from '../../support/tier.ts';
import { eventually, FAILOVER_MS, promisedWithin } from '../../support/wait.ts';
import { Crowd } from '../../support/workloads/crowd.ts';
import { Writers } from '../../support/workloads/writers.ts';

/** The bounds of docs/RECOVERY.md, "Grey failures". */
const LEASE_ENDS_MS_MAX = 8_000;
const PROXY_REPLACED_MS_MAX = 10_000;
const SUPERVISOR_ENDED_MS_MAX = 40_000;
const READERS_END_MS_MAX = 12_000;
const UNKILLABLE_MS_MAX = 10_000;
const MAX_CONNECTIONS = 40;

/** Fewer than that is enough to fill them up. */
const GREEDY = MAX_CONNECTIONS + 10;

describe.runIf(FULL)('a master that runs but does not work', () => {
  let cluster: TestCluster;
  let writers: Writers;
  let grey: GreyFaults;

  beforeAll(async () => {
    cluster = await TestCluster.start({ config: `[mysqld]\nmax_connections = ${MAX_CONNECTIONS}` });
    const { nodes } = await cluster.converged();
    const ports = nodes.map((node) => node.rw);
    writers = await Writers.start(cluster, 3, ports, 'grey.acked', 10);
    grey = new GreyFaults(cluster, () => writers);
  });
  afterAll(async () => {
    await writers?.stop();
    await cluster?.destroy();
  });

  type Pick = (pids: NodeState['pids']) => number | null;
  const frozen = (pick: Pick): Fault => ({ inflict: ({ pids }) => kill(pick(pids), 'SIGSTOP') });
  const frozenAndThawed = (pick: Pick): Fault => ({
    ...frozen(pick),
    heal: ({ pids }) => kill(pick(pids), 'SIGCONT'),
  });

  test('the cluster fails over when its mysqld gets SIGSTOP', async () => {
    await grey.failsOver(
      'mysqld frozen',
      LEASE_ENDS_MS_MAX,
      frozen(({ mysqld }) => mysqld),
    );
    // The account of the failover includes the time that clients waited before any node reacted.
    const { accounts } = JSON.parse(await cluster.cli(['status', '--last-failover', '--json'])) as LastFailover;
    expect(accounts.find(({ side }) => side === 'former')?.ms).toMatchObject({ 'trouble began': 0 });
    expect(accounts.find(({ side }) => side === 'former')?.ms['detected']).toBeGreaterThan(1000);
  });

  test('the cluster fails over when its agent gets SIGSTOP, and the agent rejoins when it resumes', async () => {
    await grey.failsOver(
      'agent frozen',
      LEASE_ENDS_MS_MAX,
      frozenAndThawed(({ agent }) => agent),
    );
  });

  test('the supervisor replaces an agent that stays frozen', async () => {
    const after = await grey.failsOver(
      'agent frozen for good',
      LEASE_ENDS_MS_MAX,
      frozen(({ agent }) => agent),
    );
    expect(after.nodes.every(({ pids }) => pids.agent !== null)).toBe(true);
  });

  test('the cluster fails over when its binlogsvr and sync get SIGSTOP, and they rejoin when they resume', async () => {
    await grey.failsOver(
      'binlogsvr frozen',
      LEASE_ENDS_MS_MAX,
      frozenAndThawed(({ binlogsvr }) => binlogsvr),
    );
  });

  test('the supervisor replaces a binlogsvr that stays frozen', async () => {
    await grey.failsOver(
      'binlogsvr frozen for good',
      LEASE_ENDS_MS_MAX,
      frozen(({ binlogsvr }) => binlogsvr),
    );
  });

  test('a frozen proxy is replaced, and no other node notices', async () => {
    const { before, master } = await grey.victim();
    for (const pid of master.pids.proxy) kill(pid, 'SIGSTOP');
    const began = Date.now();
    // Of those that hang, and of those that come anew: all of them at this node's port.
    await promisedWithin(PROXY_REPLACED_MS_MAX, 'a write through the port of the frozen proxy', async () => {
      await cluster.sql(master.rw, 'SELECT 1');
      return true;
    });
    console.log(`proxy frozen: replaced after ${Date.now() - began} ms (at most ${PROXY_REPLACED_MS_MAX})`);
    const after = await grey.comesBack(master.id);
    expect(after.epoch).toBe(before.epoch);
    const now = after.nodes.find(({ id }) => id === master.id)!;
    expect(now.pids.proxy.filter((pid) => master.pids.proxy.includes(pid))).toEqual([]);
    expect(now.pids.mysqld).toBe(master.pids.mysqld);
  });

  test('a node whose supervisor is frozen ends and starts again', async () => {
    const { master } = await grey.victim();
    kill(master.pids.supervisor, 'SIGSTOP');
    await promisedWithin(SUPERVISOR_ENDED_MS_MAX, 'another supervisor', async () => {
      const { supervisor } = (await cluster.node(master.id)).pids;
      return supervisor !== null && supervisor !== master.pids.supervisor;
    });
    await writers.firstAckAfter(Date.now(), 10_000);
    await grey.comesBack(master.id);
  });

  test('when clients have used up its connections, they get error 1040 but the processes of PhxSQL do not', async () => {
    const { before, master } = await grey.victim();
    await using crowd = new Crowd(cluster, master.rw, GREEDY);
    await eventually('mysqld refuses clients', () => crowd.refused.some((error) => /1040|Too many/.test(error)));
    await writers.firstAckAfter(Date.now(), 10_000);
    await eventually('the status says so', async () =>
      (await cluster.status()).warnings.some((said) => /mysqld refused \d+ connections.*max_connections/.test(said)),
    );

    kill(master.pids.agent);
    await eventually('another agent, of the same master', async () => {
      const node = await cluster.node(master.id);
      if (node.pids.agent !== null && node.pids.agent !== master.pids.agent && node.state === 'master') return true;
      throw new Error(`${node.state} ${node.reason}`);
    });
    await writers.firstAckAfter(Date.now(), 10_000);
    const held = await cluster.status();
    expect(held).toMatchObject({ master: master.id, epoch: before.epoch });
    expect(await cluster.node(master.id)).toMatchObject({ pids: { mysqld: master.pids.mysqld } });

    // sync's connections are gone with it, and clients take what becomes free.
    kill(master.pids.binlogsvr);
    await writers.firstAckAfter(Date.now() + 500, 20_000);
    await cluster.cli(['switchover'], 60_000);
    await writers.firstAckAfter(Date.now(), 10_000);
    await crowd[Symbol.asyncDispose]();
    await grey.comesBack(master.id);
  });

  test('a mysqld whose statement ignores KILL is killed when the node stops being master', async () => {
    await cluster.sql((await cluster.healthyMaster()).rw, 'CREATE TABLE IF NOT EXISTS grey.slow (v INT)');
    const { before, master } = await grey.victim();
    // This uses the agent's account, whose sessions are never killed.
    const holder = await cluster.admin(master.id);
    holder.on('error', () => {});
    const held = holder.query('INSERT INTO grey.slow SELECT SLEEP(600)').then(
      () => 'ended',
      (error: Error) => error.message,
    );
    kill(master.pids.agent, 'SIGSTOP');
    try {
      await promisedWithin(FAILOVER_MS, 'another master', async () => {
        const { epoch, master: now } = await cluster.status();
        return epoch > before.epoch && now !== null;
      });
    } finally {
      kill(master.pids.agent, 'SIGCONT');
    }
    const thawed = Date.now();
    expect(await held).toMatch(/closed|lost/i);
    expect(Date.now() - thawed).toBeLessThan(UNKILLABLE_MS_MAX);
    holder.destroy();
    await grey.comesBack(master.id);
  });

  test('a master is elected although readers block the appliers of both replicas', async () => {
    await cluster.sql((await cluster.master()).rw, 'CREATE TABLE IF NOT EXISTS grey.blocked (v INT)');
    const readers: Connection[] = [];
    const block = async (master: NodeState): Promise<void> => {
      for (const { id, mysql } of (await cluster.healthy()).nodes) {
        if (id === master.id) continue;
        // A former master has to be a replica for the takeover time before it admits readers.
        const reader = await eventually(`node ${id} takes readers`, () => cluster.connect(mysql));
        reader.on('error', () => {});
        await eventually(`node ${id} has the table`, () => reader.query('LOCK TABLES grey.blocked READ'));
        readers.push(reader);
      }
      await cluster.sql(master.rw, 'ALTER TABLE grey.blocked ADD COLUMN w INT');
    };
    const signal = ({ pids: { supervisor, binlogsvr, agent, mysqld } }: NodeState, name: NodeJS.Signals): void => {
      for (const pid of [supervisor, binlogsvr, agent, mysqld]) kill(pid, name);
    };
    await grey.failsOver('readers block the replicas', LEASE_ENDS_MS_MAX + READERS_END_MS_MAX, {
      inflict: async (master) => {
        await block(master);
        signal(master, 'SIGSTOP');
      },
      heal: (master) => signal(master, 'SIGCONT'),
    });
    expect(readers).toHaveLength(2);
    for (const reader of readers) reader.destroy();
  });

  test('a replication channel that somebody adds on the master is removed', async () => {
    const { before, master } = await grey.victim();
    const admin = await cluster.admin(master.id);
    admin.on('error', () => {});
    await admin.query(
      `CHANGE REPLICATION SOURCE TO SOURCE_HOST='127.0.0.1', SOURCE_PORT=1, SOURCE_USER='x', SOURCE_PASSWORD='x' FOR CHANNEL 'other'`,
    );
    await promisedWithin(FAILOVER_MS, 'another epoch', async () => (await cluster.status()).epoch > before.epoch);
    admin.destroy();
    await grey.comesBack(master.id);
    const channels = 'SELECT CHANNEL_NAME AS name FROM performance_schema.replication_connection_configuration';
    for (const { name } of await cluster.adminQuery<{ name: string }>(master.id, channels)) expect(name).toBe('');
  });

  test('no acknowledged commit is lost and all three nodes are equal', async () => {
    await grey.allEqual('grey');
  });
});
