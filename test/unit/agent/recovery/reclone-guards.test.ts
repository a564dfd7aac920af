// Goes through the ways into a re-clone, and checks what each needs before data is given up (I9, I10, I13).

import { describe, expect, test, vi } from 'vitest';
import { DamagedData } from '../../../../agent/recovery/damaged-data.ts';
import { Recloner } from '../../../../agent/recovery/reclone.ts';
import { EndedAtStart } from '../../../../agent/recovery/recovery.ts';
import type { RecloneCause } from '../../../../agent/shared/reclone-cause.ts';
import { delay } from '../../../../base/async.ts';
import { FULL_TRUST } from '../../../../base/check/trust.ts';
import { DEFAULT_RECLONE_POLICY, type ReclonePolicy } from '../../../../mysqld/clone/reclone-plan.ts';
import type { AgentReport, RepairOrder } from '../../../../proto/binlogsvr-types.ts';
import { ScriptedCloneHost } from '../../../script/scripted-clone.ts';
import { T } from '../../../script/scripted-mysqld.ts';
import { fail, LoneAgent, setOf } from '../lone-agent.ts';

const LOGGED = [T(1), T(2)];
const MASTER = { role: 'master', servingWrites: true } as const;
const DAMAGED: RecloneCause = { kind: 'damaged' };
const ERRANT: RecloneCause = { kind: 'errant', gtids: T(9).gtid };

/** Node 2 is master, node 3 is a healthy replica, and the settings allow data that differs to be erased. */
async function scene(policy: Partial<ReclonePolicy> = {}) {
  const agent = await LoneAgent.as('replica');
  const { context, mysqld, clock } = agent;
  const host = new ScriptedCloneHost(mysqld, clock);
  host.offer(2, LOGGED, MASTER);
  host.offer(3, LOGGED);
  const options = { host, policy: { ...DEFAULT_RECLONE_POLICY, divergedData: 'erase', ...policy } } as const;
  const recloner = new Recloner(options);
  const run = (cause: RecloneCause = { kind: 'begun' }) => agent.outcome(recloner.run(context, { cause, reason: '' }));
  const take = (order: Partial<RepairOrder>) =>
    agent.outcome(recloner.take(context, { from: 0, automatic: false, ...order } as RepairOrder, ''));
  const journal = () => JSON.parse(host.journal ?? '{}');
  const fate = (): string => (host.aside.size > 0 ? 'aside' : host.done.includes('erased') ? 'erased' : 'kept');
  return { agent, context, mysqld, host, options, recloner, run, take, journal, fate };
}
type Scene = Awaited<ReturnType<typeof scene>>;
type Change = (scene: Scene) => unknown;

const learns = (news: object) => (s: Scene) => Object.assign(s.agent, { news });
const trusts = (change: object): Change => learns({ trust: { ...FULL_TRUST, ...change } });
const unlogged: Change = ({ mysqld }) => mysqld.unlogged.write('a dump');
const emptyDonors: Change = ({ host }) => [2, 3].map((node) => host.offer(node, []));
const paused: Change = ({ agent }) => agent.tell({ pause: {} } as never);
const otherIsCloning: Change = ({ host }) => host.offer(3, [], { role: 'recovering', cloneBase: T(1).gtid });
/** Runs `change` just after the first journal was written. */
const onceBegun = (change: Change) => (s: Scene) => {
  const write = s.host.writeJournal.bind(s.host);
  s.host.writeJournal = (journal) => write(journal).then(() => void change(s));
};

describe('an order', () => {
  test.each<[string, Partial<RepairOrder>, readonly Change[], string]>([
    ['of an operator', {}, [], 'erased, from 3'],
    ['that names a donor', { from: 2 }, [], 'erased, from 2'],
    ['that names a node without data', { from: 3 }, [({ host }) => host.lose(3)], 'kept'],
    ['for data that differs from all other', {}, [trusts({ unlike: [2, 3] })], 'erased, from 3'],
    ['without a donor that has executed anything', {}, [emptyDonors], 'kept'],
    ['of an operator for data with unlogged writes', {}, [unlogged], 'aside, from 3'],
    ['of the cluster', { automatic: true }, [], 'aside, from 3'],
    ['of the cluster while the replica is unproved', { automatic: true }, [trusts({ unproved: [3] })], 'aside, from 2'],
    ['of the cluster for data with unlogged writes', { automatic: true }, [unlogged], 'kept'],
  ])('%s', async (_, order, changes, expected) => {
    const s = await scene();
    for (const change of changes) await change(s);
    if ((await s.take(order)) === 'done') await s.run();
    expect([s.fate(), s.journal().donor].filter(Boolean).join(', from ')).toBe(expected);
    expect(s.host.journal === null).toBe(expected === 'kept');
  });

  test('that comes before the old data is set aside does not skip that step', async () => {
    const s = await scene({ divergedData: 'set-aside' });
    await s.take({});
    const { aside } = s.journal();
    await s.agent.clock.pass(1000);
    await s.take({ from: 2 });
    await s.run();
    expect([[...s.host.aside], s.journal().donor]).toEqual([[[aside, LOGGED.map(({ gtid }) => gtid)]], 2]);
  });

  test('that comes after a copy replaces that copy, unless it has no donor', async () => {
    const s = await scene({ divergedData: 'set-aside' });
    await s.run(DAMAGED);
    const before = s.host.journal;
    expect([await s.take({ from: 9 }), s.host.journal]).toEqual(['RetryLaterError', before]);
    emptyDonors(s);
    expect([await s.take({}), s.host.journal]).toEqual(['RetryLaterError', before]);
    s.host.offer(2, LOGGED, MASTER);
    await s.take({ from: 2 });
    expect(s.journal()).toMatchObject({ step: 'clone', from: 2 });
  });
});

