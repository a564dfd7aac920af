import { expect, it } from 'vitest';
import { SAMPLE_MS, sampleOfPoll } from '../../../../observe/monitor/cluster-sample.ts';
import { HISTORY_MS, History } from '../../../../observe/monitor/history.ts';
import { switchoverAnswer } from '../../../../observe/monitor/switchover-action.ts';
import type { Reply } from '../../../../observe/status/reply.ts';
import type { ClusterStatus } from '../../../../observe/status/status.ts';

const UUID = 'd2fe2c88-ed1c-11f1-a67e-02fc00000001';
const status = (transactions: number, master = 1): ClusterStatus =>
  ({
    epoch: 1,
    master,
    gtid: transactions === 0 ? '' : `${UUID}:1-${transactions}`,
    nodes: [
      { id: 1, lagMs: 0 },
      { id: 2, lagMs: null },
    ],
  }) as unknown as ClusterStatus;
const acks = (count: number, ms: number, pid = 7): ReadonlyMap<number, Reply> =>
  new Map([[1, { status: { view: { sync: { pid, ackedTransactions: count, ackedMs: ms } } } } as unknown as Reply]]);

it('computes rates between two samples, and null where they are unknown', () => {
  const history = new History();
  history.add(sampleOfPoll(0, status(100), acks(10, 50)));
  history.add(sampleOfPoll(5000, status(600), acks(510, 2550)));
  history.add(sampleOfPoll(10_000, status(0), new Map()));
  history.add(sampleOfPoll(15_000, status(700), acks(5, 10, 8)));
  history.add(sampleOfPoll(20_000, status(700), acks(5, 10, 8)));
  expect(history.points.map(({ tps, ackMs }) => [tps, ackMs])).toEqual([
    [null, null],
    [100, 5],
    [null, null],
    [null, null],
    [0, null],
  ]);
  expect(history.points[1]?.lag).toEqual({ '1': 0 });
});

it('forgets what is older than an hour', () => {
  const history = new History();
  for (let at = 0; at <= 2 * HISTORY_MS; at += SAMPLE_MS) history.add(sampleOfPoll(at, status(1), new Map()));
  expect(history.points.length).toBeLessThanOrEqual(HISTORY_MS / SAMPLE_MS);
  expect(history.points[0]?.at).toBeGreaterThan(HISTORY_MS);
});

it('a switchover needs a token that is configured and sent', async () => {
  const ask = (token: string | null, authorization: string | undefined, body = '{"to":2}') => {
    const question = { method: 'POST', path: '/switchover', query: new URLSearchParams(), authorization, body };
    return switchoverAnswer(question, { token, switchOver: async (to) => ({ result: to === 2 ? 'done' : 'refused' }) });
  };
  const codes = [
    await ask(null, 'Bearer null'),
    await ask('secret', undefined),
    await ask('secret', 'Bearer secre'),
    await ask('secret', 'Bearer secret2'),
    await ask('secret', 'secret'),
    await ask('secret', 'Bearer secret', '{"to":"2"}'),
    await ask('secret', 'Bearer secret', 'to=2'),
    await ask('secret', 'Bearer secret', '{"to":3}'),
    await ask('secret', 'Bearer secret'),
  ].map(({ code }) => code);
  expect(codes).toEqual([403, 401, 401, 401, 401, 400, 400, 409, 200]);
});
