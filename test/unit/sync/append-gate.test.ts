import { expect, test, vi } from 'vitest';
import { AppendGate, GATE_MS_MAX } from '../../../sync/append-gate.ts';
import type { AppendResult } from '../../../sync/append-store.ts';
import { HandClock } from '../../support/fakes/hand-clock.ts';
import { ACCEPTED, REFUSED, stateOf } from './sync-world.ts';

function gateAndAppends() {
  const clock = new HandClock();
  const started: PromiseWithResolvers<AppendResult>[] = [];
  const append = (): Promise<AppendResult> => {
    started.push(Promise.withResolvers());
    return started.at(-1)!.promise;
  };
  const gate = new AppendGate({ awaitOlderAppends: async (epoch) => stateOf(epoch), append }, clock);
  return { clock, started, gate };
}

test('Only its own holder opens the gate, and nobody else gets a hold meanwhile.', async () => {
  const { clock, started, gate } = gateAndAppends();
  const earlier = await gate.close(100);
  expect(gate.open(earlier)).toBe(true);
  const id = await gate.close(500);
  void gate.append(1, 0, []);
  await expect(gate.close(500)).rejects.toMatchObject({ code: 'BUSY' });
  expect(gate.open(earlier)).toBe(false);
  await clock.pass(499);
  expect(started).toHaveLength(0);
  expect([gate.open(id), gate.open(id), started.length]).toEqual([true, false, 1]);
});

test.each([
  [200, 200],
  [60_000, GATE_MS_MAX],
])('A hold of %i ms ends by itself after %i ms, and its holder is told so.', async (asked, lasts) => {
  const { clock, started, gate } = gateAndAppends();
  const id = await gate.close(asked);
  void gate.append(1, 0, []);
  await clock.pass(lasts - 1);
  expect(started).toHaveLength(0);
  await clock.pass(1);
  expect([started.length, gate.open(id)]).toEqual([1, false]);
});

test("A hold waits for every append in flight, whose callers get the store's own answers.", async () => {
  const { clock, started, gate } = gateAndAppends();
  expect(await gate.awaitOlderAppends(3)).toEqual(stateOf(3));
  const results = Promise.allSettled([0, 1, 2].map((follows) => gate.append(1, follows, [])));
  const isHeld = vi.fn();
  void gate.close(500).then(isHeld);
  const reason = new Error('the outcome is unknown');
  started[0]!.resolve(ACCEPTED);
  started[1]!.reject(reason);
  await clock.pass(10);
  expect(isHeld).not.toHaveBeenCalled();
  started[2]!.resolve(REFUSED);
  await clock.pass(10);
  expect(isHeld).toHaveBeenCalled();
  expect(await results).toMatchObject([{ value: ACCEPTED }, { reason }, { value: REFUSED }]);
});
