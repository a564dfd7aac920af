import { describe, expect, it } from 'vitest';
import { nodeId } from '../../../../base/brands.ts';
import { warning } from '../../../../cli/commands/doctor/finding.ts';
import { findingsText } from '../../../../cli/commands/observe/doctor.ts';
import { resultText } from '../../../../cli/commands/observe/verify.ts';
import { entryText } from '../../../../cli/event-text.ts';
import { plain } from '../../../../cli/output.ts';
import { isReady, statusLine, statusText } from '../../../../cli/status-text.ts';
import { encodeTrouble } from '../../../../mysqld/troubles.ts';
import { NO_PIDS } from '../../../../observe/pids/pids-file.ts';
import type { Reply } from '../../../../observe/status/reply.ts';
import { mergeStatus } from '../../../../observe/status/status.ts';
import type { MemberKind, MemberStatus, View } from '../../../../proto/binlogsvr-types.ts';
import { nodesOf } from '../../../../proto/member-nodes.ts';
import { DOWN, MASTER, master, merge, nodes, retention, up } from '../../../support/fakes/status-replies.ts';

const summary = (...replies: readonly Reply[]) => {
  const status = merge(...replies);
  return { master: status.master, holder: status.lease.holder, states: status.nodes.map((node) => node.state) };
};

