import { expect, test } from 'vitest';
import { nodeId } from '../../../../../base/brands.ts';
import { PhxError } from '../../../../../base/errors.ts';
import { silentLogger } from '../../../../../base/ports.ts';
import { LogServer } from '../../../../../binlogsvr/core/log/log-server.ts';
import { HandClock } from '../../../../support/fakes/hand-clock.ts';
import { at } from '../paxos/paxos-script.ts';

test.each([
  ['whose vote is needed gets what its thin link carries', true, 100, 1, [256, 600, 600]],
  ['whose vote is needed gets whole replies on a fast link', true, 100, 128, [256, 2048, 2048]],
  ['whose vote is not needed gets whole replies', false, 100, 1, [2048, 2048, 2048]],
  ['that is too far behind to vote gets whole replies', true, 1000, 1, [2048, 2048, 2048]],
])('A peer %s.', async (_, isNeeded, behind, kibPerMs, expected) => {
  const clock = new HandClock();
  const sentKib: number[] = [];
  const entries = async (instance: number, _: number, bytes: number) => [{ instance, value: Buffer.alloc(bytes) }];
  const server = new LogServer({
    clock,
    log: silentLogger,
    applied: () => ({ entries }) as never,
    appliedIndex: () => at(behind),
    needsVoteOf: () => isNeeded,
    sendLearned: (_, [entry]) => sentKib.push(entry!.value.length / 1024),
    sendSnapshot: () => {},
  });
  for (const from of [1, 2, 3]) {
    await server.serve(nodeId(2), at(from));
    await clock.pass(sentKib.at(-1)! / kibPerMs);
  }
  expect(sentKib).toEqual(expected);
});

function serving(entries: () => Promise<unknown>) {
  const sent: string[] = [];
  const server = new LogServer({
    clock: new HandClock(),
    log: silentLogger,
    applied: () => ({ entries }) as never,
    appliedIndex: () => at(9),
    needsVoteOf: () => false,
    sendLearned: (to) => sent.push(`values to ${to}`),
    sendSnapshot: (to) => sent.push(`snapshot to ${to}`),
  });
  return { sent, serve: (to: number) => server.serve(nodeId(to), at(1)) };
}

test('Each peer has one reply in progress, however often it asks.', async () => {
  const { sent, serve } = serving(async () => [{ instance: 1, value: Buffer.alloc(1) }]);
  await Promise.all([2, 2, 3, 2, 3].map(serve));
  await serve(2);
  expect(sent).toEqual(['values to 2', 'values to 3', 'values to 2']);
});

test.each([
  ['PURGED', ['snapshot to 2', 'snapshot to 2']],
  ['STORE_CORRUPT', []],
] as const)('A peer gets a snapshot only in place of purged values. The read fails with %s.', async (code, wanted) => {
  const { sent, serve } = serving(() => Promise.reject(new PhxError(code, 'no values')));
  await serve(2);
  await serve(2);
  expect(sent).toEqual(wanted);
});

test('A peer that asks for the same values again has not shown that its link carries more.', async () => {
  const clock = new HandClock();
  const sentKib: number[] = [];
  const entries = async (instance: number, _: number, bytes: number) => [{ instance, value: Buffer.alloc(bytes) }];
  const server = new LogServer({
    clock,
    log: silentLogger,
    applied: () => ({ entries }) as never,
    appliedIndex: () => at(9),
    needsVoteOf: () => true,
    sendLearned: (_, [entry]) => sentKib.push(entry!.value.length / 1024),
    sendSnapshot: () => {},
  });
  for (const from of [1, 1, 1, 2]) {
    await server.serve(nodeId(2), at(from));
    await clock.pass(100);
  }
  expect(sentKib).toEqual([256, 256, 256, 512]);
});
