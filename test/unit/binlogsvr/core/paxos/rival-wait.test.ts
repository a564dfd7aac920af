import { expect, test } from 'vitest';
import { nodeId } from '../../../../../base/brands.ts';
import { RIVAL_WAIT_MS_MAX, RivalWait } from '../../../../../binlogsvr/core/paxos/rival-wait.ts';
import { at, ballot, entry } from './paxos-script.ts';

const LARGE = 'x'.repeat(1024 * 1024);

function sendPart(wait: RivalWait, instance: number, more: boolean, now: number, value = LARGE): void {
  const from = at(instance);
  const accepted = [entry(instance, ballot(1, 1), value)];
  wait.replied(
    from,
    { to: nodeId(2), message: { kind: 'promisePart', ballot: ballot(2, 2), chosenUpTo: at(0), accepted, from, more } },
    now,
  );
}

test('A node waits while a rival works through a long tail, and campaigns once that is decided.', () => {
  const wait = new RivalWait();
  for (let instance = 1; instance < 5; instance += 1) {
    sendPart(wait, instance, true, 1000 * instance);
    expect(wait.waits(at(instance), 1000 * (instance + 1))).toBe(true);
  }
  sendPart(wait, 5, false, 5000);
  expect(wait.waits(at(4), 5100)).toBe(true);
  expect(wait.waits(at(5), 5100)).toBe(false);
});

test('A rival that keeps asking for the same part delays a node only once.', () => {
  const wait = new RivalWait();
  for (let now = 0; now <= RIVAL_WAIT_MS_MAX; now += 200) sendPart(wait, 1, true, now);
  expect(wait.waits(at(0), RIVAL_WAIT_MS_MAX - 1)).toBe(true);
  expect(wait.waits(at(0), RIVAL_WAIT_MS_MAX)).toBe(false);
});

test('A promise with small values delays no campaign.', () => {
  const wait = new RivalWait();
  sendPart(wait, 1, false, 0, 'small');
  expect(wait.waits(at(0), 1)).toBe(false);
});

test('A node does not wait for a rival that has disconnected.', () => {
  const wait = new RivalWait();
  sendPart(wait, 1, true, 0);
  wait.peerDown(nodeId(3));
  expect(wait.waits(at(0), 1)).toBe(true);
  wait.peerDown(nodeId(2));
  expect(wait.waits(at(0), 1)).toBe(false);
});
