import { expect, test } from 'vitest';
import { type Action, decide, type Observation, REFUSALS_MAX } from '../../../agent/decide.ts';
import { attach } from '../../../agent/recovery/recovery.ts';
import { composeReport } from '../../../agent/report.ts';
import { DEFAULT_LEASE } from '../../../base/timing.ts';
import { kindOfApplierError } from '../../../mysqld/applier/applier-errors.ts';
import type { View } from '../../../proto/binlogsvr-types.ts';
import { agentOf } from '../../script/scripted-agent.ts';
import { T } from '../../script/scripted-mysqld.ts';
import { NOTHING_UNUSUAL } from '../../support/fakes/agent-defaults.ts';
import { World } from '../binlogsvr/log-world.ts';

const REPLACES = { mode: 'auto', underWay: false, retryInMs: 0, said: '' } as const;

/** What these decisions look at, of a node without a mysqld. */
const observe = (more: Partial<Observation>): Observation =>
  ({
    ...NOTHING_UNUSUAL,
    self: 3,
    role: 'failed',
    view: null,
    mysqld: { state: 'none' },
    failure: 'mysqld has executed x:1',
    recloneCause: { kind: 'errant', gtids: 'x:1' },
    reclone: REPLACES,
    ...more,
  }) as Observation;

const VIEW = { node: 3, epoch: 5, open: true, master: 1, baseline: true, needsClone: '' } as View;
const RUNS = {
  state: 'running',
  pid: 1,
  condemned: false,
  silentMs: 1,
  relation: 'behind',
  extra: '',
  judged: true,
  waitingMs: 0,
  probe: { superReadOnly: true, offlineMode: false, pinned: '', semiSync: { waiting: 0 } },
  channel: { receiver: 'ON', applier: true, error: '' },
};

/** A replica that would be healthy, but for `change`. */
const replica = (change: object, view: Partial<View> = {}): Partial<Observation> =>
  ({
    role: 'replica',
    view: { ...VIEW, ...view },
    mysqld: { ...RUNS, ...change },
    attachedMs: 60_000,
  }) as unknown as Partial<Observation>;

/** Of a newer MySQL, for which a table's name is a reserved word. */
const PARSE_ERROR = {
  receiver: 'ON',
  applier: false,
  error: 'applier error 1064: You have an error in your SQL syntax',
  conflict: '',
  refusal: 'applier error 1064: You have an error in your SQL syntax',
};

/** The local log refuses its receiver what was purged. */
const refused = replica(
  { channel: { receiver: 'OFF', applier: true, error: 'receiver error 1236' } },
  { needsClone: 'lacks x:1-4' },
);

const master = (change: object): Partial<Observation> => ({
  ...replica({ ...change, probe: { ...RUNS.probe, superReadOnly: false } }, { master: 3 }),
  role: 'master',
  masterEpoch: 5,
  lease: DEFAULT_LEASE,
  unhealthy: null,
});

test.each<[string, Partial<Observation>, Action['do'], RegExp]>([
  ['diverged', {}, 'reclone', /x:1/],
  ['unfit, and a person has to act', { recloneCause: null }, 'wait', /x:1/],
  ['switched off', { reclone: { ...REPLACES, mode: 'off' } }, 'wait', /x:1; .*recovery.reprovision is off/],
  [
    'refused a moment ago',
    { reclone: { ...REPLACES, retryInMs: 1200, said: 'no donor' } },
    'wait',
    /^no donor; again in 2 s$/,
  ],
  ['what it lacks was purged', refused, 'reclone', /lacks x:1-4/],
  ['the same, a moment after it was attached', { ...refused, attachedMs: 100 }, 'wait', /follows node 1/],
  [
    'begun: whatever runs has neither the old data nor a whole copy',
    { role: 'stopped', reclone: { ...REPLACES, underWay: true } },
    'reclone',
    /in progress/,
  ],
  [
    'begun, then switched off: it is finished',
    { role: 'recovering', reclone: { ...REPLACES, mode: 'off', underWay: true } },
    'reclone',
    /in progress/,
  ],
  ['its executed set went back', replica({ lost: 'x:1-9' }), 'fail', /have disappeared from gtid_executed: x:1-9/],
  ['the same, on the master', master({ lost: 'x:1-9' }), 'fail', /x:1-9/],
  [
    'a row the log changes is not there',
    replica({ channel: { receiver: 'ON', applier: false, error: 'e', conflict: 'applier error 1032: no such row' } }),
    'fail',
    /cannot be applied to this node's data: applier error 1032/,
  ],
  [
    'the applier stopped for another reason',
    replica({
      channel: { receiver: 'ON', applier: false, error: 'applier error 1114: the table is full', conflict: '' },
    }),
    'becomeReplica',
    /1114/,
  ],
  [
    'a statement the applier refuses: attached again',
    replica({ channel: PARSE_ERROR, refusals: REFUSALS_MAX - 1 }),
    'becomeReplica',
    /1064/,
  ],
  [
    'the same, again and again',
    replica({ channel: PARSE_ERROR, refusals: REFUSALS_MAX }),
    'fail',
    /cannot be applied on this node, tried 7 times: applier error 1064/,
  ],
  [
    'the applier stopped for another reason, behind many refusals',
    replica({ channel: { ...PARSE_ERROR, error: 'applier error 1205', refusal: '' }, refusals: REFUSALS_MAX }),
    'becomeReplica',
    /1205/,
  ],
  [
    'somebody replicates from elsewhere',
    replica({ channel: { receiver: 'ON', applier: true, error: 'e', foreign: 'theirs' } }),
    'recover',
    /channel 'theirs' that is not ours/,
  ],
])('%s', (_, more, does, reason) => {
  const action = decide(observe(more));
  expect(action.do).toBe(does);
  expect('reason' in action ? action.reason : '').toMatch(reason);
});