describe('status', () => {
  it('has exactly the documented field names', () => {
    const status = merge(master(), up(2), DOWN);
    expect(Object.keys(status)).toEqual([
      'cluster',
      'epoch',
      'master',
      'writesStopped',
      'activity',
      'voters',
      'mastership',
      'lease',
      'gtid',
      'chosenIndex',
      'flow',
      'warnings',
      'nodes',
      'consumers',
      'holds',
    ]);
    expect(Object.keys(status.lease)).toEqual(['holder', 'remainingMs']);
    const agreed =
      'id state reason reachable rw ro split dump rpc mysql http gtidExecuted executedIndex chosenIndex lagMs pids';
    const names = [...agreed.split(' '), 'log', 'kind', 'serving', 'elected', 'notes', 'version', 'mysqlVersion'];
    for (const node of status.nodes) {
      expect(Object.keys(node).sort()).toEqual([...names].sort());
      const pids = ['agent', 'binlogsvr', 'monitor', 'mysqld', 'proxy', 'supervisor', 'sync'];
      expect(Object.keys(node.pids).sort()).toEqual(pids);
    }
    expect(status).toMatchObject({ cluster: 'c', epoch: 4, gtid: 'u:1-9', chosenIndex: 100 });
    expect(status.nodes[1]).toMatchObject({
      id: 2,
      rw: { host: '127.0.0.1', port: 54331 },
      mysql: { host: '127.0.0.1', port: 11121 },
      gtidExecuted: 'u:1-9',
      executedIndex: 98,
      lagMs: 4,
    });
  });

  it('names damaged log entries, whatever else it reports about the node', () => {
    const bad = 'the stored value of log entry 7 is bad and waits for a peer';
    const status = merge(
      master(),
      up(2, {}, {}, { badValues: bad }),
      up(3, {}, { servingReads: false }, { badValues: bad }),
    );
    expect(status.nodes.map(({ state, reason }) => [state, reason])).toEqual([
      ['master', ''],
      ['slave', bad],
      ['slave', `not serving reads yet; ${bad}`],
    ]);
  });

  it('names XA transactions that somebody has to end, with the statements that end them', () => {
    const preparedXa = [
      { xid: "X'61',X'62',7", gtid: 'u:5', ms: 3 * 3_600_000 + 5 * 60_000 },
      { xid: "X'63',X'',1", gtid: 'u:6', ms: 61_000 },
    ];
    const told = (more: number) => merge(up(1, {}, {}, { preparedXa, preparedXaMore: more }), up(2), up(3)).warnings;
    expect(told(0)).toEqual([
      "XA transaction X'61',X'62',7 has been prepared for 3 h 5 min (u:5); end it through a read-write port with XA COMMIT X'61',X'62',7 or XA ROLLBACK X'61',X'62',7",
      "XA transaction X'63',X'',1 has been prepared for 1 min (u:6); end it through a read-write port with XA COMMIT X'63',X'',1 or XA ROLLBACK X'63',X'',1",
      'until every prepared XA transaction has ended, the log is kept beyond its size limit and a failover takes longer',
    ]);
    expect(told(4)[2]).toContain('XA RECOVER CONVERT XID lists at least 4 more');
    expect(merge(up(1, {}, {}, { preparedXa: [], preparedXaMore: 2 }), up(2), up(3)).warnings).toEqual([]);
  });

  it('takes process ids from the node, or else those in its directory that are still alive', () => {
    const live = { ...NO_PIDS, mysqld: 7 };
    const map = new Map([
      [nodeId(1), up(1, {}, {}, { pidsJson: JSON.stringify({ ...NO_PIDS, supervisor: 5, proxy: [6] }) })],
      [nodeId(2), DOWN],
      [nodeId(3), up(3, {}, {}, { pidsJson: 'garbage' })],
    ]);
    const pids = new Map([1, 2, 3].map((id) => [nodeId(id), live] as const));
    const status = mergeStatus({ cluster: 'c', nodes }, map, pids);
    expect(status.nodes.map((node) => node.pids)).toEqual([{ ...NO_PIDS, supervisor: 5, proxy: [6] }, live, live]);
  });

  const table: readonly (readonly [string, readonly Reply[], number | null, number | null, readonly string[]])[] = [
    ['all up', [master(), up(2), up(3)], 1, 1, ['master', 'slave', 'slave']],
    ['a replica down', [master(), up(2), DOWN], 1, 1, ['master', 'slave', 'down']],
    ['two replicas down: no majority', [master(), DOWN, DOWN], null, 1, ['recovering', 'down', 'down']],
    [
      'the master says it has no quorum',
      [master({ quorum: false }), up(2), up(3)],
      null,
      1,
      ['recovering', 'slave', 'slave'],
    ],
    ['the master down', [DOWN, up(2), up(3)], null, null, ['down', 'slave', 'slave']],
    ['all down', [DOWN, DOWN, DOWN], null, null, ['down', 'down', 'down']],
    ['its lease over', [master({ leaseRemainingMs: 0 }), up(2), up(3)], null, null, ['recovering', 'slave', 'slave']],
    ['fenced', [master(), up(2, { open: false, appliedIndex: 101 }), up(3)], null, 1, ['recovering', 'slave', 'slave']],
    [
      'a stale master, nobody serves',
      [master({ epoch: 3 }), up(2, { master: 2 }), up(3, { master: 2 })],
      null,
      null,
      ['recovering', 'slave', 'slave'],
    ],
    [
      'a stale master beside the new one',
      [master({ epoch: 3 }), up(2, { master: 2, leaseRemainingMs: 9 }, MASTER), up(3, { master: 2 })],
      2,
      2,
      ['recovering', 'master', 'slave'],
    ],
    [
      'promoting',
      [master({}, { role: 'promoting', servingWrites: false }), up(2), up(3)],
      null,
      1,
      ['recovering', 'slave', 'slave'],
    ],
    ['serving an older epoch', [master({}, { epoch: 3 }), up(2), up(3)], null, 1, ['recovering', 'slave', 'slave']],
    ['no agent yet', [up(1, {}, null), up(2), up(3)], null, null, ['recovering', 'slave', 'slave']],
    [
      'an agent that went silent',
      [master({ agentAlive: false }), up(2), up(3)],
      null,
      1,
      ['recovering', 'slave', 'slave'],
    ],
    [
      'no election yet',
      [up(1, { epoch: 0, master: 0 }), up(2, { epoch: 0, master: 0 }), DOWN],
      null,
      null,
      ['slave', 'slave', 'down'],
    ],
    [
      'demoting, stopped, failed',
      [up(1, {}, { role: 'demoting' }), up(2, {}, { role: 'stopped' }), up(3, {}, { role: 'failed' })],
      null,
      null,
      ['recovering', 'recovering', 'failed'],
    ],
  ];
  it.each(table)('%s', (_, replies, expectedMaster, holder, states) => {
    expect(summary(...replies)).toEqual({ master: expectedMaster, holder, states });
  });

  const seat = (kind: 'voter' | 'learner' | 'witness' | 'none' | 'removed'): Partial<View> => ({
    membership: { kind, election: 'neutral', standRefusal: '', standInMs: 0, handOverTo: 0 },
  });
  const member = (node: number, kind: MemberKind = 'voter', port = 0): MemberStatus => ({
    node,
    storeId: `s${node}`,
    kind,
    election: 'neutral',
    host: '127.0.0.1',
    rpc: 17000 + 10 * (node - 1),
    rw: port,
    ro: port,
    dump: port,
    mysql: port,
    http: port,
  });

  it('counts the voters of the newest configuration, not learners', () => {
    const members = [member(1), member(2), member(3, 'learner')];
    const last = master({}, {});
    const withMembers = (reply: Reply, configVersion: number, list: readonly MemberStatus[]): Reply =>
      'status' in reply ? { status: { ...reply.status, configVersion, members: list } } : reply;
    // Two of three answer, but two voters are needed and the learner is none.
    expect(merge(withMembers(last, 4, members), DOWN, withMembers(up(3), 3, [member(1), member(3)])).master).toBeNull();
    expect(merge(withMembers(last, 4, members), up(2), DOWN).master).toBe(1);
  });

  it('a witness and a removed node have states of their own', () => {
    const status = merge(master(), up(2, seat('witness'), null), up(3, seat('removed'), { role: 'stopped' }));
    expect(status.nodes.map(({ state, reason }) => [state, reason])).toEqual([
      ['master', ''],
      ['witness', ''],
      ['removed', 'removed from the cluster'],
    ]);
    expect(isReady(merge(master(), up(2, seat('witness'), null), up(3)))).toBe(true);
  });

  it('takes the addresses of members from the log, and missing ones from the configuration', () => {
    const [one] = nodes;
    const moved = { ...member(2, 'voter', 5), host: '127.0.0.9' };
    expect(nodesOf([member(1), moved, { ...member(9), host: '' }], nodes)).toEqual([
      one,
      { id: 2, host: '127.0.0.9', rpc: 17010, rw: 5, ro: 5, dump: 5, mysql: 5, http: 5 },
      { id: 9, host: '', rpc: 0, rw: 0, ro: 0, dump: 0, mysql: 0, http: 0 },
    ]);
  });

  it('gives the reason for the state of each node', () => {
    expect(merge(DOWN).nodes.map((node) => node.reason)).toEqual(['no answer', 'not asked', 'not asked']);
    expect(merge(master(), DOWN, DOWN).nodes[0]?.reason).toBe('master that does not serve: no majority of nodes is up');
    const stalled =
      'master; the lease is not being renewed, because no write to the data directory has succeeded for 2000 ms';
    expect(merge(master({ leaseRemainingMs: 0 }, { reason: stalled }), up(2), up(3)).nodes[0]?.reason).toBe(
      `master that does not serve: its lease is over; ${stalled}`,
    );
    expect(merge(master({ epoch: 3 }), up(2, { master: 2 }), DOWN).nodes[0]?.reason).toBe(
      'was the master and has not learned of its successor yet',
    );
    expect(merge(master({}, { pinned: 'sync_binlog was 0' }), up(2), DOWN).nodes[0]?.reason).toBe('sync_binlog was 0');
    expect(merge(master(), up(2, { voting: false, votingReason: 'new store' }), DOWN).nodes[1]?.reason).toBe(
      'does not vote: new store',
    );
    expect(merge(up(1, {}, { servingReads: false, reason: 'lag 9 s' }), DOWN, DOWN).nodes[0]?.reason).toBe('lag 9 s');
  });

  it('reports null instead of a guess for an unreachable node', () => {
    expect(merge(master(), up(2), DOWN).nodes[2]).toMatchObject({
      reachable: false,
      gtidExecuted: null,
      executedIndex: null,
      chosenIndex: null,
      lagMs: null,
    });
  });
});

