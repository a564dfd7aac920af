// Draws clusters in which several things are wrong, and compares the first advice with a model of what brings writes back.

import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { type NodeId, nodeId } from '../../../../base/brands.ts';
import { judgeCluster } from '../../../../cli/doctor/judge-cluster.ts';
import { judgeStatus } from '../../../../cli/doctor/judge-status.ts';
import { planCluster } from '../../../../cli/local/cluster-dir.ts';
import type { Reply } from '../../../../node/status/reply.ts';
import { type ClusterStatus, membersIn, mergeStatus } from '../../../../node/status/status.ts';
import { verdictOf } from '../../../../node/status/verdict.ts';
import type { AgentReport, MemberStatus, NodeStatus, View } from '../../../../proto/binlogsvr-types.ts';
import { failedCall, MASTER, up } from '../../../support/fakes/status-replies.ts';

const FAILURES = {
  stopped: 'No connection established. Last error: Error: connect ECONNREFUSED 127.0.0.1:1',
  hangs: 'Deadline exceeded after 1.001s',
  gone: 'No connection established. Last error: Error: connect EHOSTUNREACH 127.0.0.1:1',
} as const;
const CONDITIONS = ['well', 'stopped', 'hangs', 'gone', 'full', 'empty', 'failed', 'clones', 'unlogged'] as const;
const KINDS = ['voter', 'never elected', 'in maintenance', 'witness', 'learner'] as const;

type Node = Readonly<{ id: number; kind: (typeof KINDS)[number]; is: (typeof CONDITIONS)[number] }>;
/** Node 1 was the last master. */
type Cluster = Readonly<{ nodes: readonly Node[]; isPaused: boolean }>;

const drawnNode = fc.record({
  kind: fc.oneof(fc.constant('voter' as const), fc.constantFrom(...KINDS)),
  is: fc.oneof(fc.constantFrom('well' as const, 'stopped' as const), fc.constantFrom(...CONDITIONS)),
});
const clusters: fc.Arbitrary<Cluster> = fc.record({
  nodes: fc.array(drawnNode, { minLength: 3, maxLength: 6 }).map((drawn) =>
    drawn.map(({ kind, is }, i): Node => {
      const needsMysqld = ['full', 'failed', 'clones', 'unlogged'].includes(is);
      return {
        id: i + 1,
        kind: i === 0 ? 'voter' : kind,
        is: i > 0 && kind === 'witness' && needsMysqld ? 'well' : is,
      };
    }),
  ),
  isPaused: fc.constantFrom(false, false, false, true),
});

// --- the model ---

const answers = ({ is }: Node): boolean => !(is in FAILURES);
const votes = (node: Node): boolean => answers(node) && node.is !== 'empty';
const mayLead = (node: Node): boolean => node.kind === 'voter' && ['well', 'full', 'unlogged'].includes(node.is);

function isMajority({ nodes }: Cluster, counts: (node: Node) => boolean): boolean {
  const voters = nodes.filter(({ kind }) => kind !== 'learner');
  return voters.filter(counts).length * 2 > voters.length;
}

const keepsMaster = (cluster: Cluster): boolean => isMajority(cluster, votes) && mayLead(cluster.nodes[0]!);
const hasRoom = (cluster: Cluster): boolean => isMajority(cluster, (node) => votes(node) && node.is !== 'full');

/** Whether writes work, or come back if nobody does anything. */
const recovers = (cluster: Cluster): boolean =>
  hasRoom(cluster) &&
  cluster.nodes.some((node) => mayLead(node) && node.is !== 'full' && (node.id === 1 || !cluster.isPaused));

const started = (cluster: Cluster, isStarted: (id: number) => boolean): Cluster => ({
  ...cluster,
  nodes: cluster.nodes.map((node) => (node.is === 'stopped' && isStarted(node.id) ? { ...node, is: 'well' } : node)),
});

// --- what the nodes of such a cluster answer ---

const memberOf = ({ id, kind }: Node): MemberStatus =>
  ({
    node: id,
    kind: kind === 'witness' || kind === 'learner' ? kind : 'voter',
    election: kind === 'never elected' ? 'never' : 'neutral',
    maintenance: kind === 'in maintenance',
    host: '',
  }) as MemberStatus;

const AGENTS: Partial<Record<Node['is'], Partial<AgentReport>>> = {
  failed: { role: 'failed', reason: 'mysqld does not start', servingReads: false },
  clones: { role: 'recovering', reason: 'copies its data', servingReads: false, cloneBase: 'u:1-5' },
  unlogged: { unlogged: { why: 'a session had sql_log_bin = 0', at: 0, file: '/unlogged' } },
};

