import { expect, test } from 'vitest';
import { type InstanceId, instanceId, monoMs } from '../../../../base/brands.ts';
import { Prng } from '../../../../base/prng.ts';
import {
  type Lane,
  PROPOSE_WAITERS_MAX,
  PROPOSE_WAITING_BYTES_MAX,
  Proposals,
} from '../../../../binlogsvr/core/proposals.ts';
import type { Applied } from '../../../../binlogsvr/core/state/state-types.ts';

function appliedAt(instance: InstanceId): Applied {
  return { instance, value: { kind: 'noop' }, accepted: true, code: null, reason: '', transactions: [] };
}

function book(window: number) {
  const core = { next: 1, free: window, wait: true };
  const proposals = new Proposals({
    propose: () => {
      if (core.free === 0) return null;
      core.free -= 1;
      core.next += 1;
      return instanceId(core.next - 1);
    },
    mayWait: () => core.wait,
  });
  return { core, proposals };
}

const value = (n: number): Uint8Array => Buffer.from([n]);

test('a proposal resolves when its instance is applied with its value, and fails with NOT_LEADER for another value', async () => {
  const { proposals } = book(2);
  const first = proposals.submit(value(1), 'data', 1000);
  const second = proposals.submit(value(2), 'data', 1000);
  proposals.applied(value(1), appliedAt(instanceId(1)));
  proposals.applied(value(9), appliedAt(instanceId(2)));
  expect((await first).instance).toBe(1);
  await expect(second).rejects.toMatchObject({ code: 'NOT_LEADER' });
});

test('proposals get their instances in order within a lane', async () => {
  const { core, proposals } = book(1);
  const all = [1, 2, 3].map((n) => proposals.submit(value(n), 'data', 1000));
  core.free = 1;
  const late = proposals.submit(value(4), 'data', 1000);
  proposals.pump();
  core.free = 2;
  proposals.pump();
  for (const n of [1, 2, 3, 4]) proposals.applied(value(n), appliedAt(instanceId(n)));
  expect((await Promise.all([...all, late])).map((a) => a.instance)).toEqual([1, 2, 3, 4]);
});

test('a failure is final if nothing was proposed, and has an unknown outcome otherwise', async () => {
  const { core, proposals } = book(1);
  const placed = proposals.submit(value(1), 'data', 500);
  const queued = proposals.submit(value(2), 'data', 500);
  proposals.expire(monoMs(501));
  await expect(placed).rejects.toMatchObject({ code: 'TIMEOUT' });
  await expect(queued).rejects.toMatchObject({ code: 'BUSY' });
  const waiting = proposals.submit(value(3), 'data', 1000);
  core.wait = false;
  proposals.pump();
  await expect(waiting).rejects.toMatchObject({ code: 'NOT_LEADER' });
  await expect(proposals.submit(value(4), 'data', 1000)).rejects.toMatchObject({ code: 'NOT_LEADER' });
});

test('the queue of proposals is bounded', async () => {
  const { proposals } = book(0);
  const all = Array.from({ length: PROPOSE_WAITERS_MAX }, () => proposals.submit(value(1), 'data', 1000));
  await expect(proposals.submit(value(2), 'data', 1000)).rejects.toMatchObject({ code: 'BUSY' });
  proposals.close();
  await Promise.allSettled(all);
});

test('nothing is proposed while proposals are held, and all go on after the release', async () => {
  const { proposals } = book(9);
  proposals.hold(true);
  const waiting = proposals.submit(value(1), 'lease', 1000);
  expect(proposals.placed).toBe(0);
  proposals.hold(false);
  expect(proposals.placed).toBe(1);
  proposals.applied(value(1), appliedAt(instanceId(1)));
  await waiting;
});

test('a proposal that a snapshot covers has an unknown outcome at once, and later ones go on', async () => {
  const { proposals } = book(2);
  const first = proposals.submit(value(1), 'data', 1000);
  const second = proposals.submit(value(2), 'data', 1000);
  proposals.skipped(instanceId(1));
  await expect(first).rejects.toMatchObject({ code: 'UNAVAILABLE' });
  proposals.applied(value(2), appliedAt(instanceId(2)));
  expect((await second).instance).toBe(2);
});

/** The list receives the outcome of each proposal as soon as it is known. */
function track(outcomes: string[], proposal: Promise<Applied>): void {
  const index = outcomes.push('open') - 1;
  const settle = (outcome: string): void => void outcomes.splice(index, 1, outcome);
  proposal.then(
    ({ instance }) => settle(`applied at ${instance}`),
    ({ code }) => settle(code),
  );
}