const ofMaster = (change: Partial<AgentReport>) => (s: Scene) => s.host.offer(2, LOGGED, { ...MASTER, ...change });
const otherHistory: Change = ({ agent, host }) => {
  const lineage = (id: string) => ({ id, since: 1, marks: [], index: 1 });
  agent.tell({ history: lineage('ours') } as never);
  const standing = { lineages: [lineage('theirs')], stores: [] };
  host.polled = host.polled.map((each) => ({ ...each, answer: each.answer && { ...each.answer, standing } }));
};

test.each<[string, RecloneCause, readonly Change[], string]>([
  ['nothing is in the way', DAMAGED, [], 'erased'],
  ['a majority shows that it has another history', DAMAGED, [learns({ history: { trouble: 'data' } })], 'kept'],
  ['the donors have another history', DAMAGED, [otherHistory], 'kept'],
  ['a majority shows that it differs from the donors', DAMAGED, [trusts({ unlike: [2, 3] })], 'kept'],
  ['it differs, and an operator wants new data', { kind: 'operator' }, [trusts({ unlike: [2, 3] })], 'erased'],
  ['it differs only from the master', DAMAGED, [trusts({ unlike: [2] })], 'erased'],
  ['the donors have executed nothing', DAMAGED, [emptyDonors], 'kept'],
  ['the donors lose all just before the erasure', DAMAGED, [onceBegun(emptyDonors)], 'kept'],
  ['a copy of the master would not fit', DAMAGED, [ofMaster({ dataBytes: 2 ** 40 })], 'kept'],
  ['another node is being cloned', DAMAGED, [otherIsCloning], 'kept'],
  ['another node begins to clone at the same time', DAMAGED, [onceBegun(otherIsCloning)], 'kept'],
  ['it is behind and has unlogged writes', { kind: 'behind' }, [unlogged], 'kept'],
  ['it replays slowly and has unlogged writes', { kind: 'slowReplay' }, [unlogged], 'kept'],
])('the data of a node when %s', async (_, cause, changes, fate) => {
  const s = await scene();
  for (const change of changes) await change(s);
  await s.run(cause);
  expect([s.fate(), s.host.journal === null]).toEqual([fate, fate === 'kept']);
});

test('a node waits for hours for the clone of another, and does so again the next time', async () => {
  const s = await scene();
  const after = async (hours: number): Promise<string> => {
    otherIsCloning(s);
    s.agent.clock.mono += hours * 3_600_000;
    return await s.agent.outcome(s.recloner.run(s.context, { cause: DAMAGED, reason: '' }));
  };
  // No timer may be left behind by the clock's jumps.
  s.context.views.close();
  s.context.watch.close();
  vi.spyOn(s.context.views, 'refresh').mockResolvedValue(s.agent.view);
  expect([await after(0), await after(5), s.fate()]).toEqual(['RetryLaterError', 'RetryLaterError', 'kept']);
  expect(await after(2)).toBe('done');
  vi.spyOn(s.context.watch, 'probe', 'get').mockReturnValue({ gtidExecuted: setOf(1, 2) } as never);
  await s.recloner.settled(s.context);
  expect(await after(0)).toBe('RetryLaterError');
});