function replyOf(node: Node, cluster: Cluster): Reply {
  const { id, kind, is } = node;
  if (is === 'stopped' || is === 'hangs' || is === 'gone') return failedCall(`status at 127.0.0.1:1: ${FAILURES[is]}`);
  const hasMaster = keepsMaster(cluster);
  const isMaster = hasMaster && id === 1;
  const refusesWrites = isMaster && (is === 'full' || !hasRoom(cluster));
  const view = {
    quorum: isMajority(cluster, votes),
    takeoverDue: !hasMaster,
    leaseRemainingMs: isMaster ? 2500 : 0,
    voting: is !== 'empty',
    votingReason: is === 'empty' ? 'empty store' : '',
    membership: memberOf(node),
    fullDisks: refusesWrites ? cluster.nodes.filter((each) => each.is === 'full').map((each) => each.id) : [],
    ...(cluster.isPaused ? { pause: { by: 'root', reason: '', since: 0, until: 0 } } : {}),
  } as unknown as Partial<View>;
  const agent = { ...AGENTS[is], ...(isMaster ? { ...MASTER, refusesWrites } : {}) };
  const disk = { path: '/data', freeBytes: is === 'full' ? 0 : 5e10, sizeBytes: 1e11, isTemporary: false, uses: [] };
  const more: Partial<NodeStatus> = {
    members: cluster.nodes.map(memberOf),
    configVersion: 1,
    space: { disks: [disk], largestTables: [] },
  };
  return up(id, view, kind === 'witness' ? null : agent, more);
}

function look(cluster: Cluster): Readonly<{ status: ClusterStatus; replies: ReadonlyMap<NodeId, Reply> }> {
  const replies = new Map(cluster.nodes.map((node) => [nodeId(node.id), replyOf(node, cluster)]));
  const nodes = cluster.nodes.map(({ id }) => ({ ...planCluster(3, 0).nodes[0]!, id: nodeId(id) }));
  return { status: mergeStatus({ cluster: 'c', nodes }, replies, new Map()), replies };
}

// --- the properties ---

const HARMFUL = /force-quorum|keep-history|disk (drop|truncate)|skip-transaction|phxsql repair|Too few nodes can vote/;

const firstSentence = (text: string): string => text.split(/(?<=\.) (?=[A-Z])/)[0] ?? '';

/** Returns each choice of nodes to start that this sentence allows, or null if it asks for no start. */
function startsIn(sentence: string, { nodes }: Cluster): readonly (readonly number[])[] | null {
  if (sentence.startsWith('Start the cluster')) return [nodes.map(({ id }) => id)];
  const [, least, list] = /^(?:Writes resume when|Bring back(?: at least (\d) of)?) nodes? (.*)/.exec(sentence) ?? [];
  if (list === undefined) return null;
  const ids = (list.match(/\d/g) ?? []).map(Number);
  const subsets = ids.reduce<number[][]>((all, id) => all.flatMap((some) => [some, [...some, id]]), [[]]);
  return subsets.filter(({ length }) => length === Number(least ?? ids.length));
}

const isPlain = ({ nodes, isPaused }: Cluster): boolean => !isPaused && nodes.every(({ kind }) => kind === 'voter');

/** Checks the clusters whose writes are known not to work. At least `atLeast` of them must be of interest. */
async function forStoppedWrites(atLeast: number, check: (cluster: Cluster, advice: string) => boolean): Promise<void> {
  let checked = 0;
  await fc.assert(
    fc.property(clusters, (cluster) => {
      // Only a node that answers can tell of a pause, and of the kinds of the members.
      fc.pre(cluster.nodes.some(answers) || isPlain(cluster));
      const { status } = look(cluster);
      const { severity, next } = verdictOf(status);
      if (severity === 'critical' && status.unknown === undefined) checked += Number(check(cluster, next));
    }),
    { numRuns: 3000 },
  );
  expect(checked).toBeGreaterThan(atLeast);
}

test('if starting stopped nodes brings writes back, the first advice names nodes with which it does', async () => {
  await forStoppedWrites(500, (cluster, advice) => {
    if (recovers(cluster) || !recovers(started(cluster, () => true))) return false;
    const choices = startsIn(firstSentence(advice), cluster);
    expect(choices, advice).not.toBeNull();
    for (const ids of choices ?? []) expect(recovers(started(cluster, (id) => ids.includes(id))), advice).toBe(true);
    return true;
  });
});

test('no advice promises that writes resume unless they do', async () => {
  await forStoppedWrites(300, (cluster, advice) => {
    const first = firstSentence(advice);
    if (!/^(Writes resume when|A failover takes)/.test(first)) return false;
    const [ids = []] = startsIn(first, cluster) ?? [];
    expect(recovers(started(cluster, (id) => ids.includes(id))), advice).toBe(true);
    return true;
  });
});

test('no advice begins with a step that can lose data', async () => {
  await forStoppedWrites(1000, (_, advice) => {
    expect(firstSentence(advice)).not.toMatch(HARMFUL);
    return true;
  });
});

test('doctor begins with the same advice as status', async () => {
  await forStoppedWrites(1000, (cluster, advice) => {
    const { status, replies } = look(cluster);
    const asked = [...replies].map(([node, reply]) => ({ node, reply, askedAt: 0, answeredAt: 0 }));
    const findings = [...judgeStatus(status, replies, ''), ...judgeCluster(asked, membersIn(replies))];
    expect(findings.find(({ level }) => level === 'error')?.remedy).toBe(advice);
    return true;
  });
});