test.each(['is placed', 'expires', 'is refused'])(
  'waiting bytes are bounded, and a value that %s makes room',
  async (end) => {
    const { core, proposals } = book(0);
    const half = new Uint8Array(PROPOSE_WAITING_BYTES_MAX / 2);
    for (let round = 0; round < 2; round += 1) {
      const outcomes: string[] = [];
      for (const bytes of [half, half, value(1)]) track(outcomes, proposals.submit(bytes, 'data', 1000));
      // Binlog data never keeps a renewal from waiting.
      track(outcomes, proposals.submit(value(2), 'lease', 1000));
      await Promise.resolve();
      expect(outcomes).toEqual(['open', 'open', 'BUSY', 'open']);
      Object.assign(core, { free: end === 'is placed' ? 3 : 0, wait: end !== 'is refused' });
      proposals.pump();
      if (end === 'expires') proposals.expire(monoMs(1000));
      core.wait = true;
    }
  },
);

test('a change of the voters is proposed at once, even during a hold, or never', async () => {
  const { core, proposals } = book(1);
  const outcomes: string[] = [];
  proposals.hold(true);
  for (const n of [1, 2]) track(outcomes, proposals.submitAlone(value(n), 1000));
  core.free = 1;
  proposals.hold(false);
  proposals.applied(value(1), appliedAt(instanceId(1)));
  await Promise.resolve();
  expect([outcomes, core.free]).toEqual([['applied at 1', 'NOT_LEADER'], 1]);
});

test('whatever happens, each lane keeps its order, and every outcome is true', async () => {
  const seen = new Set<string>();
  for (let seed = 1; seed <= 200; seed += 1) {
    const random = new Prng(seed);
    const core = { free: 0, leads: true, isHeld: false, now: 0, decided: 0 };
    const slots: number[] = [];
    const lanes: Lane[] = [];
    const outcomes: string[] = [];
    const deadlines: number[] = [];
    const truth = new Map<number, string>();
    const proposals = new Proposals({
      propose: ([id = 0], lane) => {
        if (core.free === 0 || !core.leads) return null;
        const isOvertaken = slots.some((other) => lanes[other] === lane && other >= id);
        expect([core.isHeld, lane, isOvertaken], `seed ${seed}`).toEqual([false, lanes[id], false]);
        core.free -= 1;
        return instanceId(slots.push(id));
      },
      mayWait: () => core.leads,
    });
    const decide = (outcome: (instance: InstanceId, id: number) => string): void => {
      const id = slots[core.decided];
      if (id === undefined) return;
      core.decided += 1;
      const found = outcome(instanceId(core.decided), id);
      if (!truth.has(id)) truth.set(id, found);
    };
    const submit = (): void => {
      const [lane, timeoutMs] = [random.pick<Lane>(['lease', 'data']), 1 + random.below(4)];
      deadlines.push(core.now + timeoutMs);
      track(outcomes, proposals.submit(value(lanes.push(lane) - 1), lane, timeoutMs, core.now));
    };
    const steps = [
      submit,
      submit,
      () => Object.assign(core, { free: core.free + random.below(3) }),
      () => proposals.pump(),
      () => Object.assign(core, { leads: random.chance(5, 6) }),
      () => {
        core.isHeld = random.chance(1, 3);
        proposals.hold(core.isHeld);
      },
      () => {
        core.now += 1;
        proposals.expire(monoMs(core.now));
        for (const id of slots) if (deadlines[id]! <= core.now && !truth.has(id)) truth.set(id, 'TIMEOUT');
      },
      () =>
        decide((instance, id) => {
          const isOwn = random.chance(3, 4);
          proposals.applied(value(isOwn ? id : 255), appliedAt(instance));
          return isOwn ? `applied at ${instance}` : 'NOT_LEADER';
        }),
      () =>
        decide((instance) => {
          proposals.skipped(instance);
          return 'UNAVAILABLE';
        }),
    ];
    for (let step = 0; step < 60; step += 1) random.pick(steps)();
    expect(proposals.placed, `seed ${seed}`).toBe(slots.filter((id) => !truth.has(id)).length);
    proposals.close();
    await Promise.resolve();
    const wrong = outcomes.filter((outcome, id) =>
      slots.includes(id)
        ? outcome !== (truth.get(id) ?? 'UNAVAILABLE')
        : !['BUSY', 'NOT_LEADER', 'UNAVAILABLE'].includes(outcome),
    );
    expect([wrong, proposals.placed], `seed ${seed}`).toEqual([[], 0]);
    for (const outcome of outcomes) seen.add(outcome.split(' ')[0]!);
  }
  expect(seen).toEqual(new Set(['applied', 'BUSY', 'NOT_LEADER', 'TIMEOUT', 'UNAVAILABLE']));
});

test('no waiting value expires from between two others', async () => {
  const { core, proposals } = book(0);
  const outcomes: string[] = [];
  for (const ms of [10, 11, 10, 11]) track(outcomes, proposals.submit(value(1), 'data', ms));
  proposals.expire(monoMs(10));
  core.free = 9;
  proposals.pump();
  await Promise.resolve();
  expect([outcomes, proposals.placed]).toEqual([['BUSY', 'open', 'open', 'open'], 3]);
});
