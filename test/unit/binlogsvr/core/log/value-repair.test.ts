// Tests the repairs of one node against scripted peers. damage.test.ts has those of a whole cluster.

import { expect, test, vi } from 'vitest';
import { instanceId, makeBallot, nodeId } from '../../../../../base/brands.ts';
import { silentLogger } from '../../../../../base/ports.ts';
import { Conditions } from '../../../../../binlogsvr/core/conditions.ts';
import { AppliedLog } from '../../../../../binlogsvr/core/log/applied-log.ts';
import { ValueRepair } from '../../../../../binlogsvr/core/log/value-repair.ts';
import { CHOSEN_BALLOT, type Holding } from '../../../../../binlogsvr/core/paxos/types.ts';
import type { PeerMessage } from '../../../../../binlogsvr/core/peers/peer-transport.ts';
import { HandClock } from '../../../../support/fakes/hand-clock.ts';
import { baseAt, ENTRIES, storedLog } from './stored-log.ts';

const DAMAGED = instanceId(12);
const APPLIED = instanceId(30);
const VALUE = Buffer.from('v');
const CHOSEN: Holding = { kind: 'chosen', value: VALUE };
const ACCEPTED: Holding = { kind: 'accepted', ballot: makeBallot(5, nodeId(2)), value: VALUE };
const NOTHING: Holding = { kind: 'nothing' };
const UNKNOWN: Holding = { kind: 'unknown' };
const member = (node: number) => ({ node: nodeId(node), storeId: `s${node}` });

/** Nodes 1 to 3 decided the damaged instance. A repaired value takes 10 ms to reach the disk. */
async function node() {
  const { store, disk } = await storedLog(10);
  disk.damaged.add(DAMAGED);
  const clock = new HandClock();
  const conditions = new Conditions();
  const write = vi.spyOn(store, 'repair').mockImplementation(() => new Promise((done) => void clock.after(10, done)));
  const failed = vi.fn();
  const sent: PeerMessage[] = [];
  const repairs = new ValueRepair({
    clock,
    log: silentLogger,
    conditions,
    store,
    applied: () => new AppliedLog(store, APPLIED, async () => {}),
    appliedIndex: () => APPLIED,
    peersUp: () => [nodeId(2)],
    voting: { self: member(1), votersAt: (instance) => (instance === DAMAGED ? [1, 2, 3].map(member) : null) },
    holding: () => ACCEPTED,
    send: (_, message) => sent.push(message),
    failed,
  });
  const reader = { outcome: 'waits' };
  const read = (): void =>
    void repairs.repair(DAMAGED).then(
      () => Object.assign(reader, { outcome: 'goes on' }),
      ({ code }) => Object.assign(reader, { outcome: code }),
    );
  const hear = (from: number, holding: Holding, storeId = `s${from}`, instance = DAMAGED): void =>
    repairs.message(nodeId(from), storeId, { kind: 'recalled', instance, holding });
  const pass = async (ms: number): Promise<string> => {
    await clock.pass(ms);
    repairs.tick(clock.now());
    conditions.poke(clock.now());
    await clock.pass(0);
    return reader.outcome;
  };
  return { store, repairs, write, failed, sent, read, hear, pass };
}

test('A proven value is written once, and its readers go on only when it is on disk.', async () => {
  const { repairs, write, read, hear, pass } = await node();
  hear(2, CHOSEN);
  read();
  hear(2, CHOSEN, 's2', instanceId(13));
  expect([await pass(10), write.mock.calls]).toEqual(['waits', []]);
  hear(2, CHOSEN);
  hear(3, CHOSEN);
  expect([await pass(9), await pass(1), repairs.status]).toEqual(['waits', 'goes on', '']);
  expect(write.mock.calls).toEqual([[{ instance: DAMAGED, ballot: CHOSEN_BALLOT, value: VALUE }]]);
});

test('A store that cannot write the value stops the node, and no reader goes on.', async () => {
  const { write, failed, read, hear, pass } = await node();
  const error = new Error('the disk is gone');
  write.mockRejectedValue(error);
  read();
  hear(2, CHOSEN);
  expect(await pass(1000)).toBe('STORE_CORRUPT');
  expect(failed.mock.calls).toEqual([[error]]);
});

test.each<[string, string, readonly (readonly [Holding, string])[]]>([
  ['has accepted nothing', 'goes on', [[NOTHING, 's3']]],
  ['has accepted nothing with a new store', 'waits', [[NOTHING, 'fresh']]],
  ['cannot tell', 'waits', [[UNKNOWN, 's3']]],
  [
    'can tell only later',
    'goes on',
    [
      [UNKNOWN, 's3'],
      [NOTHING, 's3'],
    ],
  ],
  [
    'can tell no longer',
    'goes on',
    [
      [NOTHING, 's3'],
      [UNKNOWN, 's3'],
    ],
  ],
])('If one voter has accepted the value and the other %s, the reader %s.', async (_, outcome, replies) => {
  const { read, hear, pass } = await node();
  read();
  for (const [holding, storeId] of replies) hear(3, holding, storeId);
  read();
  hear(2, ACCEPTED);
  expect(await pass(10)).toBe(outcome);
});

test('A repair goes on asking after its reader has left, until the value is purged.', async () => {
  const { store, repairs, sent, read, pass } = await node();
  read();
  await store.purge(baseAt(DAMAGED - 1));
  expect(await pass(1000)).toBe('STORE_CORRUPT');
  await store.purge(baseAt(DAMAGED));
  await pass(1000);
  expect(sent).toEqual(Array(2).fill({ kind: 'recall', instance: DAMAGED }));
  expect(repairs.status).toBe('');
});

test.each<[string, number, Holding]>([
  ['a purged value', 10, UNKNOWN],
  ['a damaged value', DAMAGED, UNKNOWN],
  ['the last applied value', APPLIED, { kind: 'chosen', value: new Uint8Array(ENTRIES[APPLIED - 1]!.value) }],
  ['a value that is stored but not applied', APPLIED + 1, ACCEPTED],
])('A peer that asks for %s is told no more than this node knows.', async (_, instance, holding) => {
  const { repairs, sent, pass } = await node();
  repairs.message(nodeId(2), 's2', { kind: 'recall', instance: instanceId(instance) });
  await pass(0);
  expect(sent).toEqual([{ kind: 'recalled', instance, holding }]);
});
