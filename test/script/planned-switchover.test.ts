import { expect, test, vi } from 'vitest';
import { decide } from '../../agent/decide.ts';
import { switchOver } from '../../agent/roles/switchover.ts';
import type { AgentContext } from '../../agent/shared/context.ts';
import { MysqldUnsafeError } from '../../agent/shared/errors.ts';
import { epochOf, nodeId } from '../../base/brands.ts';
import { PhxError } from '../../base/errors.ts';
import { DEFAULT_LEASE } from '../../base/timing.ts';
import type { Outcome } from '../../proto/binlogsvr-types.ts';
import { agentOf } from './scripted-agent.ts';
import { T } from './scripted-mysqld.ts';
import { fate, holders, mastered, masters, propose, takeOver, without } from './steps.ts';

const ORDER = { id: 1, epoch: 1, to: 2 };

/** Makes node 1 a master that is open for clients. `transfer` wraps its agent's transfer call. */
async function openMaster(transfer: (call: () => Promise<Outcome>) => Promise<Outcome> = (call) => call()) {
  const world = await mastered();
  const { context: plain, mysqld, observe } = agentOf(world, 1);
  const { client } = plain.options;
  const wrapped = {
    ...client,
    transfer: (e: number, to: number, ms: number) => transfer(() => client.transfer(e, to, ms)),
  };
  const context: AgentContext = { ...plain, options: { ...plain.options, client: wrapped } };
  mysqld.child = { pid: 9, startedAt: 0 };
  mysqld.sessions = true;
  mysqld.writable = true;
  context.watch.begin(9, 1);
  context.become('master', 'master of epoch 1');
  await world.done(context.views.refresh());
  return { world, context, mysqld, observe };
}

/*
 * This planned switchover shows why the sessions are closed before the transfer (docs/SCHEDULES.md 7).
 *
 *    ms    proxy C               node 1 (master)                              node 2
 *     0    trusts until 3000
 *   200                          closes every session, refuses new ones
 *                                Transfer ──────────────────────────────────► master of epoch 2, acknowledges a write
 *   600    asks old session ──►  closed: C gets a lost connection, not a stale row
 */
async function planned() {
  const { world, context, mysqld } = await openMaster();
  let sessionsAtTransfer: boolean | null = null;
  world.at(1).onApplied(({ value, accepted }) => {
    if (value.kind === 'transfer' && accepted) sessionsAtTransfer = mysqld.sessions;
  });
  const undone = await world.done(switchOver(context, ORDER));
  await world.until('all know', () => world.allApplied(world.at(1).state.appliedIndex));
  return { undone, sessionsAtTransfer, role: context.role(), masters: masters(world), killed: mysqld.journal };
}

test('an epoch is handed over with every session closed; mysqld stays up as a replica', async () => {
  expect(await planned()).toEqual({
    undone: '',
    sessionsAtTransfer: false,
    role: 'replica',
    masters: { 1: '2: node 2', 2: '2: node 2', 3: '2: node 2' },
    killed: [],
  });
});

test('without transfer-after-closing an old session still answers when there is another master', async () => {
  without('transfer-after-closing');
  expect(await planned()).toMatchObject({ undone: '', sessionsAtTransfer: true });
});

/*
 * The response to the transfer is lost, so the master cannot tell whether the transfer happened.
 *
 *    ms    proxy C (cut off)     node 1 (master)                              node 2
 *     0    trusts until 3000
 *   200                          closed; Transfer ──────────────────────────► master of epoch 2
 *                                (no answer)
 *                                stays closed, releases epoch 1: refused, it is over; becomes a replica
 *   600    opens a session ────► refused
 */
async function lostAnswer() {
  const { world, context, mysqld } = await openMaster(async (call) => {
    await call();
    throw new PhxError('UNAVAILABLE', 'the connection broke');
  });
  const undone = await world.done(switchOver(context, ORDER));
  return { undone, open: mysqld.sessions && mysqld.writable, role: context.role(), epoch: world.at(1).state.epoch };
}

test('a master that cannot tell whether it handed over does not open again', async () => {
  expect(await lostAnswer()).toEqual({ undone: '', open: false, role: 'replica', epoch: 2 });
});

test('without no-way-back-from-a-transfer two mysqlds are open', async () => {
  without('no-way-back-from-a-transfer');
  // The agent's view dates from before the transfer, as it does when binlogsvr stops answering.
  expect(await lostAnswer()).toMatchObject({ open: true });
});

