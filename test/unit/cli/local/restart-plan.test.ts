import { describe, expect, test } from 'vitest';
import { type NodeId, nodeId } from '../../../../base/brands.ts';
import { planCluster } from '../../../../cli/local/cluster-dir.ts';
import {
  agreementRefusal,
  lastOlderSeries,
  nextToRestart,
  notBack,
  restartRefusal,
} from '../../../../cli/local/restart-plan.ts';
import type { Reply } from '../../../../observe/status/reply.ts';
import { mergeStatus } from '../../../../observe/status/status.ts';
import type { AgentReport, MemberStatus, NodeStatus, View } from '../../../../proto/binlogsvr-types.ts';
import { replicaReport } from '../../../support/fakes/agent-report.ts';

const member = (node: number, kind: MemberStatus['kind'] = 'voter') => ({ node, kind }) as MemberStatus;
type Seat = NonNullable<View['membership']>;
const MEMBERS = [member(1), member(2), member(3), member(4, 'learner')];

const replies = (down: readonly number[], mute: readonly number[] = []) =>
  new Map(
    MEMBERS.map(({ node }): [ReturnType<typeof nodeId>, Reply] => {
      if (down.includes(node)) return [nodeId(node), { error: 'down' }];
      const view = { voting: !mute.includes(node), votingReason: 'its store forgot' };
      return [nodeId(node), { status: { members: MEMBERS, configVersion: 1, view } as unknown as NodeStatus }];
    }),
  );

describe('a restart', () => {
  test('needs a majority of the voters among the other nodes', () => {
    expect(restartRefusal(2, replies([]))).toBeNull();
    expect(restartRefusal(2, replies([2]))).toBeNull();
    expect(restartRefusal(2, replies([3]))).toMatch(/only 1 of 3 voters .*node 3 does not answer/);
    expect(restartRefusal(2, replies([], [1]))).toMatch(/node 1 does not vote: its store forgot/);
    expect(restartRefusal(2, new Map())).toMatch(/no node answers/);
  });
  test('does not count on a node that still votes while it stops', () => {
    const view = { voting: true, agent: replicaReport({ stopping: true }) };
    const stopping = replies([]).set(nodeId(3), { status: { members: MEMBERS, view } as unknown as NodeStatus });
    expect(restartRefusal(2, stopping)).toMatch(/only 1 of 3 voters .*node 3 is stopping/);
    expect(restartRefusal(3, stopping)).toBeNull();
  });
  test('of a learner needs no majority', () => {
    expect(restartRefusal(4, replies([3]))).toBeNull();
    expect(restartRefusal(2, replies([4]))).toBeNull();
  });
  test('is refused if the [lease] settings differ from those of the running nodes', () => {
    const running = (checksums: readonly string[]) =>
      new Map(
        checksums.map((configChecksum, i): [NodeId, Reply] => [
          nodeId(i + 1),
          { status: { configChecksum } as unknown as NodeStatus },
        ]),
      );
    expect(agreementRefusal(2, 'a', running(['a', 'a', 'a']))).toBeNull();
    expect(agreementRefusal(2, 'b', running(['a', 'a', 'a']))).toMatch(/\[lease\].*nodes 1, 3/);
    // It may go back to what the others have; who does not tell (an older version) or is down holds nobody up.
    expect(agreementRefusal(2, 'a', running(['a', 'b', 'a']))).toBeNull();
    expect(agreementRefusal(2, 'b', running(['', 'a', '']))).toBeNull();
    expect(agreementRefusal(2, 'b', new Map([[nodeId(1), { error: 'down' }]]))).toBeNull();
  });
  test('of the last node with an older MySQL series does not wait for a successor', () => {
    const runs = (...versions: readonly string[]) =>
      new Map(
        versions.map((mysqlVersion, i): [NodeId, Reply] => {
          const view = { voting: true, agent: { mysqlVersion } };
          return [nodeId(i + 1), { status: { members: MEMBERS, configVersion: 1, view } as unknown as NodeStatus }];
        }),
      );
    expect(lastOlderSeries(1, runs('8.4.6', '9.7.4', '9.7.4'))).toBe('8.4');
    expect(lastOlderSeries(1, runs('8.4.6', '9.7.4', '8.4.6'))).toBe('');
    expect(lastOlderSeries(1, runs('8.4.6', '8.4.7', '8.4.7'))).toBe('');
    expect(lastOlderSeries(2, runs('8.4.6', '9.7.4', '9.7.4'))).toBe('');
    expect(lastOlderSeries(1, runs('8.4.6'))).toBe('');
    expect(lastOlderSeries(1, runs('', '9.7.4'))).toBe('');
  });
  test('of the master comes last', () => {
    expect(nextToRestart([1, 2, 3], 1)).toBe(2);
    expect(nextToRestart([1], 1)).toBe(1);
    expect(nextToRestart([2, 3], null)).toBe(2);
  });
});

