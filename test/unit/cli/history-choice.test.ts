import { expect, test } from 'vitest';
import { noteToText } from '../../../base/history/data-note.ts';
import { chooseHistory } from '../../../cli/commands/member/history-choice.ts';
import { verdictOf } from '../../../observe/status/verdict.ts';
import type { View } from '../../../proto/binlogsvr-types.ts';
import { merge, up } from '../../support/fakes/status-replies.ts';

const members = [1, 2, 3].map((node) => ({ node, storeId: `s${node}`, kind: 'voter', host: '' }));
const marksOf = (side: number) => [{ instance: 1, digest: 1 }, ...(side === 0 ? [] : [{ instance: 50, digest: side }])];

/** A node on that side of a fork at instance 50. Side 0 is behind the fork. */
function reply(node: number, side: number, more: object = {}, view: object = {}) {
  const history = {
    id: 'a',
    since: 1,
    marks: marksOf(side),
    storeId: `s${node}`,
    awaits: null,
    trouble: '',
    others: [],
    ...more,
  };
  const gtidSet = `3e11fa47-71ca-11e1-9e33-c80aa9429562:1-${100 + side}`;
  return up(node, { members, history, gtidSet, quorum: false, appliedIndex: side === 0 ? 40 : 100, ...view } as never);
}
const at = (...args: Parameters<typeof reply>): View => (reply(...args) as { status: { view: View } }).status.view;

test('the other side sets its data and its log aside, and a minority goes on without those stores', () => {
  const views = [at(1, 1), at(2, 2), at(3, 2)];
  expect(chooseHistory(views, 2)).toMatchObject({
    orders: new Map([[1, { storeId: 's1', data: true, store: true }]]),
    lost: [],
  });
  expect(chooseHistory(views, 1)).toMatchObject({ survivors: [1], lost: [{ storeId: 's2' }, { storeId: 's3' }] });
});

test('a node whose data alone has another history keeps its log', () => {
  const historyNote = noteToText({ id: 'b', since: 1, marks: [], index: 9, transactions: 1, lastCommitAt: 0 });
  const { orders } = chooseHistory([at(1, 1), at(2, 1, { trouble: 'data' }, { agent: { historyNote } }), at(3, 1)], 1);
  expect([...orders]).toEqual([[2, { storeId: 's2', data: true, store: false }]]);
});

test.each([
  ['is behind the point', [at(1, 0), at(2, 1), at(3, 2)]],
  ['node 3 may have more of it', [at(1, 1), at(2, 2)]],
  ['node 1 does not answer', [at(2, 2), at(3, 2)]],
  ['is a copy', [at(1, 1), at(2, 1, { trouble: 'copy' })]],
  ['has another history than its log', [at(1, 1, { trouble: 'data' }), at(2, 1)]],
  ['runs an older release', [at(1, 1), at(2, 1, {}, { history: null })]],
])('keeping the history of node 1 is refused with "%s"', (text, views) => {
  expect(() => chooseHistory(views, 1)).toThrow(text);
});

test('the status names each history and its command, and does not advise force-quorum', () => {
  const status = merge(reply(1, 1), reply(2, 2), reply(3, 3));
  expect(status.nodes.map(({ serving }) => serving)).toEqual([true, false, false]);
  const { severity, text, next } = verdictOf(status);
  expect(severity).toBe('critical');
  expect(text).toMatch(/different histories.*node 1 has 101 transactions; node 2 has 102 transactions; node 3 has 103/);
  expect(next).toContain('`phxsql keep-history 1` or `phxsql keep-history 2` or `phxsql keep-history 3`');
  expect(merge(reply(1, 0), reply(2, 2), reply(3, 2)).histories).toBeUndefined();
});
