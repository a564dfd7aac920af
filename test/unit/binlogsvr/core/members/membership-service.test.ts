// Checks what the leader proposes, and what it answers, when an operator asks for a change.

import { describe, expect, test } from 'vitest';
import { nodeId } from '../../../../../base/brands.ts';
import { PhxError } from '../../../../../base/errors.ts';
import { Membership, type MembershipPort } from '../../../../../binlogsvr/core/members/membership-service.ts';
import type { ReplicatedState } from '../../../../../binlogsvr/core/state/state-types.ts';
import type { DrainResult, MemberOutcome } from '../../../../../proto/binlogsvr-types.ts';
import { checkJson, differIn } from '../../../../support/fakes/check-states.ts';
import { addressOf, MEMBERS, memberOf } from '../history/scene.ts';
import { Leader } from './leader.ts';

const [ONE, TWO, THREE, FOUR] = [nodeId(1), nodeId(2), nodeId(3), nodeId(4)];
const TIMEOUT_MS = 1000;
const YEAR_MS = 366 * 86_400_000;
const MASTERED = { master: ONE, open: true };
const WITH_LEARNER = { members: [...MEMBERS, memberOf(4, { kind: 'learner' })] };
const REFUSED = { accepted: false, code: 'MEMBER_REFUSED' };

type Request = (membership: Membership) => Promise<MemberOutcome>;

function serving(state: Partial<ReplicatedState> = {}, more: Partial<MembershipPort> = {}) {
  const leader = new Leader(state);
  const membership = new Membership(leader.port(more));
  return { leader, membership, ask: (request: Request) => leader.end(request(membership)) };
}

const add: Request = (m) => m.add(FOUR, 'voter', 'prefer', TIMEOUT_MS);
const replace: Request = (m) => m.replace(THREE, FOUR, TIMEOUT_MS);
const elect: Request = (m) => m.setElection(TWO, 'never', TIMEOUT_MS);
const pause =
  (on: boolean, ms: number, by = 'ann'): Request =>
  (m) =>
    m.setPause({ on, ms, by }, TIMEOUT_MS);

describe('a request', () => {
  const settings = { version: 0, set: [], unset: ['a'] };
  const configVersion = 4;
  const since = 1_000_000;
  const paused = { kind: 'setPause', version: 0, since, by: 'ann' };

  test.each<[Request, object]>([
    [add, { kind: 'addMember', member: memberOf(4, { election: 'prefer' }), configVersion }],
    [replace, { kind: 'replaceMember', node: 3, member: memberOf(4), configVersion }],
    [(m) => m.remove(TWO, TIMEOUT_MS), { kind: 'removeMember', node: 2, configVersion }],
    [elect, { kind: 'setElection', node: 2, election: 'never', configVersion }],
    [(m) => m.setMaintenance(TWO, true, TIMEOUT_MS), { kind: 'setMaintenance', node: 2, on: true, configVersion }],
    [(m) => m.setMaintenance(ONE, false, TIMEOUT_MS), { kind: 'setMaintenance', node: 1, on: false, configVersion }],
    [(m) => m.setWantedVoters(5, TIMEOUT_MS), { kind: 'setWantedVoters', voters: 5, configVersion }],
    [(m) => m.changeSettings(settings, TIMEOUT_MS), { kind: 'changeSettings', ...settings }],
    [pause(true, 0), { ...paused, until: 0 }],
    [pause(true, 0.5), { ...paused, until: since + 1 }],
    [pause(true, YEAR_MS, 'x'.repeat(201)), { ...paused, until: since + YEAR_MS, by: 'x'.repeat(200) }],
    [pause(false, 5), { ...paused, since: 0, until: 0 }],
  ])('becomes one value of the log (%#)', async (request, value) => {
    const { leader, ask } = serving({ ...MASTERED, ...WITH_LEARNER });
    expect(await ask(request)).toMatchObject({ instance: 101 });
    expect(leader.proposed).toEqual([value]);
  });

  test.each<[string, Request, Partial<ReplicatedState>]>([
    ['before the bootstrap', elect, { baseline: null }],
    ['to add a voter again', (m) => m.add(TWO, 'witness', 'neutral', TIMEOUT_MS), {}],
    ['to replace a stranger', (m) => m.replace(nodeId(9), FOUR, TIMEOUT_MS), WITH_LEARNER],
    ['to add a node that is not connected', add, {}],
    ['to pause for a negative time', pause(true, -1), MASTERED],
    ['to pause for no number', pause(true, Number.NaN), MASTERED],
    ['to pause for more than a year', pause(true, YEAR_MS + 1), MASTERED],
    ['to pause before the first election', pause(true, 0), {}],
    ['to finalize an upgrade of unknown versions', (m) => m.finalizeUpgrade(undefined, TIMEOUT_MS), {}],
  ])('%s is refused without a proposal', async (_, request, state) => {
    const { leader, ask } = serving(state);
    expect([await ask(request), leader.proposed]).toMatchObject([REFUSED, []]);
  });

  test('finalizes the series that all members run', async () => {
    const { leader, ask } = serving();
    const runs = { build: '1', mysql: '8.4.3' };
    for (const node of [2, 3]) leader.connect(node, { runs });
    expect(await ask((m) => m.finalizeUpgrade(runs, TIMEOUT_MS))).toMatchObject({ accepted: true });
    expect(leader.proposed).toEqual([{ kind: 'finalizeUpgrade', mysqlSeries: '8.4' }]);
  });

  test('that the log refuses is answered so', async () => {
    const { leader, ask } = serving();
    leader.choose = async (value) => leader.apply(value) && leader.apply(value);
    const outcome = { accepted: false, code: 'NOT_SUCCESSOR', instance: 102, configVersion: 5, voters: 3, ask: 0 };
    expect(await ask(elect)).toMatchObject(outcome);
  });

  test.each([new PhxError('TIMEOUT', 'no answer'), new PhxError('STORE_IO', 'no disk'), new Error('a defect')])(
    'is not answered as refused if its outcome is unknown (%s)',
    async (error) => {
      const { leader, ask } = serving();
      leader.choose = () => Promise.reject(error);
      expect(await ask(elect)).toBe(error);
    },
  );

  test.each([
    ['LEASE_RUNS', { master: TWO, open: true }, 'NOT_LEADER', 2],
    ['LEASE_RUNS', { master: TWO, open: false }, 'NOT_LEADER', 0],
    ['NOT_LEADER', MASTERED, 'NOT_LEADER', 0],
    ['NO_QUORUM', { master: TWO, open: true }, 'NO_QUORUM', 0],
  ] as const)('changes nothing if this node cannot lead (%s, %j)', async (failure, state, code, other) => {
    const { leader, ask } = serving(state, { lead: () => Promise.reject(new PhxError(failure, 'no')) });
    expect([await ask(elect), leader.proposed]).toMatchObject([{ accepted: false, code, ask: other }, []]);
  });
});

