import { describe, expect, it, onTestFinished } from 'vitest';
import { awaitProof, chooseBackupDonor, chooseBackupNode } from '../../../../backup/create/donor.ts';
import { switchOff } from '../../../../base/rules.ts';
import type { NodeAnswer, PolledNode } from '../../../../mysqld/clone/clone-donor.ts';
import type { AgentReport } from '../../../../proto/binlogsvr-types.ts';
import { HandClock } from '../../../support/fakes/hand-clock.ts';

function polledNode(node: number, role: string, more: Partial<NodeAnswer> = {}, mysqlVersion = '8.4.6'): PolledNode {
  const agent = { role, servingReads: true, servingWrites: true, mysqldPid: 7, gtidExecuted: '', mysqlVersion };
  const answer = { agent: agent as AgentReport, logSet: '', executedIndex: 10, ...more };
  return { node, host: 'db', port: 1, answer, error: '' };
}

const MASTER = polledNode(1, 'master', { executedIndex: 12 });

it('copies the replica that it runs on, or from the master the freshest replica', () => {
  const polled = [MASTER, polledNode(2, 'replica'), polledNode(3, 'replica', { executedIndex: 11 })];
  expect([1, 2, 3].map((self) => chooseBackupDonor(polled, self).node)).toEqual([3, 2, 3]);
  expect(chooseBackupNode(polled)).toBe(3);
});

it('copies the master only if no replica is fit', () => {
  const unfit = [polledNode(2, 'recovering'), polledNode(3, 'replica', { maintenance: true })];
  expect(chooseBackupDonor([MASTER, ...unfit, polledNode(4, 'replica', {}, '8.4.7')], 1).node).toBe(1);
  expect(chooseBackupNode([MASTER, ...unfit])).toBe(1);
  expect(() => chooseBackupDonor([MASTER, ...unfit], 3)).toThrow('node 3 is in maintenance');
  expect(() => chooseBackupNode(unfit)).toThrow('node 2 is not healthy (recovering); node 3 is in maintenance');
});

it('copies a replica that is cut off only if nothing else serves', () => {
  const stale = { ...polledNode(2, 'replica'), isStale: true };
  expect([chooseBackupNode([MASTER, stale]), chooseBackupDonor([MASTER, stale], 1).node]).toEqual([1, 1]);
  expect(chooseBackupNode([stale])).toBe(2);
});

it('never copies a suspect replica, and a suspect master only if no trusted node serves', () => {
  const wrong = { ...polledNode(2, 'replica', { executedIndex: 11 }), suspicion: 'its data differs' };
  expect(chooseBackupNode([MASTER, wrong, polledNode(3, 'replica')])).toBe(3);
  expect([1, 2].map((self) => chooseBackupDonor([MASTER, wrong], self).node)).toEqual([1, 1]);
  expect(() => chooseBackupDonor([wrong], 2)).toThrow('because its data differs');
  const master = { ...MASTER, suspicion: 'its data differs' };
  expect(chooseBackupDonor([master, polledNode(3, 'replica')], 1).node).toBe(3);
  expect(chooseBackupDonor([master, wrong], 1).node).toBe(1);
});

describe('an unproved replica', () => {
  const unproved = { ...polledNode(2, 'replica', { executedIndex: 11 }), isUnproved: true };
  const proved = { ...polledNode(3, 'replica'), cloneId: 7 };

  it('gives way to a proved one, or else to the master', () => {
    expect(chooseBackupNode([MASTER, unproved, proved])).toBe(3);
    expect(chooseBackupDonor([MASTER, unproved, proved], 2)).toMatchObject({ node: 3, cloneId: 7 });
    expect([1, 2].map((self) => chooseBackupDonor([MASTER, unproved], self).node)).toEqual([1, 1]);
    expect(() => chooseBackupDonor([polledNode(1, 'master', {}, '8.4.7'), unproved], 2)).toThrow('not been compared');
    onTestFinished(switchOff('backup-copies-proved-data'));
    expect(chooseBackupDonor([MASTER, unproved], 2).node).toBe(2);
  });

  it('is copied if no better data is left', () => {
    expect(chooseBackupDonor([unproved], 2)).toMatchObject({ node: 2, isUnproved: true });
    expect(chooseBackupNode([{ ...MASTER, suspicion: 'its data differs' }, unproved])).toBe(2);
  });

  it.each([
    ['on that replica, until its proof', 2, [proved], 1000, 1000],
    ['on that replica, but only for a few seconds', 2, [proved], 60_000, 5000],
    ['on the master, if no other replica is proved', 1, [], 1000, 1000],
    ['nowhere else if another replica is proved', undefined, [proved], 1000, 0],
  ])('is waited for %s', async (_, self, others, provedAfterMs, waitedMs) => {
    const clock = new HandClock();
    const began = clock.now();
    const ask = async () => [MASTER, { ...unproved, isUnproved: clock.now() - began < provedAfterMs }, ...others];
    const waited = awaitProof(ask, clock, self).then(() => clock.now() - began);
    await clock.pass(10_000);
    expect(await waited).toBe(waitedMs);
  });
});
