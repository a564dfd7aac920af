import { describe, expect, onTestFinished, test } from 'vitest';
import { epochOf, instanceId, monoMs, nodeId } from '../../../../../base/brands.ts';
import { switchOff } from '../../../../../base/rules.ts';
import { HolderLease } from '../../../../../binlogsvr/core/lease/holder-lease.ts';
import { initialState } from '../../../../../binlogsvr/core/state/state-machine.ts';
import type { ReplicatedState } from '../../../../../binlogsvr/core/state/state-types.ts';
import type { LogValue } from '../../../../../binlogsvr/core/state/values.ts';

const SELF = nodeId(1);
const at = (ms: number, jump = 0) => ({ now: monoMs(ms), wall: 1e12 + ms + jump });
const elect = (basedOn: number): LogValue => ({
  kind: 'elect',
  node: SELF,
  basedOnEpoch: epochOf(basedOn),
  executedUpTo: instanceId(0),
});
const renew = (epoch: number, renewal: number): LogValue => ({ kind: 'renew', epoch: epochOf(epoch), renewal });
const state = (epoch: number, renewal: number, master = 1, open = true): ReplicatedState => ({
  ...initialState(),
  epoch: epochOf(epoch),
  renewal,
  master: nodeId(master),
  open,
});

function elected(): HolderLease {
  const lease = new HolderLease(SELF, 3000);
  lease.proposing(elect(0), at(100));
  lease.applied(elect(0), true, state(1, 0), at(5000));
  return lease;
}

describe('the holder’s lease', () => {
  test('runs from before the proposal, not from when it was applied', () => {
    expect(elected().remainingMs(at(1100))).toBe(2000);
    expect(elected().remainingMs(at(3100))).toBe(0);
  });

  test('is not extended by a renewal another process proposed, or one that was refused', () => {
    const lease = elected();
    lease.applied(renew(1, 1), true, state(1, 1), at(5000));
    expect(lease.remainingMs(at(1100))).toBe(2000);
    lease.proposing(renew(1, 2), at(1000));
    lease.applied(renew(1, 2), false, state(1, 1), at(5000));
    expect(lease.remainingMs(at(1100))).toBe(2000);
  });

  test('counts from the first copy of a renewal that was proposed twice', () => {
    const lease = elected();
    lease.proposing(renew(1, 1), at(500));
    lease.proposing(renew(1, 1), at(2500));
    lease.applied(renew(1, 1), true, state(1, 1), at(5000));
    expect(lease.remainingMs(at(2500))).toBe(1000);
  });

  test('an election chosen late gives a lease that is over already', () => {
    const lease = new HolderLease(SELF, 3000);
    lease.proposing(elect(0), at(100));
    lease.applied(elect(0), true, state(1, 0), at(5000));
    expect(lease.remainingMs(at(9000))).toBe(0);
  });

  test('ends with a fence, another epoch, and a transfer away', () => {
    const fence: LogValue = { kind: 'fence', epoch: epochOf(1), basedOnRenewal: 0, by: nodeId(2), release: false };
    const fenced = elected();
    fenced.applied(fence, true, state(1, 0, 1, false), at(5000));
    expect(fenced.remainingMs(at(200))).toBe(0);
    const transfer: LogValue = { kind: 'transfer', epoch: epochOf(1), to: nodeId(2), executedUpTo: instanceId(9) };
    const transferred = elected();
    transferred.applied(transfer, true, state(2, 0, 2), at(5000));
    expect(transferred.remainingMs(at(200))).toBe(0);
  });

  test.each([true, false])(
    'ends when the machine is suspended, however briefly (rule lease-by-both-clocks: %s)',
    (holds) => {
      if (!holds) onTestFinished(switchOff('lease-by-both-clocks'));
      // 2,000 ms of true time by now, of which the machine slept 450: monotonic time stood still.
      expect(elected().remainingMs(at(1650, 450))).toBe(holds ? 1000 : 1450);
      // Set back by less than both may differ: monotonic time counts.
      expect(elected().remainingMs(at(2100, -450))).toBe(1000);
    },
  );

  test("does not begin for a switchover's successor before its own first renewal", () => {
    const lease = new HolderLease(SELF, 3000);
    const transfer: LogValue = { kind: 'transfer', epoch: epochOf(1), to: SELF, executedUpTo: instanceId(9) };
    lease.applied(transfer, true, state(2, 0), at(5000));
    expect(lease.remainingMs(at(0))).toBe(0);
    lease.proposing(renew(2, 1), at(10));
    lease.applied(renew(2, 1), true, state(2, 1), at(5000));
    expect(lease.remainingMs(at(10))).toBe(3000);
  });

  test('does not come back in an epoch in which it was given up', () => {
    const lease = elected();
    lease.proposing(renew(1, 1), at(200));
    lease.end(1);
    expect(lease.remainingMs(at(200))).toBe(0);
    lease.applied(renew(1, 1), true, state(1, 1), at(5000));
    expect(lease.remainingMs(at(200))).toBe(0);
  });

  test('is not renewed in an epoch that was given up, even if an earlier epoch is given up later', () => {
    const lease = new HolderLease(SELF, 3000);
    for (const epoch of [2, 1]) lease.end(epoch);
    for (const epoch of [1, 2]) expect(() => lease.proposing(renew(epoch, 1), at(0))).toThrow(/stepping down/);
    lease.proposing(renew(3, 1), at(0));
    lease.applied(renew(3, 1), true, state(3, 1), at(0));
    lease.end(2);
    expect(lease.remainingMs(at(0))).toBe(3000);
  });

  test.each([
    ['a closed epoch', state(1, 0, 1, false), 0],
    ['another master', state(1, 0, 2), 0],
    ['a later epoch of the same master', state(3, 0), 0],
    ['the same epoch', state(1, 5), 3000],
  ])('after a snapshot with %s', (_, installed, remainingMs) => {
    const lease = elected();
    lease.installed(installed);
    expect(lease.remainingMs(at(100))).toBe(remainingMs);
  });

  test("does not begin with another node's election or renewal, even if this node has proposed the same", () => {
    const lease = new HolderLease(SELF, 3000);
    for (const value of [elect(0), renew(1, 1)]) {
      lease.proposing(value, at(0));
      lease.applied(value, true, state(1, 0, 2), at(0));
      expect(lease.remainingMs(at(0))).toBe(0);
    }
  });

  test('forgets proposals that are never applied, and gets no lease from them', () => {
    const lease = new HolderLease(SELF, 3000);
    for (let renewal = 1; renewal <= 100; renewal += 1) lease.proposing(renew(1, renewal), at(0));
    lease.applied(renew(1, 1), true, state(1, 1), at(0));
    expect(lease.remainingMs(at(0))).toBe(0);
  });

  test('a jump between wall and monotonic clock ends it, for good', () => {
    const lease = elected();
    expect(lease.remainingMs(at(300, 10_000))).toBe(0);
    expect(lease.remainingMs(at(300))).toBe(0);
    expect(elected().remainingMs(at(300, -10_000))).toBe(0);
    expect(elected().remainingMs(at(300, 100))).toBeGreaterThan(0);
  });
});
