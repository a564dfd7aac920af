// Lets a script call the agent's functions directly.

import { onTestFinished } from 'vitest';
import type { Observation } from '../../agent/decide.ts';
import { MysqldWatch } from '../../agent/mysqld/mysqld-watch.ts';
import type { AgentContext, AgentStore, Exposure } from '../../agent/shared/context.ts';
import { Timeline } from '../../agent/shared/timeline.ts';
import { ViewKeeper } from '../../agent/shared/view-keeper.ts';
import { nodeId } from '../../base/brands.ts';
import { type Clock, silentLogger } from '../../base/ports.ts';
import { Prng } from '../../base/prng.ts';
import { DEFAULT_LEASE } from '../../base/timing.ts';
import type { NodeAddress } from '../../base/topology.ts';
import { prefixHoles } from '../../binlogsvr/api/prefix-holes.ts';
import { TailComparison } from '../../binlogsvr/api/tail-compare.ts';
import { buildView } from '../../binlogsvr/api/view.ts';
import { GtidSet } from '../../mysql/gtid/gtid-set.ts';
import type { AgentReport, AgentRole, View } from '../../proto/binlogsvr-types.ts';
import { NOTHING_UNUSUAL, QUIET_HOST } from '../support/fakes/agent-defaults.ts';
import type { World } from '../unit/binlogsvr/log-world.ts';
import { ScriptedMysqld } from './scripted-mysqld.ts';

/** An agent context that uses a scripted mysqld and the replicated log of one node in the world. */
export type ScriptedAgent = Readonly<{
  context: AgentContext;
  mysqld: ScriptedMysqld;
  view: () => View;
  observe: (more: Partial<Observation>) => Observation;
}>;

/** `shown` replaces fields of the node's views, and may be changed at any time. */
export function agentOf(world: World, node: number, shown: Partial<View> = {}): ScriptedAgent {
  const clock = world.clocks.get(nodeId(node)) as Clock;
  const mysqld = new ScriptedMysqld(clock);
  const view = (): View => {
    const replicatedLog = world.at(node);
    const built = buildView({
      node,
      state: replicatedLog.state,
      trust: replicatedLog.membership.trust,
      chosenIndex: replicatedLog.chosenIndex,
      leading: replicatedLog.leading,
      quorum: replicatedLog.quorum,
      mayVote: replicatedLog.mayVote,
      votingReason: replicatedLog.votingReason,
      takeoverInMs: replicatedLog.takeoverInMs,
      leaseRemainingMs: replicatedLog.leaseRemainingMs,
      report: null,
      sync: {
        state: 'attached',
        epoch: replicatedLog.state.epoch,
        reason: '',
        ackedTransactions: 0,
        appends: 0,
        pid: 1,
        spareReady: true,
        repeatedAcks: 0,
      },
      lagMs: 0,
      needsClone: '',
      purged: replicatedLog.purged,
      nowMs: clock.now(),
    });
    return { ...built, ...shown };
  };
  const client: AgentStore = {
    baseline: (gtidSet, ms) => world.lease(node).baseline(gtidSet, ms),
    campaign: (executed, epoch, ms) => world.lease(node).campaign(executed, epoch, ms),
    renew: (epoch, ms) => world.lease(node).renew(epoch, ms),
    fence: (epoch, release, ms) => world.lease(node).fence(epoch, release, ms),
    transfer: (epoch, to, ms) => world.lease(node).transfer(epoch, to, world.at(node).state.lastTransactionIndex, ms),
    barrier: async (ms) => {
      await world.at(node).barrier(ms);
      return view();
    },
    compareTail: async (transactions) => {
      const comparison = new TailComparison(world.at(node));
      for (const transaction of transactions) if (!(await comparison.next(transaction))) break;
      return comparison.result;
    },
    prefixHoles: async (executed) => (await prefixHoles(world.at(node), GtidSet.parse(executed))).toString(),
    report: async () => view(),
    status: () => Promise.reject(new Error('no script has scheduled events')),
    signOfLife: (_, wantsReport) => wantsReport(),
    subscribe: async function* (signal) {
      await new Promise((resolve) => signal.addEventListener('abort', resolve));
      yield view();
    },
  };
  const log = silentLogger;
  let role: AgentRole = 'stopped';
  const changed = (): void => {};
  const watch = new MysqldWatch({ admin: mysqld.admin, clock, log, changed });
  const views = new ViewKeeper({
    isSteady: () => false,
    client,
    clock,
    log,
    report: () => ({}) as AgentReport,
    changed,
  });
  onTestFinished(() => {
    views.close();
    watch.close();
  });
  const self: NodeAddress = {
    id: nodeId(node),
    host: '127.0.0.1',
    rw: 1,
    ro: 2,
    dump: 3,
    rpc: 4,
    mysql: 5,
    http: 6,
  };
  const context: AgentContext = {
    options: {
      ...QUIET_HOST,
      self,
      nodes: [self],
      client,
      server: mysqld,
      security: { clusterSecret: 'a secret of the scripts', tls: null },
      lease: DEFAULT_LEASE,
      clock,
      random: new Prng(1),
      log,
    },
    server: mysqld,
    admin: mysqld.admin,
    watch,
    views,
    timeline: new Timeline(clock, log),
    events: { update: () => {}, stop: async () => {}, replicatedUntil: () => {} },
    clock,
    log,
    role: () => role,
    stopping: () => false,
    become: (next) => {
      role = next;
    },
    say: () => {},
    expose: async (_: Partial<Exposure>) => {},
  };
  const observe = (more: Partial<Observation>): Observation => ({
    ...NOTHING_UNUSUAL,
    self: node,
    role,
    view: view(),
    mysqld: watch.facts(view().gtidSet, clock.now(), view().xa),
    campaignedIn: -1,
    masterEpoch: 0,
    lastSwitchoverId: 0,
    unhealthy: null,
    suspended: false,
    failure: '',
    trustedMs: 0,
    attachedMs: 0,
    emptyLogMs: 60_000,
    bootstrapSet: '',
    index: 0,
    lease: DEFAULT_LEASE,
    ...more,
  });
  return { context, mysqld, view, observe };
}