test('if the transfer did not happen, the master steps down, so that nobody waits for its lease', async () => {
  const { world, context, mysqld } = await openMaster(() =>
    Promise.reject(new PhxError('UNAVAILABLE', 'the connection broke')),
  );
  expect(await world.done(switchOver(context, ORDER))).toBe('');
  expect({ role: context.role(), open: mysqld.sessions }).toEqual({ role: 'replica', open: false });
  expect(world.at(1).state).toMatchObject({ epoch: 1, open: false });
});

test('a switchover that is refused before any proposal is undone, and the master keeps its lease', async () => {
  const { world, context, mysqld } = await openMaster();
  const undone = await world.done(switchOver(context, { ...ORDER, to: 9 }));
  expect(undone).toMatch(/node 9 cannot take over/);
  expect({ role: context.role(), open: mysqld.sessions && mysqld.writable }).toEqual({ role: 'master', open: true });
  expect(holders(world)).toEqual([1]);
});

test.each([false, true])(
  'an undone switchover keeps read_only if full disks have set it: %s',
  async (refusesWrites) => {
    const { world, context, mysqld } = await openMaster();
    const work = vi.spyOn(mysqld.admin, 'work');
    expect(await world.done(switchOver(context, { ...ORDER, to: 9 }, { refusesWrites }))).toMatch(/cannot take over/);
    expect({ role: context.role(), open: mysqld.sessions && mysqld.writable }).toEqual({ role: 'master', open: true });
    const statements = work.mock.calls.flatMap(([each]) => each);
    expect(statements.includes('SET GLOBAL read_only = OFF')).toBe(!refusesWrites);
  },
);

test('a commit that still waits for its ack undoes the switchover', async () => {
  const { world, context, mysqld } = await openMaster();
  // T1 is executed but not in the log, as if sync were down.
  mysqld.commit(T(1));
  expect(await world.done(switchOver(context, ORDER))).toMatch(/the log holds/);
  expect({ role: context.role(), open: mysqld.sessions && mysqld.writable }).toEqual({ role: 'master', open: true });
  expect(holders(world)).toEqual([1]);
});

/*
 * The epoch ends for another reason while a waiting commit keeps the switchover from closing mysqld.
 *
 *    ms    node 1 (master)
 *     0    T1 waits for its ack; a switchover is requested
 *   100    closes its sessions, waits for T1
 *   300    the epoch is closed: no log will take T1
 *  1600    gives up waiting. Kills mysqld, because a replica's binlog rotation would wait for T1 for ever
 */
async function epochEndsMeanwhile(commitWaits: boolean) {
  const { world, context, mysqld } = await openMaster();
  mysqld.write(T(1));
  const switching = switchOver(context, ORDER).catch((error: unknown) => error);
  await world.run(300);
  await world.done(world.lease(1).fence(1, true, 1000));
  await world.done(context.views.refresh());
  if (!commitWaits) mysqld.written = []; // T1 was rolled back.
  return { end: await world.done(switching), role: context.role(), open: mysqld.sessions || mysqld.writable };
}

test('a switchover whose epoch ended meanwhile does not make a replica of a mysqld on which a commit waits', async () => {
  expect(await epochEndsMeanwhile(true)).toEqual({
    end: new MysqldUnsafeError('commits are waiting that can no longer reach the log'),
    role: 'demoting',
    open: false,
  });
});

test('such a mysqld becomes a replica without a restart if no commit waits', async () => {
  expect(await epochEndsMeanwhile(false)).toEqual({ end: '', role: 'replica', open: false });
});

/*
 * An append is in flight after a transfer.
 *
 *      node 1 (master)                              node 2
 *      Transfer{1, to 2} at 4 ────────────────────► master of epoch 2
 *      Append{1} at 5 ────────────────────────────► refused: it would be missing in the MySQL of the master
 */
async function appendBehind() {
  const world = await mastered();
  const executedUpTo = world.at(1).state.appliedIndex;
  const transfer = propose(world, 1, { kind: 'transfer', epoch: epochOf(1), to: nodeId(2), executedUpTo });
  const append = propose(world, 1, world.appendValue(1));
  return [await fate(world, transfer), await fate(world, append)];
}

