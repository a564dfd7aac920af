// Sends every request about the lease to every kind of node in every phase of an epoch. Most must change nothing.

import { expect, test } from 'vitest';
import type { LeaseService } from '../../../../../binlogsvr/core/lease/lease-service.ts';
import { fate, mastered, propose } from '../../../../script/steps.ts';
import { World } from '../../log-world.ts';

const LOST = '11111111-1111-1111-1111-111111111111:7';
type Request = (service: LeaseService, world: World) => Promise<object>;
const executed = (world: World) => world.at(1).state.gtidSet.toString();
const last = (world: World) => world.at(1).state.lastTransactionIndex;

const REQUESTS: Readonly<Record<string, Request>> = {
  renew: (service) => service.renew(1, 2000),
  'renew another epoch': (service) => service.renew(2, 2000),
  release: (service) => service.fence(1, true, 2000),
  fence: (service) => service.fence(1, false, 2000),
  'fence another epoch': (service) => service.fence(0, false, 2000),
  campaign: (service, world) => service.campaign(executed(world), 1, 2000),
  'campaign while behind': (service) => service.campaign('', 1, 2000),
  'campaign with more': (service, world) => service.campaign(`${executed(world)},${LOST}`, 1, 2000),
  'campaign for a past epoch': (service, world) => service.campaign(executed(world), 0, 2000),
  transfer: (service, world) => service.transfer(1, 3, last(world), 2000),
  'transfer to a node that is behind': (service, world) => service.transfer(1, 3, last(world) - 1, 2000),
  'transfer to a stranger': (service, world) => service.transfer(1, 9, last(world), 2000),
  skip: (service, world) => service.skip(executed(world), 1, 4000),
  'second baseline': (service) => service.baseline('', 2000),
};

const expire = (world: World) => world.until('the lease is over', () => world.at(2).takeoverInMs === 0);
const close = (world: World) => world.done(world.lease(1).fence(1, true, 1000));
const pause = (world: World) =>
  world.done(propose(world, 1, { kind: 'setPause', version: 0, since: 1, until: 0, by: '' }));

/** The phase, the node that is asked, and the only requests that may change its epoch, its master or its skips. */
test.each<[string, number, readonly ((world: World) => Promise<unknown>)[], readonly string[]]>([
  ['the lease runs', 1, [], ['release', 'transfer']],
  ['the lease runs', 2, [], []],
  ['the lease is over', 2, [expire], ['fence', 'skip']],
  ['the epoch is closed', 2, [close], ['campaign', 'skip']],
  ['the lease is over in a pause', 2, [pause, expire], []],
  ['the epoch is closed in a pause', 1, [pause, close], ['campaign', 'skip']],
  ['the epoch is closed in a pause', 2, [pause, close], ['skip']],
])('while %s, node %i carries out only its own requests', async (_, node, steps, allowed) => {
  const done = [];
  for (const [name, request] of Object.entries(REQUESTS)) {
    const world = await mastered();
    await world.append(1);
    for (const step of steps) await step(world);
    await world.until('all know', () => world.allApplied(world.at(1).state.appliedIndex));
    const standing = ({ epoch, open, master, skipped } = world.at(node).state) =>
      `${epoch} ${open} ${master} ${skipped}`;
    const before = standing();
    await fate(world, request(world.lease(node), world));
    if (standing() !== before) done.push(name);
    if (name === 'release' || name === 'transfer') expect(world.at(node).leaseRemainingMs, name).toBe(0);
  }
  expect(done).toEqual(allowed);
});

test("a standby's source is in the log from its first value on, and only its master changes that", async () => {
  const world = await World.start();
  await world.done(world.lease(1).baseline('', 2000, 'a source'));
  await world.done(world.lease(1).campaign('', 0, 2000));
  await world.until('all know', () => world.allApplied(world.at(1).state.appliedIndex));
  const { state } = world.at(2);
  expect(state.source).toBe('a source');
  const asked = [world.lease(2).changeSource({} as never, 1000), world.lease(2).changeSites({} as never, 1000)];
  for (const request of asked) expect(await fate(world, request)).toBe('WRONG_EPOCH');
});
