import { expect, it } from 'vitest';
import type { CheckState } from '../../../base/check/check-state.ts';
import { trustOf } from '../../../base/check/trust.ts';
import { silentLogger } from '../../../base/ports.ts';
import type { ReplicatedState } from '../../../binlogsvr/core/state/state-types.ts';
import { CONFIRM_MS_MAX, DamageKeeper } from '../../../binlogsvr/damage-keeper.ts';
import type { AgentReport } from '../../../proto/binlogsvr-types.ts';
import { checkJson, findingOf } from '../../support/fakes/check-states.ts';
import { HandClock } from '../../support/fakes/hand-clock.ts';

const damage = [{ schema: 's', name: 't', why: 'page 9 is corrupt' }];
const REASON = 'it cannot read s.t';
const found = (damaged: number[]) => ({ findings: [findingOf([[2, 3], [1]], { unreadable: [1], damaged })] });

/** The keeper of node 1, whose switchovers are refused. */
function keeperOf(check: Partial<CheckState>, damaged = [1], members = [1, 2, 3]) {
  const clock = new HandClock();
  const reports = members.map((node) => ({ node, unreadable: false, damaged: damaged.includes(node) }));
  const switchovers: number[] = [];
  const keeper = new DamageKeeper({
    self: 1,
    state: () => ({ check: { version: 1, json: checkJson(check) }, pause: { since: 0 } }) as unknown as ReplicatedState,
    suspects: () => trustOf({ self: 1, members, master: 1, findings: check.findings ?? [], reports }).suspects,
    peers: () => members.slice(1),
    switchover: async () => {
      switchovers.push(clock.now());
      return { accepted: false, reason: 'undone' };
    },
    clock,
    log: silentLogger,
  });
  const reasonAfter = (report: Partial<AgentReport>): string => {
    keeper.reported(report as AgentReport);
    return keeper.replaceReason;
  };
  return { clock, switchovers, reasonAfter };
}

it('waits a limited time for another node to read the table, unless the check cannot', async () => {
  const { clock, reasonAfter } = keeperOf({});
  expect(reasonAfter({ damage })).toBe('');
  await clock.pass(CONFIRM_MS_MAX);
  expect(reasonAfter({ damage })).toBe(REASON);
  expect(keeperOf(found([1])).reasonAfter({ damage })).toBe(REASON);
  expect(keeperOf({ off: 'it is off' }).reasonAfter({ damage })).toBe(REASON);
});

it('does not act on an error that a clone would not mend, or on a finding from before the last clone', () => {
  expect(keeperOf(found([1]), []).reasonAfter({})).toBe(REASON);
  expect(keeperOf(found([]), []).reasonAfter({})).toBe('');
  expect(keeperOf(found([1]), []).reasonAfter({ reclone: { cloneId: 7, donor: 2, orderId: 0, refusal: '' } })).toBe('');
});

it.each([[[1]], [[1, 2, 3]]])('does nothing if all of the nodes %j are damaged', (nodes) => {
  const { reasonAfter, switchovers } = keeperOf({ off: 'it is off' }, nodes, nodes);
  expect(reasonAfter({ damage, servingWrites: true })).toBe('');
  expect(switchovers).toEqual([]);
});

it('has a damaged master switch over at once, and ever more seldom if that fails', async () => {
  const { clock, reasonAfter, switchovers } = keeperOf({});
  const began = clock.now();
  for (; clock.now() - began < 60_000; await clock.pass(1_000)) reasonAfter({ damage, servingWrites: true });
  expect(switchovers.map((at) => at - began)).toEqual([0, 5_000, 15_000, 35_000]);
});