describe('changes are made one at a time', () => {
  test("so a second request is refused at once, and the leader's own work waits", async () => {
    const { leader, membership, ask } = serving();
    const { promise: isChosen, resolve: choose } = Promise.withResolvers<void>();
    leader.choose = (value) => isChosen.then(() => leader.apply(value));
    const first = elect(membership);
    const began = leader.clock.now();
    expect([await ask(elect), leader.clock.now()]).toMatchObject([{ code: 'BUSY' }, began]);
    leader.connect(2, { storeId: 'fresh' });
    leader.connect(4, { joins: addressOf(4) });
    leader.tick = (now) => membership.tick(now);
    await leader.run(200);
    expect(leader.proposed).toHaveLength(1);
    choose();
    expect(await first).toMatchObject({ accepted: true });
  });

  test.each([true, false])('so a request waits while a new store is registered (in time: %s)', async (isInTime) => {
    const { leader, membership, ask } = serving();
    await ask((m) => m.setWantedVoters(3, TIMEOUT_MS));
    leader.connect(2, { storeId: 'fresh' });
    leader.behind.set(2, 1);
    membership.tick(leader.clock.now());
    const outcome = membership.setElection(TWO, 'never', 200);
    await leader.run(50);
    if (isInTime) leader.behind.clear();
    expect(await leader.end(outcome)).toMatchObject(isInTime ? { accepted: true } : { code: 'BUSY' });
    expect(leader.proposed.slice(1).map(({ kind }) => kind)).toEqual(isInTime ? ['replaceStore', 'setElection'] : []);
  });
});

