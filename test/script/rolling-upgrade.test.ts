import { expect, test } from 'vitest';
import { nodeId } from '../../base/brands.ts';
import { LOG_VERSION, PEER_LOG_VERSION_MIN } from '../../binlogsvr/core/state/log-version.ts';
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

/** Makes node `n` look to its peers like the previous release. */
function previous(world: World, n: number): void {
  const replicatedLog = world.at(n);
  const plain = replicatedLog.hello.bind(replicatedLog);
  replicatedLog.hello = () => ({ ...plain(), logVersion: PEER_LOG_VERSION_MIN });
  for (const node of world.nodes) if (node !== n) world.at(node).onPeerChanged(replicatedLog.hello());
}

const versionsIn = (world: World): number[] => world.nodes.map((node) => world.at(node).state.logVersion);

/*
 * A later build adds a kind of value. An older build would exit on reading it, and again after each restart.
 *
 *      node 1 (master)                node 2      node 3 (previous release)
 *      waits                                      is running, and then away
 *                                                 is upgraded
 *      raises the version
 *                                                 is downgraded: refused by all
 */
test('the newest version begins once the last member has been upgraded, and older builds are then refused', async () => {
  const world = await World.start();
  previous(world, 3);
  await world.elect(1);
  await world.run(2500);
  expect(versionsIn(world)).toEqual(world.nodes.map(() => PEER_LOG_VERSION_MIN));
  world.kill(3);
  await world.run(2500);
  expect(world.at(1).state.logVersion).toBe(PEER_LOG_VERSION_MIN);
  await world.boot(3);
  await world.until('the newest version', () => versionsIn(world).every((version) => version === LOG_VERSION));
  const downgraded = { ...world.at(3).hello(), logVersion: PEER_LOG_VERSION_MIN };
  expect(world.at(1).admit(downgraded)).toContain('too old for what the log holds');
});

test('a cluster that was bootstrapped by builds that know all values takes such a value with a node down', async () => {
  const world = await mastered();
  world.kill(3);
  const outcome = await world.done(world.at(1).membership.setMaintenance(nodeId(3), true, 2000));
  expect(outcome).toMatchObject({ accepted: true });
});

test('a log of an older release gets its history while a member is away, which then returns', async () => {
  const world = await World.start();
  world.kill(3);
  await world.done(world.at(1).lead(2000));
  const baseline = { kind: 'baseline', node: nodeId(1), gtidSet: '', members: world.at(1).founders } as const;
  await world.done(world.at(1).propose(baseline, 'data', 2000));
  await world.until('the history begins', () => world.at(1).state.history.id !== '');
  expect(world.at(1).state).toMatchObject({ logVersion: PEER_LOG_VERSION_MIN, history: { since: 2 } });
  await world.boot(3);
  await world.until('the newest version', () => versionsIn(world).every((version) => version === LOG_VERSION));
  expect(new Set(world.nodes.map((node) => world.at(node).state.history.id)).size).toBe(1);
});

test('a node from before 0.5.0 is refused with advice, even by a log that it could read', async () => {
  const world = await World.start();
  const admit = (logVersion: number) => world.at(1).admit({ ...world.at(3).hello(), logVersion });
  for (const logVersion of [0, 2, 3])
    expect(admit(logVersion)).toMatch(/^node 3 .* too old .* upgrade all nodes to 0\.5\.0 first, or stop all nodes/);
  expect(admit(4)).toBeNull();
});
