import { describe, expect, it } from 'vitest';
import { nodeId } from '../../../../../base/brands.ts';
import { ok, warning } from '../../../../../cli/commands/doctor/finding.ts';
import { judgeStatus } from '../../../../../cli/commands/doctor/judge-status.ts';
import { fatalError, mysqldError } from '../../../../../cli/commands/doctor/log-causes.ts';
import { findingsText } from '../../../../../cli/commands/observe/doctor.ts';
import { plain } from '../../../../../cli/output.ts';
import { statusText } from '../../../../../cli/status-text.ts';
import { slowTablesIn } from '../../../../../mysqld/objects/keyless-tables.ts';
import type { Reply } from '../../../../../observe/status/reply.ts';
import { DOWN, MASTER, master, merge, retention, up } from '../../../../support/fakes/status-replies.ts';

const judge = (...replies: Reply[]) =>
  judgeStatus(merge(...replies), new Map(replies.map((reply, i) => [nodeId(i + 1), reply])), '');
const membership = { kind: 'voter', election: 'neutral', standRefusal: '', standInMs: 0, handOverTo: 0 } as const;

describe('doctor reports what status shows', () => {
  it.each<[string, Reply, string[]]>([
    ['a healthy replica', up(2), []],
    ['a node that is down', DOWN, ['error reachable 2']],
    ['a mysqld that is starting', up(2, {}, { role: 'recovering', reason: 'starts' }), ['error service 2']],
    ['a node that has failed', up(2, {}, { role: 'failed', reason: 'diverged' }), ['error service 2']],
    ['a replica that serves no reads', up(2, {}, { servingReads: false }), ['error service 2']],
    ['a silent agent', up(2, { agentAlive: false }), ['error service 2']],
    ['changed settings', up(2, {}, { pinned: 'sync_binlog is 0' }), ['error settings 2']],
    ['maintenance', up(2, { membership: { ...membership, maintenance: true } }), ['warning maintenance 2']],
    ['a voter without a vote', up(2, { voting: false, votingReason: 'new store' }), ['warning vote 2']],
    ['lag', up(2, {}, {}, { lagMs: 77_864 }), ['warning lag 2']],
    ['a log that is held', up(2, {}, {}, retention({ heldBy: 'node 3' })), ['warning log 2']],
    ["the agent's warning", up(2, {}, { warnings: ['t has no key'] }), ['warning mysql 2']],
  ])('%s', (_, reply, expected) => {
    const bad = judge(master(), reply, up(3)).filter(({ level }) => level !== 'ok');
    expect(bad.map(({ level, check, node }) => `${level} ${check} ${node}`)).toEqual(expected);
    expect(bad.filter(({ remedy }) => remedy === '')).toEqual([]);
    expect(statusText(merge(master(), reply, up(3))).match(/^(warning|error): /gm) ?? []).toHaveLength(bad.length);
  });

  it('reports an error if there is no master', () => {
    expect(judge(master({ open: false }), up(2), up(3))[0]).toMatchObject({ level: 'error', check: 'master', node: 0 });
  });

  it('reports an old prepared XA transaction, and a warning of an unknown kind', () => {
    const preparedXa = [{ xid: "X'61',X'',1", gtid: 'u:5', ms: 3_600_000 }];
    const status = merge(
      up(1, { leaseRemainingMs: 9 }, MASTER, { preparedXa }),
      up(2),
      up(3, {}, { warnings: ['is new'] }),
    );
    const findings = judgeStatus(status, new Map(), '');
    expect(findingsText(findings, false, plain)).toMatch(/Node 3 is new\.[\s\S]*XA COMMIT X'61'/);
  });

  it('a running DDL is shown, and is no problem', () => {
    const ddl = { gtid: 'u:9', statement: 'ALTER TABLE', table: 'd.t', stage: '', percent: 40, ms: 9000 };
    const text = statusText(merge(master(), up(2, {}, { ddl }), up(3)));
    expect(text).toMatch(/^The cluster is healthy[\s\S]*\nNode 2.*ALTER TABLE/);
  });

  it('never advises adding an AUTO_INCREMENT column by ALTER TABLE, because each node would number the rows differently', () => {
    const [finding] = judge(master(), up(2, {}, { warnings: [slowTablesIn([{ name: 'd.t' }])] }), up(3));
    expect(finding?.remedy).toMatch(/never ADD … AUTO_INCREMENT.*CREATE TABLE new LIKE t/);
  });

  it('uses singular and plural correctly', () => {
    const findings = [ok('a', 0, 'x'), ok('b', 0, 'x'), warning('c', 0, 'x', 'y')];
    expect(findingsText(findings, false, plain).split('\n').at(-1)).toBe('2 checks passed, 1 warning');
  });
});

describe('the cause in the logs', () => {
  const lines = (...texts: string[]) => texts.map((text) => ({ at: 0, process: '', text }));
  const BEGINS = 't 0 [System] [MY-010116] [Server] mysqld starting as process 1';
  const READY = 't 0 [System] [MY-010931] [Server] mysqld: ready for connections.';
  const error = (text: string): string => `t 0 [ERROR] [MY-000067] [Server] ${text}`;

  it("is mysqld's first error of its last failed start, also while it tries again", () => {
    expect(mysqldError(lines(BEGINS, error('old'), BEGINS, error('new'), error('Aborting'), BEGINS))).toBe('new');
    expect(mysqldError(lines(BEGINS, error('old'), BEGINS, READY, error('of a client'), BEGINS))).toBe('');
  });

  it('is the error with which a process exited, unless it has run since', () => {
    const exited = ['phxsql: bad setting', 'hint: fix it'];
    expect(fatalError(lines('{}', ...exited), 1e9)).toBe('bad setting hint: fix it');
    expect(fatalError(lines(...exited, '{}'), 1000)).toBe('bad setting hint: fix it');
    expect(fatalError(lines(...exited, '{}'), 1e9)).toBe('');
  });
});
