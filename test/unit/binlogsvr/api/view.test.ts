import { expect, test } from 'vitest';
import { epochOf, monoMs, nodeId } from '../../../../base/brands.ts';
import type { Clock } from '../../../../base/ports.ts';
import { VIEW_EVERY_MS } from '../../../../base/timing.ts';
import { buildView, differsUrgently, type ViewFacts } from '../../../../binlogsvr/api/view.ts';
import { DEFERRED_MS, ViewFeed } from '../../../../binlogsvr/api/view-feed.ts';
import { initialState } from '../../../../binlogsvr/core/state/state-machine.ts';
import { GtidSet } from '../../../../mysql/gtid/gtid-set.ts';
import type { MembershipView, SyncStatus, View } from '../../../../proto/binlogsvr-types.ts';
import { serviceClass } from '../../../../proto/loader.ts';
import { serverDefinition } from '../../../../proto/server-definition.ts';
import { type ViewUpdate, withProgress } from '../../../../proto/view-progress.ts';
import { replicaReport } from '../../../support/fakes/agent-report.ts';
import { HandClock } from '../../../support/fakes/hand-clock.ts';
import { UUID } from '../log-world.ts';

const REPORT = replicaReport();

const MEMBERSHIP: MembershipView = {
  kind: 'voter',
  election: 'neutral',
  standRefusal: '',
  standInMs: 500,
  handOverTo: 0,
};
const SYNC: SyncStatus = {
  state: 'attached',
  epoch: 3,
  reason: '',
  ackedTransactions: 1,
  appends: 1,
  pid: 1,
  spareReady: true,
  repeatedAcks: 0,
};

const open = { ...initialState(), epoch: epochOf(3), master: nodeId(2), open: true, renewal: 7 };
const FACTS: ViewFacts = {
  node: 1,
  state: open,
  chosenIndex: 0,
  leading: false,
  quorum: true,
  mayVote: true,
  votingReason: '',
  takeoverInMs: 100,
  leaseRemainingMs: 0,
  report: { report: REPORT, atMs: 1000 },
  sync: null,
  lagMs: 0,
  needsClone: '',
  nowMs: 1500,
};

test('the view shows the state of the log, the lease and the agent', () => {
  const view = buildView(FACTS);
  expect(view).toMatchObject({
    node: 1,
    epoch: 3,
    master: 2,
    open: true,
    renewal: 7,
    takeoverDue: false,
    agentAlive: true,
  });
  expect(buildView({ ...FACTS, takeoverInMs: 0 }).takeoverDue).toBe(true);
  expect(buildView({ ...FACTS, nowMs: 2000 }).agentAlive).toBe(false);
  expect(buildView({ ...FACTS, report: null })).toMatchObject({ agent: null, agentAlive: false });
  const closed = buildView({ ...FACTS, state: { ...open, open: false }, takeoverInMs: 0 });
  expect(closed).toMatchObject({ open: false, takeoverDue: false });
});

test('every change of the view is urgent, except progress of the log', () => {
  const urgently = (facts: Partial<ViewFacts>): boolean =>
    differsUrgently(buildView({ ...FACTS, ...facts }), buildView(FACTS));
  const further = { ...open, appendSeq: 9, gtidSet: GtidSet.parse(`${UUID}:1-9`) };
  const executed = { report: { ...REPORT, gtidExecuted: `${UUID}:1-9` }, atMs: 1000 };
  expect(urgently({ state: further, report: executed, chosenIndex: 9, lagMs: 3 })).toBe(false);
  expect(urgently({ state: { ...open, open: false } })).toBe(true);
  expect(urgently({ leading: true })).toBe(true);
  expect(urgently({ report: null })).toBe(true);
  expect(urgently({ report: { report: { ...REPORT, warnings: ['a'] }, atMs: 1000 } })).toBe(true);
  expect(urgently({ report: { report: { ...REPORT }, atMs: 1000 } })).toBe(false);
  expect(urgently({ membership: MEMBERSHIP })).toBe(true);
  expect(urgently({ sync: SYNC })).toBe(true);
  const waiting = buildView({ ...FACTS, sync: SYNC, membership: MEMBERSHIP });
  const later: Partial<View> = { sync: { ...SYNC, appends: 7 }, membership: { ...MEMBERSHIP, standInMs: 400 } };
  expect(differsUrgently({ ...waiting, ...later }, waiting)).toBe(false);
  expect(differsUrgently({ ...waiting, membership: { ...MEMBERSHIP, standInMs: 0 } }, waiting)).toBe(true);
  expect(differsUrgently({ ...waiting, membership: { ...MEMBERSHIP, takesOver: 4 } }, waiting)).toBe(true);
  expect(differsUrgently({ ...waiting, sync: { ...SYNC, spareReady: false } }, waiting)).toBe(true);
});