describe('a node does not clone by itself', () => {
  const crashes = async ({ recloner, context }: Scene, complaint = '', times = 3): Promise<void> => {
    const exit = { pid: 7, code: 1, signal: null };
    for (let n = 0; n < times; n += 1) await recloner.startFailed(context, new EndedAtStart('', exit, complaint));
  };
  const applierCrashes = ({ recloner, context }: Scene) =>
    recloner.replaceCrashing(context, { cause: { kind: 'applierCrashes' }, reason: '' }, T(2).gtid);

  test.each<[string, Partial<ReclonePolicy>, Change, boolean]>([
    ['unless nothing is in the way', {}, () => {}, true],
    ['if the setting forbids it', { mode: 'off' }, () => {}, false],
    ['while automatic failover is paused', {}, paused, false],
    ['if it has unlogged writes', {}, unlogged, false],
    ['if it differs from the donors', {}, trusts({ unlike: [2, 3] }), false],
  ])('%s', async (_, policy, change, begins) => {
    for (const trouble of [crashes, applierCrashes]) {
      const s = await scene(policy);
      await change(s);
      await trouble(s);
      expect(s.host.journal !== null, trouble.name).toBe(begins);
    }
  });

  test('if mysqld ends while the node stops, cannot use its socket, or has started in between', async () => {
    const s = await scene();
    await crashes(s, 'Another process with pid 7 is using unix socket file.', 2);
    await crashes(s, "unknown variable 'x=1'", 3);
    await crashes(s, '', 2);
    await s.recloner.settled(s.context);
    await crashes(s, '', 2);
    s.agent.state.stopping = true;
    await crashes(s);
    expect(s.host.journal).toBeNull();
  });

  test('at a transaction behind its own unproved DDL', async () => {
    const s = await scene();
    trusts({ unlikeIfStopped: [2, 3] })(s);
    expect([(await applierCrashes(s))?.kind, s.host.journal]).toEqual(['keepsData', null]);
    expect([s.recloner.facts(0).keepsData, s.recloner.report.waitsFor]).toEqual([true, 'operator']);
  });

  test('a second time before the first has ended', async () => {
    const s = await scene();
    await s.take({ from: 2, automatic: true });
    const before = s.host.journal;
    await crashes(s);
    expect([(await applierCrashes(s))?.kind, s.host.journal]).toEqual(['refused', before]);
  });

  test('for damage until the log says that it is time', async () => {
    const { agent, context, recloner } = await scene();
    const damaged = new DamagedData(context, recloner);
    expect(damaged.isDue).toBe(false);
    agent.tell({ replaceDamaged: 'it cannot read s.t' });
    expect(damaged.isDue).toBe(true);
  });
});

test.each([
  [{ kind: 'behind' }, true],
  [DAMAGED, false],
] as const)('data that is set aside may be deleted later only if it was merely behind: %j', async (cause, isSpare) => {
  const s = await scene({ divergedData: 'set-aside' });
  const setAside = vi.spyOn(s.host, 'setAside');
  await s.run(cause);
  expect(setAside.mock.calls.map((call) => call.at(-1))).toEqual([isSpare]);
});

test('errant data that somebody has moved back is not erased, although the earlier data had followed the log', async () => {
  const s = await scene();
  await s.recloner.settled(s.context);
  s.host.hasReturnedData = true;
  expect([await s.run(ERRANT), s.fate(), s.host.journal]).toEqual(['RetryLaterError', 'erased', null]);
  s.host.hasReturnedData = false;
  expect([await s.run(ERRANT), s.fate()]).toEqual(['done', 'aside']);
});