test('an append behind a transfer is refused', async () => {
  expect(await appendBehind()).toEqual(['accepted', 'WRONG_EPOCH']);
});

test('without append-needs-epoch the new master lacks it', async () => {
  without('append-needs-epoch');
  expect(await appendBehind()).toEqual(['accepted', 'accepted']);
});

/*
 * The old master is cut off or dies after its transfer is accepted, before any other node knows that it is chosen.
 *
 *    ms    node 1 (master)              node 2                                   node 3
 *     0    Transfer{to 2} ────────────► accepted, first seen ──────────────────► accepted, first seen
 *          (cut off, or dead)
 *  3400                                                                          phase 1: finds it, epoch 2 of node 2
 *                                                                                that expired too: fences, campaigns
 */
async function cutBehindTransfer(how: 'cut off' | 'dead') {
  const world = await mastered();
  const answers = world.network.hold({ to: 1, kind: 'accepted' });
  const executedUpTo = world.at(1).state.appliedIndex;
  const outcome = fate(world, world.lease(1).transfer(1, 2, executedUpTo, 1000));
  await world.run(100);
  if (how === 'dead') world.kill(1);
  else for (const other of [2, 3]) world.network.cut(1, other);
  answers.drop();
  const began = world.clock.now();
  await takeOver(world, 3, 1);
  const found = masters(world)[3];
  await takeOver(world, 3, 2);
  const tookMs = world.clock.now() - began;
  await world.elect(3);
  if (how === 'cut off') await outcome;
  return { found, twice: tookMs > 1.5 * DEFAULT_LEASE.takeoverMs, holders: holders(world) };
}

test.each(['cut off', 'dead'] as const)(
  'the old master is %s behind its transfer: one takeover, one holder',
  async (how) => {
    expect(await cutBehindTransfer(how)).toEqual({ found: '2: node 2', twice: false, holders: [3] });
  },
);

test('without takeover-from-accepting the transfer is waited for once more', async () => {
  without('takeover-from-accepting');
  expect(await cutBehindTransfer('dead')).toMatchObject({ twice: true });
});

/*
 * The successor dies just after it has been given the epoch.
 *
 *    ms    node 1 (replica)             node 2                                   node 3
 *     0    Transfer{to 2} ────────────► master of epoch 2, dead                  first seen
 *  3400    may campaign again                                                    fences, campaigns
 */
test('a successor that dies costs one takeover', async () => {
  const world = await mastered();
  const executedUpTo = world.at(1).state.appliedIndex;
  expect((await world.done(world.lease(1).transfer(1, 2, executedUpTo, 1000))).accepted).toBe(true);
  world.kill(2);
  await world.until('3 knows', () => world.at(3).state.epoch === 2);
  expect(await takeOver(world, 3, 2)).toBeLessThan(1.2 * DEFAULT_LEASE.takeoverMs);
  await world.elect(3);
  expect(holders(world)).toEqual([3]);
});

/*
 * The successor's mysqld or agent restarts after it agreed to take over and before the transfer. The process that runs
 * now has not agreed to anything.
 */
test('an epoch that was handed to another mysqld than the one that agreed is given back', async () => {
  const world = await mastered();
  expect((await world.done(world.lease(1).transfer(1, 2, world.at(1).state.appliedIndex, 1000))).accepted).toBe(true);
  await world.until('2 knows', () => world.at(2).state.epoch === 2);
  const { context, mysqld, observe } = agentOf(world, 2);
  mysqld.child = { pid: 9, startedAt: 0 };
  context.watch.begin(9, 0);
  context.become('replica', 'runs');
  await world.done(context.watch.probeNow());
  expect(decide(observe({ campaignedIn: 1 }))).toMatchObject({ do: 'promote', epoch: 2 });
  expect(decide(observe({ campaignedIn: -1 }))).toMatchObject({ do: 'release', epoch: 2 });
});

test('the successor has a lease from its first renewal, without having led before', async () => {
  const world = await mastered();
  expect((await world.done(world.lease(1).transfer(1, 2, world.at(1).state.appliedIndex, 1000))).accepted).toBe(true);
  expect(holders(world)).toEqual([]);
  await world.until('2 knows', () => world.at(2).state.epoch === 2);
  expect(world.at(2).leading).toBe(false);
  expect((await world.done(world.lease(2).renew(2, 1000))).accepted).toBe(true);
  expect(holders(world)).toEqual([2]);
});