test('a subscriber gets the view at once and urgent changes without delay, and a slow one gets only the newest', async () => {
  let now = 0;
  const timers: { at: number; fire: () => void }[] = [];
  const clock: Clock = {
    now: () => monoMs(now),
    wall: () => now,
    after: (ms, fire) => {
      const timer = { at: now + ms, fire };
      timers.push(timer);
      return () => timers.splice(timers.indexOf(timer), 1);
    },
    soon: (fire) => void setImmediate(fire),
  };
  const advance = (ms: number): void => {
    now += ms;
    for (const timer of timers.filter((t) => t.at <= now)) {
      timers.splice(timers.indexOf(timer), 1);
      timer.fire();
    }
  };
  const turn = (): Promise<void> => new Promise((resolve) => setImmediate(resolve));
  let facts = FACTS;
  const feed = new ViewFeed(clock, () => buildView(facts));
  const quick: View[] = [];
  const slow: View[] = [];
  feed.add({ push: (view) => quick.push(view) > 0 });
  const { ready, remove } = feed.add({ push: (view) => slow.push(view) < 0 });
  expect([quick.length, slow.length]).toEqual([1, 1]);
  feed.touch();
  await turn();
  const afterFirst = quick.length;
  for (const epoch of [4, 5]) {
    facts = { ...facts, state: { ...facts.state, epoch: epochOf(epoch) } };
    feed.touch();
  }
  await turn();
  expect(quick.length).toBe(afterFirst + 1);
  expect(quick.at(-1)?.epoch).toBe(5);
  expect(slow.length).toBe(1);
  ready();
  expect(slow.at(-1)?.epoch).toBe(5);
  // The log's progress, times and counters are sent only with the heartbeat.
  facts = { ...facts, state: { ...facts.state, appendSeq: 1 }, lagMs: facts.lagMs + 1 };
  feed.touch();
  await turn();
  const before = quick.length;
  advance(VIEW_EVERY_MS - 1);
  expect(quick.length).toBe(before);
  advance(1);
  expect(quick.length).toBe(before + 1);
  expect(quick.at(-1)).toMatchObject({ appendSeq: 1, lagMs: facts.lagMs });
  advance(VIEW_EVERY_MS);
  expect(quick.length).toBe(before + 2);
  feed.sendSoon();
  await turn();
  expect(quick.length).toBe(before + 3);
  remove();
  feed.close();
});

test('steady writes send only the progress, from which a subscriber gets exactly the whole view', async () => {
  const overTheWire = (update: ViewUpdate): ViewUpdate =>
    serviceClass('Binlogsvr').service['Subscribe']!.responseDeserialize(
      serverDefinition('Binlogsvr')['Subscribe']!.responseSerialize(update),
    );
  const clock = new HandClock();
  let facts: ViewFacts = { ...FACTS, sync: SYNC, membership: MEMBERSHIP };
  const feed = new ViewFeed(clock, () => buildView(facts));
  const subscribe = (): ViewUpdate[] => {
    const updates: ViewUpdate[] = [];
    let known: View;
    const push = (view: View, update: ViewUpdate): boolean => {
      const received = overTheWire(update);
      known = received.progress ? withProgress(known, received.progress) : received;
      expect(known).toEqual(overTheWire(view));
      return updates.push(update) > 0;
    };
    feed.add({ push });
    return updates;
  };
  const write = async (change: Partial<ViewFacts> = {}): Promise<void> => {
    const n = facts.state.appendSeq + 1;
    const gtidSet = GtidSet.parse(`${UUID}:1-${n}`);
    const state = { ...open, appendSeq: n, renewal: n, gtidSet };
    const report = { report: { ...REPORT, gtidExecuted: gtidSet.toString() }, atMs: 1000 };
    facts = { ...facts, state, report, sync: { ...SYNC, appends: n }, lagMs: n % 2, takeoverInMs: n, ...change };
    await clock.pass(VIEW_EVERY_MS);
  };
  const kinds = (updates: ViewUpdate[]): string => updates.map(({ progress }) => (progress ? '.' : 'V')).join('');
  const first = subscribe();
  for (let i = 0; i < 4; i += 1) await write();
  const second = subscribe();
  for (let i = 0; i < 2; i += 1) await write();
  // This change is not urgent, and is no part of the progress either.
  await write({ purged: GtidSet.parse(`${UUID}:1`) });
  await clock.pass(2 * VIEW_EVERY_MS);
  expect([kinds(first), kinds(second)]).toEqual(['VV.....V..', 'VV.V..']);
  expect(first.at(-1)).toBe(second.at(-1));
});

const DRAIN = { id: 7, to: 3, overdue: false };
const givenTo = (node: number): Partial<ViewFacts> => ({ state: { ...open, epoch: epochOf(4), master: nodeId(node) } });

test.each<[string, string, Partial<ViewFacts>]>([
  ['the order to the agent', 'later', { membership: { ...MEMBERSHIP, handOverTo: 3 } }],
  ['a Transfer to another node', 'later', givenTo(3)],
  ['a Transfer to this node', 'at once', givenTo(1)],
  ['an overdue drain', 'at once', { drain: { ...DRAIN, overdue: true } }],
  ['the end of the drain', 'at once', { drain: null }],
  ['the end of the epoch', 'at once', { state: { ...open, open: false } }],
])('proxies that hold their clients hear of %s %s', async (_, when, change) => {
  const clock = new HandClock();
  let facts: ViewFacts = { ...FACTS, drain: DRAIN };
  const feed = new ViewFeed(clock, () => buildView(facts));
  const [agent, proxies]: [View[], View[]] = [[], []];
  feed.add({ push: (view) => agent.push(view) > 0 });
  feed.add({ push: (view) => proxies.push(view) > 0, drains: true });
  await clock.pass(VIEW_EVERY_MS);
  const before = buildView(facts);
  facts = { ...facts, ...change };
  feed.touch();
  await clock.pass(0);
  expect(agent.at(-1)).toEqual(buildView(facts));
  expect(proxies.at(-1)).toEqual(when === 'later' ? before : buildView(facts));
  await clock.pass(DEFERRED_MS);
  expect(proxies.at(-1)).toEqual(buildView(facts));
});
