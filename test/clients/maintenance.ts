/** Checks what each port promises during planned work, with real pools and no retries. */
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import type { NodeState } from '../../observe/status/status.ts';
import type { TestCluster } from '../support/cluster.ts';
import { POOL_LIBRARIES } from './install.ts';
import { type Request, SETUP_SQL, Traffic } from './traffic.ts';

const TEST_MS = 600_000;

const hasFailed = ({ result }: Request): boolean => result !== 'ok';
const failedInTransaction = ({ result }: Request): boolean => result === 'later' || result === 'commit';
const hasCommitted = ({ action, result }: Request): boolean =>
  action === 'write' && (result === 'ok' || result === 'release');
const lines = (requests: readonly Request[]): string[] => requests.map((request) => Object.values(request).join(' '));

export function describeMaintenance(clusterOf: () => TestCluster, short: boolean): void {
  describe('pools during maintenance', { timeout: TEST_MS }, () => {
    const switchovers = short ? 2 : 20;
    const traffic = new Traffic();
    let cluster: TestCluster;

    beforeAll(async () => {
      cluster = clusterOf();
      await cluster.sql((await cluster.master()).rw, SETUP_SQL);
      const { nodes } = await cluster.converged();
      for (const library of POOL_LIBRARIES) if (!(short && library.compiled)) await traffic.add(library, nodes);
      // The programs warm up first. On a busy machine, a JVM's first TLS login can outlast handshake_ms.
      await traffic.during(async () => {});
    });
    afterAll(() => traffic[Symbol.dispose]());

    /** Runs `work` under traffic, checks what both ports always promise, and returns the failed requests. */
    async function failuresDuring(work: Parameters<Traffic['during']>[0]): Promise<readonly Request[]> {
      const requests = await traffic.during(work);
      console.table(summaryOf(requests));
      expect.soft(lines(requests.filter(failedInTransaction)), 'failures after a first statement').toEqual([]);
      const reads = requests.filter(({ action, result }) => action === 'read' && result === 'ok');
      expect.soft(lines(reads.filter(({ text }) => text !== '1')), 'reads that missed their write').toEqual([]);
      const first = Math.min(...requests.map(({ id }) => id));
      const committed = requests.filter(hasCommitted).sort((a, b) => a.id - b.id);
      for (const node of (await cluster.converged()).nodes) {
        const sql = `SELECT request, payments FROM pools.orders WHERE request >= ${first} ORDER BY request`;
        expect
          .soft(await cluster.adminQuery(node.id, sql), `the rows of node ${node.id}`)
          .toEqual(committed.map(({ id }) => ({ request: id, payments: 1 })));
      }
      return requests.filter(hasFailed);
    }

    const pidsOf = async (name: keyof NodeState['pids']): Promise<Set<unknown>> =>
      new Set((await cluster.healthy()).nodes.map(({ pids }) => pids[name]));

    it(`no request fails on the statement-aware port across ${switchovers} switchovers`, async () => {
      const failures = await failuresDuring(async (everyPoolWorks) => {
        const transports = `SELECT DISTINCT PROCESSLIST_USER AS user, CONNECTION_TYPE AS type
          FROM performance_schema.threads WHERE PROCESSLIST_DB = 'pools' AND PROCESSLIST_USER IN ('plain', 'tls') ORDER BY 1`;
        expect(await cluster.adminQuery((await cluster.master()).id, transports)).toEqual([
          { user: 'plain', type: 'TCP/IP' },
          { user: 'tls', type: 'SSL/TLS' },
        ]);
        for (let done = 0; done < switchovers; done += 1) {
          if (done % 4 === 3) await everyPoolWorks();
          const { master, nodes } = await cluster.healthy();
          const next = (master! % nodes.length) + 1;
          await cluster.cli(['switchover', String(next), '--timeout', '60']);
          expect((await cluster.master()).id).toBe(next);
        }
      });
      expect(lines(failures.filter(({ port }) => port === 'split'))).toEqual([]);
    });

    it('no request fails on the statement-aware port while config apply restarts every mysqld', async () => {
      const before = await pidsOf('mysqld');
      await cluster.cli(['config', 'set', 'mysqld.back_log=777']);
      const failures = await failuresDuring(() => cluster.cli(['config', 'apply'], TEST_MS));
      expect(lines(failures.filter(({ port }) => port === 'split'))).toEqual([]);
      expect(before.difference(await pidsOf('mysqld'))).toEqual(before);
    });

    it(`no transaction fails after its first statement while ${short ? 'the master' : 'every node'} restarts`, async () => {
      const before = await pidsOf('binlogsvr');
      const which = short ? String((await cluster.master()).id) : '--all';
      await failuresDuring(() => cluster.cli(['node', 'restart', which], TEST_MS));
      expect(before.difference(await pidsOf('binlogsvr')).size).toBe(short ? 1 : before.size);
    });
  });
}

/** Counts the results for each port and library. */
function summaryOf(requests: readonly Request[]): Record<string, Record<string, number>> {
  const groups = Map.groupBy(requests, ({ port, library }) => `${port}, ${library}`);
  const summary: Record<string, Record<string, number>> = {};
  for (const [name, group] of [...groups].sort(([a], [b]) => a.localeCompare(b))) {
    const row: Record<string, number> = { 'longest ms': Math.max(...group.map(({ ms }) => ms)) };
    for (const { result } of group) row[result] = (row[result] ?? 0) + 1;
    summary[name] = row;
  }
  return summary;
}
