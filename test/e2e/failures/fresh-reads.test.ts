import { afterAll, beforeAll, describe, test } from 'vitest';
import type { NodeState } from '../../../observe/status/status.ts';
import { kill, TestCluster } from '../../support/cluster.ts';
import { EXTRA } from '../../support/tier.ts';
import { FRESH_TABLE, FreshReads } from '../../support/workloads/fresh-reads.ts';

type Pids = (pids: NodeState['pids']) => readonly (number | null)[];
const all: Pids = ({ supervisor, agent, binlogsvr, mysqld, proxy }) => [...proxy, supervisor, agent, binlogsvr, mysqld];
const signal = (pids: readonly (number | null)[], name: NodeJS.Signals): void => {
  for (const pid of pids) kill(pid, name);
};

/**
 * Checks invariant I5 on a real cluster whose nodes freeze while clients use them. test/e2e/docker covers partitions.
 */
describe.each(['lease', 'quorum'] as const)('fresh_reads = %s', (mode) => {
  let cluster: TestCluster;
  let clients: FreshReads;

  beforeAll(async () => {
    cluster = await TestCluster.start({ config: `[proxy]\nfresh_reads = "${mode}"\n` });
    const { nodes } = await cluster.converged();
    await cluster.sql((await cluster.master()).rw, FRESH_TABLE);
    clients = new FreshReads(
      nodes.map(
        ({ rw }) =>
          () =>
            cluster.connect(rw, 'fresh'),
      ),
    );
    await clients.atWork();
  });
  afterAll(async () => {
    await clients?.[Symbol.asyncDispose]();
    await cluster?.destroy();
  });

  /** Stops the `frozen` processes of the master's node, and resumes them in the order of `thaw`. */
  async function freeze(frozen: Pids, thaw: readonly Pids[]): Promise<void> {
    const { nodes, master } = await cluster.healthy();
    const victim = nodes.find(({ id }) => id === master) as NodeState;
    const [row] = await cluster.adminQuery<{ id: number }>(victim.id, 'SELECT @@server_id AS id');
    const goOn = (some: Pids) => (): void => signal(some(victim.pids), 'SIGCONT');
    await clients.survive({
      server: Number(row?.id),
      inflict: () => signal(frozen(victim.pids), 'SIGSTOP'),
      heal: [...thaw.map(goOn), goOn(all), () => cluster.healthy()],
    });
  }

  test(
    'no stale read is served when the whole node freezes and its mysqld resumes before its proxies',
    EXTRA,
    async () => {
      await freeze(all, [({ mysqld }) => [mysqld], ({ proxy }) => proxy]);
    },
  );

  test('no stale read is served when the whole node freezes and its proxies resume before its mysqld', async () => {
    await freeze(all, [({ proxy }) => proxy, ({ supervisor }) => [supervisor], ({ mysqld }) => [mysqld]]);
  });

  test('no stale read is served when binlogsvr and the agent freeze while mysqld and the proxies keep running', async () => {
    await freeze(({ binlogsvr, agent }) => [agent, binlogsvr], [({ binlogsvr }) => [binlogsvr]]);
  });
});
