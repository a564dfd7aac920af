// Draws clusters in which several things are wrong, and compares the first advice with a model of what brings writes back.

import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { type NodeId, nodeId } from '../../../../base/brands.ts';
import { FULL_TRUST } from '../../../../base/check/trust.ts';
import { judgeCluster } from '../../../../cli/commands/doctor/judge-cluster.ts';
import { judgeStatus } from '../../../../cli/commands/doctor/judge-status.ts';
import { planCluster } from '../../../../cli/local/cluster-dir.ts';
import type { Reply } from '../../../../observe/status/reply.ts';
import { type ClusterStatus, membersIn, mergeStatus } from '../../../../observe/status/status.ts';
import { verdictOf } from '../../../../observe/status/verdict.ts';
import type { AgentReport, MemberStatus, NodeStatus, View } from '../../../../proto/binlogsvr-types.ts';
import { failedCall, MASTER, up } from '../../../support/fakes/status-replies.ts';

const FAILURES = {
  stopped: 'No connection established. Last error: Error: connect ECONNREFUSED 127.0.0.1:1',
  hangs: 'Deadline exceeded after 1.001s',
  gone: 'No connection established. Last error: Error: connect EHOSTUNREACH 127.0.0.1:1',
} as const;
const CONDITIONS = [
  'well',
  'stopped',
  'hangs',
  'gone',
  'full',
  'empty',
  'failed',
  'clones',
  'unlogged',
  'stuck',
] as const;
const KINDS = ['voter', 'never elected', 'in maintenance', 'both', 'witness', 'learner'] as const;

type Node = Readonly<{ id: number; kind: (typeof KINDS)[number]; is: (typeof CONDITIONS)[number]; isSuspect: boolean }>;
/** Node 1 was the last master. With `hasSteppedDown`, it has ended its epoch, as it does when it is stopped cleanly. */
type Cluster = Readonly<{ nodes: readonly Node[]; isPaused: boolean; hasSteppedDown: boolean }>;

