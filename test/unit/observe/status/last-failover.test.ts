import { expect, test } from 'vitest';
import { nodeId } from '../../../../base/brands.ts';
import { lastFailover, lastFailoverText, mastershipOf } from '../../../../observe/status/last-failover.ts';
import type { Reply } from '../../../../observe/status/reply.ts';
import type { MasterChange, NodeStatus } from '../../../../proto/binlogsvr-types.ts';

const turn = (epoch: number, side: MasterChange['side'], marks: Readonly<Record<string, number>>): MasterChange => ({
  kind: 'failover',
  side,
  epoch,
  atWall: Date.UTC(2026, 0, 2, 3, 4, 5, 678) + epoch,
  marks: Object.entries(marks).map(([name, ms]) => ({ name, ms })),
  end: side === 'next' ? 'open for writes' : 'stepped down as master',
});
const replies = (turns: Readonly<Record<number, readonly MasterChange[] | null>>) =>
  new Map(
    Object.entries(turns).map(([node, told]): [ReturnType<typeof nodeId>, Reply] => [
      nodeId(Number(node)),
      told === null ? { error: 'down' } : { status: { turns: told } as unknown as NodeStatus },
    ]),
  );

const FORMER = turn(7, 'former', { 'mysqld gone': 0, reaped: 4, released: 11 });
const NEXT = turn(7, 'next', { released: 0, elected: 20, promoted: 90, 'first write': 120 });

test('the last change of master is put together from the records of both nodes', () => {
  const last = lastFailover(replies({ 1: [turn(5, 'next', {}), FORMER], 2: [turn(6, 'former', {}), NEXT], 3: null }));
  expect(last).toMatchObject({ epoch: 7, kind: 'failover', from: 1, to: 2, toFirstWriteMs: 120 });
  expect(lastFailoverText(last)).toBe(`last change of master: node 2 after node 1, failover

  node 1, the former master: stepped down as master
    2026-01-02T03:04:05.685Z by its clock, then
         0 ms  mysqld gone
         4 ms  reaped
        11 ms  released

  node 2, the next master: open for writes
    2026-01-02T03:04:05.685Z by its clock, then
         0 ms  released
        20 ms  elected
        90 ms  promoted
       120 ms  first write

Each node counts from its own first step. The clocks of the nodes may differ.`);
});

test('status says since when the master has been master, and why', () => {
  const at = Date.UTC(2026, 0, 2, 3, 4, 5, 678) + 7 + 90;
  const why = (next: Partial<MasterChange>, former: readonly MasterChange[] = []) =>
    mastershipOf(7, replies({ 1: former, 2: [{ ...NEXT, ...next }] }));
  expect(why({}, [FORMER])).toEqual({ since: new Date(at).toISOString(), why: 'mysqld of node 1 ended' });
  expect(why({ after: 1 })?.why).toBe('node 1 stepped down');
  expect(why({ after: 1, kind: 'switchover' })?.why).toBe('switchover from node 1');
  expect(why({ after: 2 })?.why).toBe('elected again');
  expect(why({ after: 3, marks: turn(7, 'next', { expired: 3400, promoted: 3500 }).marks })?.why).toBe(
    'node 3 was lost',
  );
  expect(why({})?.why).toBe('elected');
  expect(mastershipOf(8, replies({ 2: [NEXT] }))).toBeNull(); // its agent was restarted
});

test('the report copes with a former master that does not answer, with no first write, and with no record at all', () => {
  const lone = turn(8, 'next', { expired: 0, promoted: 60 });
  expect(lastFailover(replies({ 1: null, 2: [lone] }))).toMatchObject({ from: 0, to: 2, toFirstWriteMs: null });
  expect(lastFailover(replies({ 1: null, 2: [] }))).toBeNull();
  expect(lastFailoverText(null)).toMatch(/no node remembers/);
});

test('a switchover that was undone does not count as a change of master', () => {
  const undone = turn(9, 'former', { asked: 0, undone: 900 });
  expect(lastFailover(replies({ 1: [FORMER, undone], 2: [NEXT] }))).toMatchObject({ epoch: 7 });
});