test('an agent that cannot re-clone says that an operator has to', () => {
  expect(decide(observe({ reclone: undefined }))).toMatchObject({
    do: 'wait',
    reason: expect.stringMatching(/it has to be cloned/),
  });
});

test('a gtid_executed that shrinks between two probes is noticed, and remembered while that mysqld runs', async () => {
  const world = await World.start();
  const { mysqld, context } = agentOf(world, 1);
  const lost = async (): Promise<string | undefined> => {
    await world.done(context.watch.probeNow());
    const facts = context.watch.facts('', 0);
    return facts.state === 'running' ? facts.lost : 'none';
  };
  for (const n of [1, 2]) mysqld.write(T(n));
  const { pid } = await mysqld.start();
  context.watch.begin(pid, 0);
  expect(await lost()).toBe('');
  mysqld.commit(T(3));
  expect(await lost()).toBe('');
  mysqld.committed.clear();
  const gone = await lost();
  expect(gone).toMatch(/:\d+-\d+$/);
  mysqld.commit(T(4));
  expect(await lost()).toBe(gone);
});

test('applier errors are counted while nothing is executed, and the replica gets no readers meanwhile', async () => {
  const world = await World.start();
  const { mysqld, context } = agentOf(world, 1);
  mysqld.write(T(1));
  const { pid } = await mysqld.start();
  context.watch.begin(pid, 0);
  context.become('replica', 'follows');
  context.watch.tune({ channel: true, logins: false, hurried: false, calm: false });
  await world.done(context.watch.probeNow());
  mysqld.sessions = true;
  const refusal = 'applier error 1064: syntax';
  const tryAgain = async (): Promise<void> => {
    mysqld.admin.channelForWork = async () => ({ receiver: 'ON', applier: false, error: refusal, refusal });
    await world.done(attach(context));
    mysqld.admin.channel = async () => ({ receiver: 'ON', applier: true, error: '' });
    await world.done(context.watch.probeNow());
  };
  const serves = (): boolean => composeReport(context, { exposure: {}, ignored: '' } as never).servingReads;
  await tryAgain();
  expect([context.watch.refusals, serves()]).toEqual([1, false]);
  await tryAgain();
  expect(context.watch.refusals).toBe(2);
  mysqld.commit(T(2));
  await world.done(context.watch.probeNow());
  expect([context.watch.refusals, serves()]).toEqual([0, true]);
  await tryAgain();
  expect(context.watch.refusals).toBe(1);
});

test.each([
  ['conflict', [1032, 1062, 1146]],
  ['refusal', [1064, 1364, 1406, 3819]],
  ['passing', [5, 28, 1021, 1114, 1205, 1213, 1756, 13121]],
] as const)('%s: applier errors %j', (kind, numbers) => {
  expect(numbers.map((errno) => kindOfApplierError({ errno, gtid: '', table: '', event: '', message: '' }))).toEqual(
    numbers.map(() => kind),
  );
});
