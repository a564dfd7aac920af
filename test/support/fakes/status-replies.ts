import { type NodeId, nodeId } from '../../../base/brands.ts';
import type { NodeAddress } from '../../../base/topology.ts';
import { planCluster } from '../../../cli/local/cluster-dir.ts';
import { encodeTrouble, otherTroubles } from '../../../mysqld/troubles.ts';
import { failedReply, type Reply } from '../../../observe/status/reply.ts';
import { mergeStatus } from '../../../observe/status/status.ts';
import type { AgentReport, NodeStatus, PurgeStatus, View } from '../../../proto/binlogsvr-types.ts';
import { fromServiceError } from '../../../proto/rpc-errors.ts';
import { replicaReport } from './agent-report.ts';
import { EMPTY_VIEW_FIELDS } from './view-defaults.ts';

/** Builds the replies of a three-node cluster whose master is node 1. */

export const nodes: readonly NodeAddress[] = planCluster(3, 0).nodes;
/** Returns the reply for a call that gRPC has failed, given a message such as `status at HOST:PORT: DETAILS`. */
export function failedCall(message: string): Reply {
  const [what = '', ...details] = message.split(': ');
  return failedReply(fromServiceError({ details: details.join(': ') }, what));
}

export const DOWN: Reply = { error: 'no answer' };

/** An agent sends each of its warnings as a trouble too. */
function agentOf(more: Partial<AgentReport>): AgentReport {
  const list = otherTroubles(more.warnings).map((trouble) => encodeTrouble(trouble, 1));
  return replicaReport({ gtidExecuted: 'u:1-9', epoch: 4, troubles: { list }, ...more });
}

export function up(
  node: number,
  view: Partial<View> = {},
  agent: Partial<AgentReport> | null = {},
  more: Partial<NodeStatus> = {},
): Reply {
  const full = {
    ...EMPTY_VIEW_FIELDS,
    node,
    epoch: 4,
    master: 1,
    open: true,
    renewal: 7,
    appliedIndex: 100,
    chosenIndex: 100,
    appendSeq: 9,
    gtidSet: 'u:1-9',
    baseline: true,
    voting: true,
    votingReason: '',
    takeoverDue: false,
    takeoverInMs: 3000,
    leaseRemainingMs: 0,
    leader: false,
    agent: agent === null ? null : agentOf(agent),
    agentAlive: agent !== null,
    sync: null,
    quorum: true,
    executedIndex: 100,
    lagMs: 0,
    needsClone: '',
    ...view,
  } satisfies View & { executedIndex: number; lagMs: number };
  return {
    status: {
      view: full,
      executedIndex: 98,
      lagMs: 3.7,
      peers: [],
      pid: 1,
      pidsJson: '',
      version: '0',
      purge: null,
      uptimeMs: 1,
      ...more,
    },
  };
}

/** What it keeps of the log. */
export const retention = (more: Partial<PurgeStatus>): Partial<NodeStatus> => ({
  purge: {
    firstRetained: 1,
    bytes: 5 * 1024 ** 3,
    keepMs: 1,
    keepBytes: 4 * 1024 ** 3,
    capBytes: 16 * 1024 ** 3,
    needs: [],
    heldBy: '',
    leftBehind: [],
    ...more,
  },
});

export const MASTER: Partial<AgentReport> = { role: 'master', servingReads: false, servingWrites: true };
export const master = (view: Partial<View> = {}, agent: Partial<AgentReport> = {}): Reply =>
  up(1, { leaseRemainingMs: 2500.9, leader: true, ...view }, { ...MASTER, ...agent });

export function merge(...replies: readonly Reply[]) {
  const map = new Map(replies.map((reply, i): [NodeId, Reply] => [nodeId(i + 1), reply]));
  return mergeStatus({ cluster: 'c', nodes }, map, new Map());
}
