import { expect, test } from 'vitest';
import { nodeId } from '../../base/brands.ts';
import { LOG_VERSION } from '../../binlogsvr/state/log-version.ts';
import { World } from '../unit/binlogsvr/log-world.ts';
import { fate, mastered, without } from './steps.ts';

/** Sets the MySQL version of each node and tells its peers, as a restart would. */
function runs(world: World, versions: Readonly<Record<number, string>>): void {
  for (const [node, mysql] of Object.entries(versions)) {
    const replicatedLog = world.at(Number(node));
    const plain = replicatedLog.hello.bind(replicatedLog);
    replicatedLog.hello = () => ({ ...plain(), runs: { build: '0.2.0', mysql } });
  }
  for (const node of world.nodes) {
    for (const other of world.nodes) if (other !== node) world.at(node).onPeerChanged(world.at(other).hello());
  }
}

/*
 * The nodes are upgraded one at a time, and the master's epoch ends halfway through.
 *
 *      node 1 (master, 8.4)        node 2 (9.7)                                    node 3 (8.4)
 *      Release{1}                  campaigns: refused, too new for node 3
 *                                                                                  campaigns: elected
 */
async function halfUpgraded() {
  const world = await mastered();
  runs(world, { 1: '8.4.6', 2: '9.7.4', 3: '8.4.6' });
  await world.done(world.lease(1).fence(1, true, 1000));
  await world.until('all know', () => world.allApplied(world.at(1).state.appliedIndex));
  const executed = world.at(1).state.gtidSet.toString();
  return { newer: await fate(world, world.lease(2).campaign(executed, 1, 2000)), world, executed };
}

test('a node whose MySQL is newer than that of a living voter is not elected', async () => {
  const { newer, world, executed } = await halfUpgraded();
  expect(newer).toBe('MEMBER_REFUSED');
  expect(await fate(world, world.lease(3).campaign(executed, 1, 2000))).toBe('accepted');
});

test('without newer-mysql-waits it is, and the older ones cannot follow it', async () => {
  without('newer-mysql-waits');
  expect((await halfUpgraded()).newer).toBe('accepted');
});

test('once the last older one is stopped for its upgrade the newer ones are elected', async () => {
  const world = await mastered();
  runs(world, { 1: '8.4.6', 2: '9.7.4', 3: '9.7.4' });
  await world.done(world.lease(1).fence(1, true, 1000));
  await world.until('all know', () => world.allApplied(world.at(1).state.appliedIndex));
  const executed = world.at(1).state.gtidSet.toString();
  expect(await fate(world, world.lease(2).campaign(executed, 1, 2000))).toBe('MEMBER_REFUSED');
  world.kill(1);
  expect(await fate(world, world.lease(2).campaign(executed, 1, 5000))).toBe('accepted');
});

test('finalizing needs all members on one series; then the log keeps older ones from being elected', async () => {
  const world = await mastered();
  runs(world, { 1: '9.7.4', 2: '9.7.4', 3: '8.4.6' });
  const finalize = () => world.done(world.at(1).membership.finalizeUpgrade(world.at(1).hello().runs, 2000));
  expect(await finalize()).toMatchObject({
    accepted: false,
    code: 'MEMBER_REFUSED',
    reason: expect.stringContaining('node 3'),
  });
  runs(world, { 3: '9.7.4' });
  expect(await finalize()).toMatchObject({ accepted: true, reason: 'MySQL 9.7' });
  await world.until('all know', () => world.allApplied(world.at(1).state.appliedIndex));
  expect(world.nodes.map((node) => world.at(node).state.mysqlSeries)).toEqual(['9.7', '9.7', '9.7']);
  runs(world, { 3: '8.4.6' }); // Node 3 is downgraded.
  await world.done(world.lease(1).fence(1, true, 1000));
  await world.until('all know', () => world.allApplied(world.at(1).state.appliedIndex));
  const executed = world.at(1).state.gtidSet.toString();
  expect(await fate(world, world.lease(3).campaign(executed, 1, 2000))).toBe('MEMBER_REFUSED');
  expect(await fate(world, world.lease(2).campaign(executed, 1, 2000))).toBe('accepted');
  expect(world.at(2).state.master).toBe(nodeId(2));
});

/** Makes node `n` look to its peers like an older build, which reports no log version. */
function older(world: World, n: number): void {
  const replicatedLog = world.at(n);
  const plain = replicatedLog.hello.bind(replicatedLog);
  replicatedLog.hello = () => {
    const { logVersion: _, ...told } = plain();
    return told;
  };
  for (const node of world.nodes) if (node !== n) world.at(node).onPeerChanged(replicatedLog.hello());
}

/*
 * A later build adds a kind of value. An older build would exit on reading it, and again after each restart.
 *
 *      node 1 (master)                node 2      node 3 (older build)
 *      setMaintenance{2}: refused                 is running
 *                                                 is upgraded
 *      setMaintenance{2}: accepted
 *                                                 is downgraded: refused by all
 */
test('a value that an older build does not know waits until all members know it; then older builds are refused', async () => {
  const world = await World.start();
  older(world, 3);
  await world.elect(1);
  const maintenance = (on: boolean) => world.done(world.at(1).membership.setMaintenance(nodeId(2), on, 2000));
  const { appliedIndex } = world.at(1).state;
  expect(await maintenance(true)).toMatchObject({
    accepted: false,
    code: 'MEMBER_REFUSED',
    reason: expect.stringContaining('node 3 runs an older build'),
  });
  expect(world.at(1).state.appliedIndex).toBe(appliedIndex);
  world.kill(3);
  expect((await maintenance(true)).reason).toContain('node 3 is not connected');
  await world.boot(3);
  await world.until('node 3 is back', () => world.at(1).membership.connected.length === 2);
  expect(await maintenance(true)).toMatchObject({ accepted: true });
  const { logVersion: _, ...told } = world.at(3).hello();
  expect(world.at(1).admit(told)).toContain('too old for what the log holds');
  world.kill(3); // From now on it does not matter that a node is down.
  expect(await maintenance(false)).toMatchObject({ accepted: true });
});

test('a cluster that was bootstrapped by builds that know all values takes such a value with a node down', async () => {
  const world = await mastered();
  world.kill(3);
  const outcome = await world.done(world.at(1).membership.setMaintenance(nodeId(3), true, 2000));
  expect(outcome).toMatchObject({ accepted: true });
});

test('batches and the history begin by themselves once the last member has been upgraded, and not while it is away', async () => {
  const world = await World.start();
  older(world, 3);
  await world.elect(1);
  const versions = () => world.nodes.map((node) => world.at(node).state.logVersion);
  await world.run(2500);
  expect(versions()).toEqual([0, 0, 0]);
  world.kill(3);
  await world.run(2500);
  expect(world.at(1).state.logVersion).toBe(0);
  await world.boot(3);
  await world.until('all have reached the newest version', () =>
    versions().every((version) => version === LOG_VERSION),
  );
  expect(new Set(world.nodes.map((node) => world.at(node).state.history.id))).toEqual(
    new Set([expect.stringMatching(/^\w{8}$/)]),
  );
});

test('a node from before 0.5.0 is refused with advice, even by a log that it could read', async () => {
  const world = await World.start();
  const admit = (logVersion: number) => world.at(1).admit({ ...world.at(3).hello(), logVersion });
  for (const logVersion of [0, 2, 3])
    expect(admit(logVersion)).toMatch(/^node 3 .* too old .* upgrade all nodes to 0\.5\.0 first, or stop all nodes/);
  expect(admit(4)).toBeNull();
});
