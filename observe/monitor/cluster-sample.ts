// Takes the figures for the status page's graphs from the supervisor's views, or from a poll of the nodes.

import type { Clock } from '../../base/ports.ts';
import type { View } from '../../proto/binlogsvr-types.ts';
import type { ClusterKnown } from '../../proxy/routing/cluster-knowledge.ts';
import { shownLagOf } from '../status/left-behind.ts';
import type { Reply } from '../status/reply.ts';
import type { ClusterStatus } from '../status/status.ts';

/** How often the cluster is sampled. */
export const SAMPLE_MS = 5_000;
/** Views arrive twice as often. */
const VIEW_AGE_MS_MAX = 1_000;

/** The master's counters of acknowledged transactions, and of the time that they waited. */
export type Acks = Readonly<{ pid: number; count: number; ms: number }>;

export type ClusterSample = Readonly<{
  /** Wall-clock time in milliseconds. */
  at: number;
  epoch: number;
  master: number | null;
  gtid: string;
  acks: Acks | null;
  nodes: readonly Readonly<{ id: number; lagMs: number | null }>[];
}>;

/** Returns null unless there is a master and every node is heard. Only a poll can tell what is wrong. */
export function sampleOfViews({ nodes, epoch, elected, claimed }: ClusterKnown, clock: Clock): ClusterSample | null {
  const now = clock.now();
  const views = nodes.flatMap(({ view, viewAt, lostAt }) =>
    view !== null && lostAt === null && now - viewAt <= VIEW_AGE_MS_MAX ? [view] : [],
  );
  const master = nodes.find(({ address }) => address.id === elected);
  if (!claimed || views.length < nodes.length || !master?.view || master.view.leaseRemainingMs <= 0) return null;
  return {
    at: Math.round(clock.wall() - (now - master.viewAt)),
    epoch,
    master: elected,
    gtid: master.view.gtidSet,
    acks: acksOf(master.view),
    nodes: views.map((view) => ({
      id: view.node,
      lagMs: shownLagOf(view, views),
    })),
  };
}

export function sampleOfPoll(at: number, status: ClusterStatus, replies: ReadonlyMap<number, Reply>): ClusterSample {
  const { epoch, master, gtid, nodes } = status;
  const reply = master === null ? undefined : replies.get(master);
  const acks = reply === undefined || 'error' in reply ? null : acksOf(reply.status.view);
  return { at, epoch, master, gtid, acks, nodes };
}

const acksOf = ({ sync }: View): Acks | null =>
  sync === null ? null : { pid: sync.pid, count: sync.ackedTransactions, ms: sync.ackedMs ?? 0 };