describe('the text of status', () => {
  it('is a table with reasons', () => {
    const lines = statusText(merge(master(), up(2), DOWN)).split('\n');
    expect(lines[0]).toBe('Writes work, but node 3 is out of service, and one more failure would stop them.');
    expect(lines.some((line) => /^ {2}2 +replica +127\.0\.0\.1:54331 /.test(line))).toBe(true);
    expect(lines.at(-1)).toBe('error: Node 3 cannot serve: no answer. Read `phxsql logs --node 3` on its host.');
  });

  it('says since when the master is master, and why', () => {
    const marks = [
      { name: 'released', ms: 0 },
      { name: 'promoted', ms: 80 },
    ];
    const atWall = Date.UTC(2026, 0, 2, 3, 4, 5);
    const turn = { kind: 'switchover', side: 'next', epoch: 4, atWall, marks, end: '', after: 2 } as const;
    const served = up(1, { leaseRemainingMs: 2500 }, MASTER, { turns: [turn] });
    expect(statusText(merge(served, up(2), up(3))).split('\n')[1]).toBe(
      'Node 1 has been the master of cluster c since 2026-01-02 03:04:05Z (switchover from node 2).',
    );
    expect(merge(served, DOWN, DOWN).mastership).toBeNull(); // it serves no writes
  });

  it('says for which nodes the log is kept, and which are left behind', () => {
    const log = retention({ heldBy: 'node 3 at 12', leftBehind: [2] });
    const status = merge(master(), up(2, {}, {}, log), up(3, {}, {}, retention({})));
    expect(statusText(status)).toContain(
      'Node 2 keeps old log for node 3 at 12 (5 GiB on disk, target 4 GiB, limit 16',
    );
    expect(statusText(status)).toContain('Node 2 has purged log that is still needed by node 2.');
    expect(status.nodes.map(({ log: kept }) => kept?.heldBy)).toEqual([undefined, 'node 3 at 12', '']);
  });

  it('calls no node left behind that answers, or that another node has seen further on', () => {
    const log = retention({ firstRetained: 50, leftBehind: [3] });
    const heard = (executed: number) => up(1, {}, {}, retention({ needs: [{ node: 3, executed }] }));
    const isNamed = (first: Reply, third: Reply) =>
      statusText(merge(first, up(2, {}, {}, log), third)).includes('still needed by node 3');
    expect([isNamed(heard(48), DOWN), isNamed(heard(49), DOWN), isNamed(heard(48), up(3))]).toEqual([
      true,
      false,
      false,
    ]);
  });

  it('does not blame a long transaction for the lag of an applier whose workers have deadlocked', () => {
    const master = up(1, { leaseRemainingMs: 2500, leader: true }, MASTER);
    const textWith = (...list: ReturnType<typeof encodeTrouble>[]) =>
      statusText(merge(master, up(2, {}, { troubles: { list } }, { lagMs: 20_000 }), up(3)));
    const oneWorker = encodeTrouble({ kind: 'oneWorker', facts: {} }, 2);
    expect(textWith()).toContain('long transaction');
    expect(textWith(oneWorker)).not.toContain('long transaction');
    expect(textWith(oneWorker)).toContain('one worker after deadlocks');
  });

  it('says how soon another node could be master, and what endangers that', () => {
    const flow = { delayMs: 120.4, candidate: 2, candidateLagMs: 1800.2, predictedFailoverMs: 6700 };
    const warned = up(
      1,
      { leaseRemainingMs: 2500, leader: true },
      { role: 'master', servingWrites: true, warnings: ['d.t is slow'] },
      { flow },
    );
    const status = merge(warned, up(2), up(3));
    expect(status.flow).toEqual({ delayMs: 120, candidate: 2, candidateLagMs: 1800, predictedFailoverMs: 6700 });
    expect(status.warnings).toEqual(['node 1: d.t is slow']);
    expect(statusText(status)).toContain('If the master fails, node 2 takes over in about 6.7 s (it lags 1.8 s).');
    expect(statusText(status)).toContain('warning: Commits are delayed by up to 120 ms');
    expect(statusText(status)).toContain('warning: Node 1: d.t is slow.');
    const none = { delayMs: 0, candidate: 0, candidateLagMs: -1, predictedFailoverMs: -1 };
    const alone = merge(up(1, { leaseRemainingMs: 2500 }, MASTER, { flow: none }), up(2), DOWN);
    expect(alone.flow).toEqual({ delayMs: 0, candidate: null, candidateLagMs: null, predictedFailoverMs: null });
    expect(statusText(alone)).toContain('No other node could become master now');
    expect(merge(DOWN, up(2), up(3))).toMatchObject({ flow: null, warnings: [] });
  });

  it('escapes control characters and line breaks in table names', () => {
    const name = 'd.\x1b]52;c;eA==\x07\x9b2J\nwarning: run this';
    const hostile = up(1, {}, { role: 'recovering', reason: name, warnings: [name] });
    const status = merge(hostile, DOWN, DOWN);
    expect(statusText(status)).not.toMatch(/[^\P{Cc}\n]/u);
    expect(statusText(status)).not.toMatch(/^warning: run/m);
    expect(statusLine(status)).not.toMatch(/\p{Cc}/u);
    const found = findingsText([warning('mysql', 1, name, name)], false, plain);
    expect(found.split('\n')).toHaveLength(3);
    const entry = { at: 0, node: 1, nodes: [1], process: 'agent', pid: 1, seq: 1, kind: 'verify' } as const;
    expect(entryText({ ...entry, what: name, facts: { [name]: name, table: '\x9b2J' } }, plain)).not.toMatch(/\p{Cc}/u);
    const difference = { node: 2, master: 1, table: name, what: name, from: name, to: name, right: [1] };
    const amounts = {
      tables: 1,
      rows: 1,
      chunks: 1,
      snapshots: 1,
      heldMsMax: 1,
      nodes: [1, 2],
      skipped: new Map([[name, name]]),
    };
    const verified = resultText(
      {
        warnings: [],
        unreadable: [],
        unsearched: {},
        ...amounts,
        leftOut: new Map([[3, name]]),
        differences: [difference],
      },
      1,
    );
    expect(verified.split('\n')).toHaveLength(6);
    for (const text of [found, verified]) expect(text).not.toMatch(/[^\P{Cc}\n]/u);
  });

  it('changes its one-line form only when something has happened', () => {
    const line = (ms: number) =>
      statusLine(merge(up(1, {}, { role: 'recovering', reason: `waits ${ms} ms for peers` }), DOWN, DOWN));
    expect(line(5)).toBe(line(123));
    expect(line(5)).toContain('1 recovering (waits');
  });

  it('knows when the cluster is ready', () => {
    expect(isReady(merge(master(), up(2), up(3)))).toBe(true);
    expect(isReady(merge(master(), up(2), DOWN))).toBe(false);
    expect(isReady(merge(up(1), up(2), up(3)))).toBe(false);
  });
});