const drawnNode = fc.record({
  kind: fc.oneof(fc.constant('voter' as const), fc.constantFrom(...KINDS)),
  is: fc.oneof(fc.constantFrom('well' as const, 'stopped' as const), fc.constantFrom(...CONDITIONS)),
  isSuspect: fc.constantFrom(false, false, false, true),
});
const clusters: fc.Arbitrary<Cluster> = fc.record({
  nodes: fc.array(drawnNode, { minLength: 3, maxLength: 6 }).map((drawn) =>
    drawn.map(({ kind, is, isSuspect }, i): Node => {
      const needsMysqld = ['full', 'failed', 'clones', 'unlogged', 'stuck'].includes(is);
      return {
        id: i + 1,
        kind: i === 0 ? 'voter' : kind,
        is: i > 0 && kind === 'witness' && needsMysqld ? 'well' : is,
        isSuspect: isSuspect && i > 0,
      };
    }),
  ),
  isPaused: fc.constantFrom(false, false, true),
  hasSteppedDown: fc.boolean(),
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

/** Whether writes work, or come back if nobody does anything. A full master switches over, but only to a trusted node. */
function recovers(cluster: Cluster): boolean {
  const able = cluster.nodes.filter((node) => mayLead(node) && (node.id === 1 || !cluster.isPaused));
  const trusted = able.filter(({ isSuspect }) => !isSuspect);
  return hasRoom(cluster) && (trusted.length > 0 ? trusted : able).some(({ is }) => is !== 'full');
}

const changed = (cluster: Cluster, change: (node: Node) => Partial<Node> | false): Cluster => ({
  ...cluster,
  nodes: cluster.nodes.map((node) => ({ ...node, ...change(node) })),
});

const started = (cluster: Cluster, isStarted: (id: number) => boolean): Cluster =>
  changed(cluster, ({ id, is }) => is === 'stopped' && isStarted(id) && { is: 'well' });

/** Every node is back and has room, and no operator's setting is in the way. */
const mended = (cluster: Cluster): Cluster => ({
  ...changed(cluster, (node) => ({
    is: !answers(node) || node.is === 'full' ? 'well' : node.is,
    kind: node.kind === 'witness' || node.kind === 'learner' ? node.kind : 'voter',
  })),
  isPaused: false,
});

// --- what the nodes of such a cluster answer ---

const memberOf = ({ id, kind }: Node): MemberStatus =>
  ({
    node: id,
    kind: kind === 'witness' || kind === 'learner' ? kind : 'voter',
    election: kind === 'never elected' || kind === 'both' ? 'never' : 'neutral',
    maintenance: kind === 'in maintenance' || kind === 'both',
    host: '',
  }) as MemberStatus;

const AGENTS: Partial<Record<Node['is'], Partial<AgentReport>>> = {
  failed: { role: 'failed', reason: 'mysqld does not start', servingReads: false },
  clones: { role: 'recovering', reason: 'copies its data', servingReads: false, cloneBase: 'u:1-5' },
  stuck: { applierError: { errno: 1062, gtid: '', message: 'Duplicate entry' } as never, servingReads: false },
  unlogged: { unlogged: { why: 'a session had sql_log_bin = 0', at: 0, file: '/unlogged' } },
};

function replyOf(node: Node, cluster: Cluster): Reply {
  const { id, kind, is } = node;
  if (is === 'stopped' || is === 'hangs' || is === 'gone') return failedCall(`status at 127.0.0.1:1: ${FAILURES[is]}`);
  const hasMaster = keepsMaster(cluster);
  const isMaster = hasMaster && id === 1;
  const refusesWrites = isMaster && (is === 'full' || !hasRoom(cluster));
  const view = {
    gtidSet: '',
    quorum: isMajority(cluster, votes),
    open: hasMaster || !cluster.hasSteppedDown,
    trust: {
      ...FULL_TRUST,
      suspects: cluster.nodes.flatMap((each) => (each.isSuspect ? { node: each.id, why: 'it differs' } : [])),
    },
    takeoverDue: !hasMaster,
    leaseRemainingMs: isMaster ? 2500 : 0,
    voting: is !== 'empty',
    votingReason: is === 'empty' ? 'empty store' : '',
    membership: memberOf(node),
    fullDisks: refusesWrites ? cluster.nodes.filter((each) => each.is === 'full').map((each) => each.id) : [],
    ...(cluster.isPaused ? { pause: { by: 'root', reason: '', since: 0, until: 0 } } : {}),
  } as unknown as Partial<View>;
  const agent = { gtidExecuted: '', ...AGENTS[is], ...(isMaster ? { ...MASTER, refusesWrites } : {}) };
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

const sentencesOf = (text: string): readonly string[] => text.split(/(?<=\.) (?=[A-Z])/);

const idsIn = (text: string): readonly number[] => (text.match(/\d/g) ?? []).map(Number);

/** Returns each cluster that can result if somebody does what the sentences say, in their order, and nothing else. */
function obeyed(cluster: Cluster, advice: string): readonly Cluster[] {
  // Only the nodes that the advice names get room.
  const named = /nodes? ((?:\d(?:, | and )?)+) ha(?:s|ve) room/.exec(advice)?.[1];
  const roomFor = idsIn(named ?? advice.match(/Node \d lacks/g)?.join() ?? '');
  const obey = (now: Cluster, sentence: string): readonly Cluster[] => {
    if (sentence.startsWith('Start the cluster')) return [started(now, () => true)];
    const [, least, list] = /^(?:Bring back(?: at least (\d) of)?|Find out whether) nodes? (.*)/.exec(sentence) ?? [];
    if (list !== undefined) {
      const ids = idsIn(list);
      const subsets = ids.reduce<number[][]>((all, id) => all.flatMap((some) => [some, [...some, id]]), [[]]);
      return subsets
        .filter(({ length }) => length === Number(least ?? ids.length))
        .map((some) => changed(now, ({ id }) => some.includes(id) && { is: 'well' }));
    }
    const command = /^(?:Start|Run|Then run) [^`]*`phxsql ([^`]*)`/.exec(sentence)?.[1] ?? '';
    const [node] = idsIn(command);
    if (command.startsWith('node start')) return [started(now, (id) => id === node)];
    if (command === 'disk free')
      return [changed(now, ({ id, is }) => is === 'full' && roomFor.includes(id) && { is: 'well' })];
    // The other commands store a value in the log.
    if (!isMajority(now, votes)) return [now];
    if (command === 'resume') return [{ ...now, isPaused: false }];
    const without = (setting: Node['kind'], other: Node['kind']): Cluster =>
      changed(
        now,
        ({ id, kind }) => id === node && { kind: kind === 'both' ? other : kind === setting ? 'voter' : kind },
      );
    if (command.startsWith('maintenance off')) return [without('in maintenance', 'never elected')];
    return [/^member set \d --election neutral$/.test(command) ? without('never elected', 'in maintenance') : now];
  };
  return sentencesOf(advice).reduce((all, sentence) => all.flatMap((now) => obey(now, sentence)), [cluster]);
}

/** Splits advice into its first way to writes, and the one that does without some node. What follows a plan is left out. */
function waysIn(advice: string): readonly string[] {
  const plans = advice.startsWith('Writes resume') ? advice.replace(/ Reads work, .*/, '') : advice;
  return plans.split(/ (?=Without node \d, they resume)/);
}

/** Checks the clusters whose writes are known not to work. At least `atLeast` of them must be of interest. */
async function forStoppedWrites(atLeast: number, check: (cluster: Cluster, advice: string) => boolean): Promise<void> {
  let checked = 0;
  await fc.assert(
    fc.property(clusters, (cluster) => {
      const { status } = look(cluster);
      const { severity, next } = verdictOf(status);
      if (severity === 'critical' && status.unknown === undefined) checked += Number(check(cluster, next));
    }),
    { numRuns: 3000 },
  );
  expect(checked).toBeGreaterThan(atLeast);
}

/** Where nodes are late, the advice is to look at them, and the next status says more. */
const asksOnly = (advice: string): boolean => advice.startsWith('Find out whether');

test('if any steps bring writes back, each way that the advice names does', async () => {
  await forStoppedWrites(1000, (cluster, advice) => {
    if (!recovers(mended(cluster))) return false;
    if (asksOnly(advice) && !cluster.nodes.some(answers)) return false;
    for (const way of waysIn(advice))
      for (const after of obeyed(cluster, way)) expect(recovers(after), advice).toBe(true);
    return true;
  });
});

test('if starting stopped nodes brings writes back, the first advice asks for nothing else', async () => {
  await forStoppedWrites(400, (cluster, advice) => {
    const isKnown = cluster.nodes.some(answers);
    if (!isKnown || recovers(cluster) || !recovers(started(cluster, () => true))) return false;
    const [first = ''] = waysIn(advice);
    expect(first).toMatch(/^(Writes resume when nodes? [\d, and]+ runs? again\.|Bring back)/);
    for (const after of obeyed(cluster, first))
      for (const { id, is } of cluster.nodes) if (is !== 'stopped') expect(after.nodes[id - 1]?.is, advice).toBe(is);
    return true;
  });
});

test("the first advice undoes an operator's setting only if writes need that", async () => {
  await forStoppedWrites(30, (cluster, advice) => {
    if (!/(Run|Then run) `phxsql (resume|maintenance|member)/.test(waysIn(advice)[0] ?? '')) return false;
    const allBack = changed(cluster, ({ id }) => ({ is: mended(cluster).nodes[id - 1]!.is }));
    expect(recovers(allBack), advice).toBe(false);
    return true;
  });
});

test('no advice promises that writes resume unless they do', async () => {
  await forStoppedWrites(300, (cluster, advice) => {
    if (!/^(Writes resume when|A failover takes|Node \d takes writes again)/.test(advice)) return false;
    for (const after of obeyed(cluster, waysIn(advice)[0] ?? '')) expect(recovers(after), advice).toBe(true);
    return true;
  });
});

test('no advice begins with a step that can lose data', async () => {
  await forStoppedWrites(1000, (_, advice) => {
    expect(sentencesOf(advice)[0]).not.toMatch(HARMFUL);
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