describe.each([
  ['is added', add],
  ['replaces a voter', replace],
])('a node that %s', (_, request) => {
  test('first becomes a learner, with its own store and address', async () => {
    const { leader, ask } = serving();
    leader.connect(4, { joins: addressOf(4) });
    expect(await ask(request)).toMatchObject({ accepted: true });
    expect(leader.proposed).toMatchObject([{ kind: 'addLearner', member: memberOf(4, { kind: 'learner' }) }, {}]);
  });

  test('gets no vote if the log refuses it as a learner', async () => {
    const { leader, ask } = serving();
    leader.connect(4, { joins: addressOf(2) });
    expect([await ask(request), leader.proposed]).toMatchObject([REFUSED, [{ kind: 'addLearner' }]]);
  });

  test.each<[string, number, (leader: Leader) => unknown, string, string]>([
    ['stays behind', 1, () => {}, 'BUSY', 'still 1 values behind'],
    ['leaves while it is behind', 1, (leader) => leader.peers.delete(4), 'BUSY', 'not connected'],
    ['catches up with another store', 0, (leader) => leader.connect(4, { storeId: 'x' }), 'BUSY', 'not connected'],
    ['loses its leader', 1, (leader) => Object.assign(leader, { leading: false }), 'NOT_LEADER', 'catching up'],
  ])('gets no vote if it %s', async (_, behind, happen, code, reason) => {
    const { leader, membership } = serving(WITH_LEARNER);
    leader.behind.set(4, 1);
    const outcome = request(membership);
    await leader.run(100);
    leader.behind.set(4, behind);
    happen(leader);
    expect(await leader.end(outcome)).toMatchObject({ accepted: false, code, reason: expect.stringContaining(reason) });
    expect(leader.proposed).toEqual([]);
  });

  test('gets no vote while it takes long to fetch what was chosen in the meantime', async () => {
    const { leader, membership } = serving(WITH_LEARNER);
    leader.behind.set(4, 1);
    const outcome = request(membership);
    await leader.run(400);
    leader.apply({ kind: 'noop' });
    await leader.run(100);
    expect(leader.proposed).toEqual([]);
    leader.behind.clear();
    expect(await leader.end(outcome)).toMatchObject({ accepted: true });
  });
});

test.each([{ kind: 'witness' }, { election: 'never' }] as const)('a replacement inherits the seat %j', async (seat) => {
  const { leader, ask } = serving({ members: WITH_LEARNER.members.with(2, memberOf(3, seat)) });
  await ask(replace);
  expect(leader.state.members).toEqual(MEMBERS.with(2, memberOf(4, seat)));
});

describe.each<[string, Request, object]>([
  ['removed', (m) => m.remove(ONE, TIMEOUT_MS), { accepted: false, code: 'NOT_LEADER' }],
  ['replaced', (m) => m.replace(ONE, FOUR, TIMEOUT_MS), { accepted: false, code: 'NOT_LEADER' }],
  ['put in maintenance', (m) => m.setMaintenance(ONE, true, TIMEOUT_MS), { accepted: true }],
])('a leader that is to be %s', (_, request, afterwards) => {
  const drain = {} as DrainResult;

  /** `successors` are the nodes that it has switched over to. */
  function switching(state: Partial<ReplicatedState>, isFinished = true) {
    const scene = serving({ ...MASTERED, ...WITH_LEARNER, ...state });
    const successors: number[] = [];
    scene.membership.switchover = async (to, _timeoutMs, onDrained) => {
      successors.push(to);
      onDrained(drain);
      if (isFinished) scene.leader.state = { ...scene.leader.state, master: to };
    };
    return { ...scene, successors };
  }

  const proved = { upTo: 5, attachId: 1, clonedAt: 0 };
  const proof = { nodes: { 1: proved, 3: proved }, subjects: [], count: 0, authors: [] };

  test.each<[string, Partial<ReplicatedState>, (leader: Leader) => unknown]>([
    ['differs', differIn([[1, 3], [2]]), () => {}],
    ['is unproved', { definedAt: 5, check: { version: 1, json: checkJson({ proof }) } }, () => {}],
    ['runs with another store', {}, (leader) => leader.connect(2, { storeId: 'fresh' })],
    ['is far behind', {}, (leader) => leader.behind.set(2, 99)],
  ])('as master first hands over, and not to a node that %s', async (_, state, happen) => {
    const { leader, ask, successors } = switching(state);
    happen(leader);
    expect([await ask(request), successors]).toMatchObject([{ ...afterwards, drain }, [3]]);
  });

  test('proposes nothing if no node can take over, or the switchover does not end', async () => {
    const alone = switching(differIn([[1], [2, 3]]));
    expect([await alone.ask(request), alone.successors, alone.leader.proposed]).toMatchObject([REFUSED, [], []]);
    const slow = switching({}, false);
    expect([await slow.ask(request), slow.leader.proposed]).toMatchObject([{ code: 'BUSY', drain }, []]);
  });

  test.each([{ open: false }, { master: TWO }])('hands nothing over unless it is master (%j)', async (state) => {
    const { ask, successors } = switching(state);
    expect([await ask(request), successors]).toMatchObject([afterwards, []]);
  });
});

test('the only voter may replace itself, because it has no other member to ask', async () => {
  const { ask } = serving({ members: [memberOf(1), memberOf(4, { kind: 'learner' })] });
  expect(await ask((m) => m.replace(ONE, FOUR, TIMEOUT_MS))).toMatchObject({ accepted: true });
});
