import { expect, test } from 'vitest';
import { CutOffClients } from '../../../../binlogsvr/dump/cut-off-clients.ts';
import { HandClock } from '../../../support/fakes/hand-clock.ts';

function watched(name: string) {
  const clock = new HandClock();
  const now = { isCurrent: false, hasEverything: true, closed: 0 };
  const clients = new CutOffClients(clock, () => now.isCurrent);
  const close = () => {
    now.closed += 1;
  };
  const watch = clients.watch({ name, hasEverything: () => now.hasEverything, close });
  return { clock, now, clients, watch };
}

test('a short doubt, as in a failover, closes nobody', async () => {
  const { clock, now } = watched('a');
  for (let round = 0; round < 6; round += 1) {
    now.isCurrent = round % 2 === 1;
    await clock.pass(2_000);
  }
  expect(now.closed).toBe(0);
});

test('a client first gets all that the node has', async () => {
  const { clock, now } = watched('a');
  now.hasEverything = false;
  await clock.pass(60_000);
  expect(now.closed).toBe(0);
  now.hasEverything = true;
  await clock.pass(60_000);
  expect(now.closed).toBe(1);
});

test('only the replica that was closed is refused, for a while and while the node is cut off', async () => {
  const { clock, now, clients } = watched('a');
  await clock.pass(3_000);
  expect(['a', 'b', ''].map((name) => clients.refuses(name))).toEqual([true, false, false]);
  now.isCurrent = true;
  expect(clients.refuses('a')).toBe(false);
  now.isCurrent = false;
  await clock.pass(15_000);
  expect(clients.refuses('a')).toBe(false);
});

test('a client that has gone is forgotten', async () => {
  const { clock, now, watch } = watched('a');
  watch[Symbol.dispose]();
  await clock.pass(60_000);
  expect(now.closed).toBe(0);
});
