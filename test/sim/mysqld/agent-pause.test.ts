import { expect, it } from 'vitest';
import { startAgent } from '../../../agent/agent.ts';
import type { AgentStore } from '../../../agent/shared/context.ts';
import { nodeId } from '../../../base/brands.ts';
import { PhxError } from '../../../base/errors.ts';
import { silentLogger } from '../../../base/ports.ts';
import { DEFAULT_LEASE } from '../../../base/timing.ts';
import type { MysqldAdmin } from '../../../mysqld/mysqld-admin.ts';
import { QUIET_HOST } from '../../support/fakes/agent-defaults.ts';
import { view } from '../../unit/proxy/fakes.ts';
import { addressOf } from '../machine/addresses.ts';
import { Bench } from './bench.ts';

const away = (): never => {
  throw new PhxError('UNAVAILABLE', 'no answer');
};

/** A stub binlogsvr, which reports that node 2 is master and fails every other request. */
const store: AgentStore = {
  signOfLife: (_, wantsReport) => wantsReport(),
  report: async (agent) => view({ node: 1, epoch: 1, master: 2, agent }),
  subscribe: async function* () {
    await new Promise(() => {});
  },
  baseline: away,
  campaign: away,
  renew: away,
  fence: away,
  transfer: away,
  barrier: away,
  compareTail: away,
  prefixHoles: away,
  status: away,
};

/*
 * A failed probe must not end the pause that follows a failure. Otherwise an agent whose mysqld refuses connections
 * retries in a busy loop.
 */
it('an agent whose mysqld has stopped answering pauses between its attempts', async () => {
  const bench = new Bench();
  const server = bench.server;
  let probes = 0;
  const refusing: Pick<MysqldAdmin, 'probe' | 'regularProbe'> = {
    regularProbe: async (_, known) => [await refusing.probe(), known],
    probe: () => {
      probes += 1;
      if (probes === 1) return server.admin.probe();
      return probes < 1000 ? Promise.reject(new PhxError('MYSQL_DOWN', 'refused')) : new Promise(() => {});
    },
  };
  const over = <T extends object>(whole: T, part: Partial<T>): T =>
    new Proxy(whole, {
      get: (target, name) => {
        const value: unknown = Reflect.get(name in part ? part : target, name);
        return typeof value === 'function' ? value.bind(target) : value;
      },
    });
  const agent = startAgent({
    ...QUIET_HOST,
    self: addressOf(nodeId(1)),
    nodes: [addressOf(nodeId(1)), addressOf(nodeId(2))],
    client: store,
    server: over(server, { admin: over(server.admin, refusing) }),
    security: { clusterSecret: 'secret', tls: null },
    lease: DEFAULT_LEASE,
    clock: bench.agent.clock,
    random: bench.kernel.fork(),
    log: silentLogger,
  });
  await bench.until(() => probes > 0, 20_000);
  await bench.run(3_000);
  // The regular probe runs every 200 ms, and the retries come at growing intervals.
  expect(probes).toBeLessThan(60);
  bench.agent.kill();
  void agent;
});
