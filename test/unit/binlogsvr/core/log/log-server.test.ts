import { expect, test } from 'vitest';
import { nodeId } from '../../../../../base/brands.ts';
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