describe('a copy', () => {
  test("keeps the log from the donor's GTIDs on, and inherits what the donor has skipped and not listed", async () => {
    const s = await scene();
    s.host.offer(3, LOGGED, { skipped: T(1).gtid });
    await s.take({});
    expect(s.recloner.base).toBe(setOf(1, 2));
    await s.run();
    expect([s.mysqld.skipped.gtids, await s.mysqld.noted()]).toEqual([T(1).gtid, setOf(1, 2)]);
  });

  test('does not begin before binlogsvr has heard that it must keep the log', async () => {
    const s = await scene();
    await s.take({});
    s.agent.before('report', fail);
    // Time passes after the barrier, so its view is too old to stand in for an answer.
    s.agent.before('forgetOpened()', () => delay(s.agent.clock, 1));
    expect([await s.run(), s.host.done.includes('clone')]).toEqual(['RetryLaterError', false]);
  });

  test.each<[string, Change]>([
    ['fails', ({ host }) => host.copies.set(103, async () => fail())],
    ['hangs', ({ host }) => host.copies.set(103, () => new Promise(() => {}))],
    ['is stopped', ({ agent }) => agent.clock.after(600, () => Object.assign(agent.state, { stopping: true }))],
  ])('that %s is not taken for a whole one, and its mysqld is ended', async (_, change) => {
    const s = await scene();
    change(s);
    expect([await s.run(DAMAGED), s.mysqld.child, s.recloner.report.cloneId]).toEqual(['RetryLaterError', null, 0]);
    await s.recloner.settled(s.context);
    expect([s.journal().step, s.recloner.facts(0).underWay]).toEqual(['clone', true]);
  });

  test('is not cut short while its mysqld shuts down', async () => {
    const s = await scene();
    s.host.clone = async () => void s.agent.clock.after(5_000, () => Object.assign(s.mysqld, { child: null }));
    await s.take({});
    s.agent.before('start()', () => s.agent.calls.splice(0));
    expect([await s.run(), s.agent.did('SIGKILL')]).toEqual(['done', false]);
  });

  test.each([
    [setOf(1, 2), [], 'done'],
    [setOf(1), [], 'NeedsRepairError incompleteCopy'],
    [setOf(1), [{ gtid: T(2).gtid }], 'done'],
    ['', [{ gtid: T(2).gtid }], 'NeedsRepairError incompleteCopy'],
  ])("must have all the donor's GTIDs but those of prepared XA transactions: %#", async (executed, prepared, to) => {
    const s = await scene();
    await s.run(DAMAGED);
    s.agent.tell({ xa: { prepared } } as never);
    s.agent.probed = { gtidExecuted: executed };
    s.context.watch.begin(1, 0);
    await s.context.watch.probeNow();
    expect([await s.agent.outcome(s.recloner.settled(s.context)), s.host.journal === null]).toEqual([
      to,
      to === 'done',
    ]);
  });

  test('is reported to the background check, also by the next agent', async () => {
    const s = await scene();
    await s.run(DAMAGED);
    const next = new Recloner(s.options);
    await next.load();
    s.context.watch.begin((await s.mysqld.start()).pid, 0);
    await s.context.watch.probeNow();
    await next.settled(s.context);
    for (const { report } of [s.recloner, next]) expect([report.cloneId > 0, report.donor]).toEqual([true, 3]);
  });
});

describe('data is thrown away for a faster clone', () => {
  type Facts = Partial<{ beganEmpty: boolean; role: string; executed: string }>;

  /** The node's replay makes no progress for a minute after each of `stages`. Returns whether it then wants a clone. */
  async function wantsClone(stages: readonly Facts[], policy: Partial<ReclonePolicy> = {}, change?: Change) {
    const s = await scene(policy);
    ofMaster({ dataBytes: 1 })(s);
    await change?.(s);
    let now = 0;
    for (const { beganEmpty = true, role = 'replica', executed = '' } of stages) {
      const watch = { beganEmpty, probe: { gtidExecuted: executed } };
      const context = { ...s.context, clock: { now: () => now }, role: () => role, watch } as never;
      await s.recloner.settled(context);
      for (let polls = 0; polls < 2; polls += 1) {
        now += 60_000;
        s.recloner.watchReplay(context);
        await s.agent.clock.pass(0);
      }
    }
    return s.recloner.facts(now).cloneIsFaster !== null;
  }

  test('only by a replica that began empty and has been replaying ever since', async () => {
    expect(await wantsClone([{}])).toBe(true);
    expect(await wantsClone([{ beganEmpty: false }])).toBe(false);
    expect(await wantsClone([{ role: 'promoting' }])).toBe(false);
    expect(await wantsClone([{ executed: setOf(1, 2) }, {}])).toBe(false);
    expect(await wantsClone([{}, { role: 'master' }])).toBe(false);
    expect(await wantsClone([{}, { role: 'master' }, {}])).toBe(false);
  });

  test('not by a node that has become master while it asked the others', async () => {
    const s = await scene();
    ofMaster({ dataBytes: 1 })(s);
    let now = 0;
    const watch = { beganEmpty: true, probe: { gtidExecuted: '' } };
    const as = (role: string) => ({ ...s.context, clock: { now: () => now }, role: () => role, watch }) as never;
    await s.recloner.settled(as('replica'));
    s.recloner.watchReplay(as('replica'));
    await s.agent.clock.pass(0);
    now += 60_000;
    for (const role of ['replica', 'master']) s.recloner.watchReplay(as(role));
    await s.agent.clock.pass(0);
    expect(s.recloner.facts(now).cloneIsFaster).toBeNull();
  });

  test('not by a node that is being cloned already', async () => {
    expect(await wantsClone([{}], {}, (s) => s.take({}))).toBe(false);
  });

  test('only if the setting allows it, and there is a donor of the same history', async () => {
    expect(await wantsClone([{}], { mode: 'off' })).toBe(false);
    expect(await wantsClone([{}], {}, otherHistory)).toBe(false);
    expect(await wantsClone([{}], {}, ({ agent }) => agent.tell({ purged: setOf(3) }))).toBe(false);
  });
});