describe('a restarted node is back', () => {
  const seat = (kind: Seat['kind'], maintenance = false): Seat => ({
    kind,
    election: 'neutral',
    standRefusal: '',
    standInMs: 0,
    handOverTo: 0,
    maintenance,
  });
  const of = (view: Partial<View>, agent: Partial<AgentReport> | null = {}, lagMs = 3): string | null => {
    const full = {
      node: 2,
      epoch: 4,
      master: 1,
      open: true,
      appliedIndex: 9,
      chosenIndex: 9,
      gtidSet: '',
      leaseRemainingMs: 0,
      quorum: true,
      voting: true,
      votingReason: '',
      membership: seat('voter'),
      agentAlive: agent !== null,
      agent: agent === null ? null : replicaReport(agent),
      ...view,
    };
    const status = {
      view: full,
      executedIndex: 9,
      lagMs,
      peers: [],
      pidsJson: '',
      purge: null,
    } as unknown as NodeStatus;
    const replies = new Map<NodeId, Reply>([[nodeId(2), { status }]]);
    const nodes = planCluster(2, 0).nodes.filter(({ id }) => id === 2);
    return notBack({ status: mergeStatus({ cluster: 'c', nodes }, replies, new Map()), replies }, 2);
  };

  test('when it is healthy', () => {
    expect(of({})).toBeNull();
    expect(of({}, { role: 'recovering', servingReads: false, reason: 'starts mysqld' })).toBe(
      'node 2 is recovering: starts mysqld',
    );
    expect(of({}, { servingReads: false })).toBe('node 2 follows, but does not serve reads yet');
    expect(of({}, {}, 5000)).toBe('node 2 is 5000 ms behind');
    expect(of({ voting: false, votingReason: 'its store forgot' })).toBe('node 2 does not vote: its store forgot');
    const replies = new Map<NodeId, Reply>([[nodeId(2), { error: 'no answer' }]]);
    const status = mergeStatus({ cluster: 'c', nodes: planCluster(2, 0).nodes }, replies, new Map());
    expect(notBack({ status, replies }, 2)).toBe('node 2 is down: no answer');
    expect(notBack({ status, replies }, 7)).toBe('node 7 is not in the status');
  });

  test('when it is a learner, a witness or in maintenance again, as it was before', () => {
    const learner = { membership: seat('learner'), voting: false, votingReason: 'a learner' };
    expect(of(learner)).toBeNull();
    expect(of(learner, { servingReads: false })).toMatch(/does not serve reads yet/);
    const witness = { membership: seat('witness') };
    expect(of(witness, null)).toBeNull();
    expect(of({ ...witness, voting: false, votingReason: 'its store forgot' }, null)).toMatch(/does not vote/);
    expect(of({ membership: seat('voter', true) })).toBeNull();
    expect(of({ membership: seat('voter', true) }, { servingReads: false })).toMatch(/does not serve reads yet/);
  });
});
