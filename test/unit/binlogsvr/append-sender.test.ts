import fc from 'fast-check';
import { expect, test } from 'vitest';
import { epochOf, instanceId, makeBallot, type NodeId, nodeId } from '../../../base/brands.ts';
import { EARLY_MISS_COST, GROUP_PAUSES, MISS_COST, STEADY_APPENDS } from '../../../binlogsvr/append-rhythm.ts';
import { AppendSender, BUNDLE_BYTES_MAX, BUNDLE_PAUSES } from '../../../binlogsvr/append-sender.ts';
import type { Message } from '../../../binlogsvr/paxos/types.ts';
import { encodeValue } from '../../../binlogsvr/state/value-codec.ts';
import { appendOf, VirtualClock } from './log-world.ts';

const PAUSE_MS = 5;
const BUNDLE_MS = BUNDLE_PAUSES * PAUSE_MS;
const APPEND = encodeValue(appendOf(epochOf(1), 0, 1));
const RENEWAL = encodeValue({ kind: 'renew', epoch: epochOf(1), renewal: 1 });
const [TWO, THREE] = [nodeId(2), nodeId(3)];

class TurnClock extends VirtualClock {
  readonly #soon: (() => void)[] = [];

  override soon(fire: () => void): void {
    this.#soon.push(fire);
  }

  endTurn(): void {
    for (const fire of this.#soon.splice(0)) fire();
  }
}

/** Models a leader's core and its followers for the sender. Followers answer in the order of `answering`. */
class Leader {
  readonly clock = new TurnClock();
  readonly followers: readonly NodeId[];
  readonly sender: AppendSender;
  readonly sent: { to: NodeId; message: Extract<Message, { kind: 'accept' | 'commit' }> }[] = [];
  readonly accepted = new Map<NodeId, number[]>();
  readonly knows = new Map<NodeId, number>();
  answering: readonly NodeId[];
  ballot = makeBallot(1, nodeId(1));
  proposed = instanceId(0);

  constructor(voters = 3) {
    this.followers = Array.from({ length: voters - 1 }, (_, i) => nodeId(i + 2));
    this.answering = this.followers;
    for (const node of this.followers) this.accepted.set(node, []);
    this.sender = new AppendSender(
      (to, message) => {
        this.sent.push({ to, message });
        this.knows.set(to, message.chosenUpTo);
        if (message.kind === 'accept') this.accepted.get(to)?.push(...message.entries.map((e) => e.instance));
      },
      this.clock,
      () => voters,
      PAUSE_MS,
    );
  }

  /** Proposes a value and announces it once a majority has it. Returns how long it waited for the sender. */
  commit(value = APPEND): number {
    const { ballot, sender, followers } = this;
    const chosenUpTo = this.proposed;
    const instance = instanceId(chosenUpTo + 1);
    this.proposed = instance;
    const entries = [{ instance, ballot, value }];
    for (const to of followers) sender.accept(to, { kind: 'accept', ballot, entries, chosenUpTo });
    const voters = (): NodeId[] => this.answering.filter((node) => this.accepted.get(node)?.at(-1) === instance);
    this.pass(0.5);
    const waited = this.#waitUntil(() => voters().length >= followers.length / 2);
    for (const from of voters()) sender.voted(from, [instance]);
    for (const to of followers) sender.commit(to, { kind: 'commit', ballot, chosenUpTo: instance });
    this.clock.endTurn();
    return waited;
  }

  stream(appends: number): void {
    for (let i = 0; i < appends; i += 1) {
      this.pass(0.5);
      this.commit();
    }
  }

  /** Returns how long it took until all followers were told of the last commit. */
  waitForFollowers(msMax = PAUSE_MS): number {
    return this.#waitUntil(() => this.followers.every((node) => this.knows.get(node) === this.proposed), msMax);
  }

  pass(ms: number): void {
    this.clock.endTurn();
    for (let passed = 0; passed < ms; passed += 0.5) this.clock.advance(0.5);
  }

  #waitUntil(holds: () => boolean, msMax = PAUSE_MS): number {
    let waited = 0;
    for (; !holds(); waited += 0.5) {
      expect(waited).toBeLessThanOrEqual(msMax);
      this.pass(0.5);
    }
    return waited;
  }
}

function steady(voters = 3): Leader {
  const leader = new Leader(voters);
  leader.stream(3 * STEADY_APPENDS);
  leader.sent.length = 0;
  return leader;
}

/** Commits until a message is held back, and then waits for it. Returns the number of appends. */
function stopAtFirstHeldMessage(leader: Leader): number {
  const before = leader.proposed;
  do leader.stream(1);
  while (leader.waitForFollowers() === 0 && leader.proposed - before < 2 * EARLY_MISS_COST);
  return leader.proposed - before;
}

test('a lone commit goes to all followers at once, and so does the news that it was chosen', () => {
  const leader = new Leader();
  for (let i = 0; i < 100; i += 1) {
    expect(leader.commit()).toBe(0);
    expect(leader.waitForFollowers()).toBe(0);
    leader.pass(PAUSE_MS);
  }
  expect(leader.sent).toHaveLength(400);
});

test.each([3, 5])('in a steady stream of %i voters only a majority gets a message for each append', (voters) => {
  const leader = steady(voters);
  leader.stream(100);
  expect(leader.sent.filter(({ message }) => message.kind === 'commit')).toEqual([]);
  const counts = leader.followers.map((node) => leader.sent.filter(({ to }) => to === node).length);
  const needed = voters >> 1;
  expect(counts.slice(0, needed)).toEqual(Array(needed).fill(100));
  for (const count of counts.slice(needed)) expect(Math.abs(count - 100 / BUNDLE_MS)).toBeLessThanOrEqual(1);
});

test.each([
  { commits: 2, commitMessages: 0 },
  { commits: 1, commitMessages: 40 },
])('only groups form a stream although sync waits between them (%o)', ({ commits, commitMessages }) => {
  const leader = new Leader();
  leader.sender.proposing(commits);
  for (let i = 0; i < 3 * STEADY_APPENDS + 20; i += 1) {
    if (i === 3 * STEADY_APPENDS) leader.sent.length = 0;
    leader.pass(GROUP_PAUSES * PAUSE_MS - 1);
    leader.commit();
  }
  expect(leader.sent.filter(({ message }) => message.kind === 'commit')).toHaveLength(commitMessages);
  leader.pass(GROUP_PAUSES * PAUSE_MS + 1);
  expect([...leader.knows.values()]).toEqual([leader.proposed, leader.proposed]);
});

test.each([
  { waitFactor: 2.5, commitMessages: 0 },
  { waitFactor: 1, commitMessages: 40 },
])('a client that a busy machine slows down still forms a stream (%o)', ({ waitFactor, commitMessages }) => {
  const leader = new Leader();
  leader.sender.proposing(1, waitFactor);
  for (let i = 0; i < 3 * STEADY_APPENDS + 20; i += 1) {
    if (i === 3 * STEADY_APPENDS) leader.sent.length = 0;
    leader.pass(2 * PAUSE_MS);
    leader.commit();
  }
  expect(leader.sent.filter(({ message }) => message.kind === 'commit')).toHaveLength(commitMessages);
  leader.pass(waitFactor * PAUSE_MS + 1);
  expect([...leader.knows.values()]).toEqual([leader.proposed, leader.proposed]);
});

test('the end of a stream reaches every follower after one pause', () => {
  const leader = steady();
  expect(Math.floor(leader.waitForFollowers())).toBe(PAUSE_MS);
  expect(leader.accepted.get(THREE)).toEqual(leader.accepted.get(TWO));
});

test.each([1, 3, 12, 50])('a client that waits for a replica after every %i writes is hardly delayed', (writes) => {
  const leader = new Leader();
  let waited = 0;
  for (let done = 0; done < 20_000; done += writes) {
    leader.stream(writes);
    waited += leader.waitForFollowers();
  }
  // An append takes a millisecond here.
  expect(waited / 20_000).toBeLessThan(writes === 1 ? 0.004 : 0.03);
});

/** Commits bursts of slow groups, and waits for the followers after each. Returns the length of each wait. */
function slowGroups(leader: Leader, bursts: number, appends: number): number[] {
  leader.sender.proposing(8);
  return Array.from({ length: bursts }, () => {
    for (let i = 0; i < appends; i += 1) {
      leader.pass(PAUSE_MS);
      leader.commit();
    }
    return leader.waitForFollowers(GROUP_PAUSES * PAUSE_MS);
  });
}

test('slow groups that pause now and then still have their messages merged', () => {
  const leader = new Leader();
  slowGroups(leader, 10, MISS_COST / 2);
  const unmerged = leader.sent.filter(({ to, message }) => to === TWO && message.kind === 'commit');
  expect(unmerged).toHaveLength(10 * (STEADY_APPENDS + 1));
});

test.each([1, 3, 12, 50])('slow groups that wait for a replica after every %i appends lose little time', (appends) => {
  const leader = new Leader();
  const began = leader.clock.now();
  const waited = slowGroups(leader, 3000 / appends, appends).reduce((sum, ms) => sum + ms);
  expect(waited).toBeGreaterThan(0);
  expect(waited / (leader.clock.now() - began)).toBeLessThan(0.03);
});

test('a stream that stops at its first held message costs much only if the one before it did too', () => {
  const leader = new Leader();
  const appends = Array.from({ length: 4 }, () => stopAtFirstHeldMessage(leader));
  expect(appends).toEqual([STEADY_APPENDS + 1, MISS_COST - STEADY_APPENDS - 1, EARLY_MISS_COST, EARLY_MISS_COST]);
});

test('messages are still merged under a load whose bursts sometimes end at their first held message', () => {
  const leader = new Leader();
  for (let round = 0; round < 5; round += 1) {
    leader.stream(3 * MISS_COST);
    leader.waitForFollowers();
    expect(stopAtFirstHeldMessage(leader)).toBe(STEADY_APPENDS + 1);
  }
});

test.each([
  { before: 1, after: 1, earns: 1 },
  { before: 1, after: 50, earns: 50 },
  { before: 50, after: 50, earns: 1 },
  { before: 50, after: 1, earns: 1 },
])('only appends with more commits than before a miss make up for it sooner (%o)', ({ before, after, earns }) => {
  const appends = (EARLY_MISS_COST - STEADY_APPENDS * before) / earns;
  const leader = new Leader();
  stopAtFirstHeldMessage(leader);
  // Lone commits make up for that first miss, so the one below is the second in a row.
  for (let i = STEADY_APPENDS + 1; i < MISS_COST; i += 1) {
    leader.commit();
    leader.pass(PAUSE_MS);
  }
  leader.sender.proposing(before);
  leader.stream(STEADY_APPENDS);
  leader.sender.proposing(1);
  leader.stream(1);
  expect(leader.waitForFollowers()).toBeGreaterThan(0);
  leader.sender.proposing(after);
  leader.sent.length = 0;
  leader.stream(2 * appends);
  const unmerged = leader.sent.filter(({ to, message }) => to === TWO && message.kind === 'commit').length;
  expect(Math.abs(unmerged - appends)).toBeLessThanOrEqual(STEADY_APPENDS + 2);
});

test('a follower with waiting readers gets everything at once, also in a steady stream', () => {
  const leader = steady();
  leader.sender.setReaders(THREE, true);
  for (let i = 0; i < 50; i += 1) {
    leader.stream(1);
    expect([leader.accepted.get(THREE)?.at(-1), leader.knows.get(THREE)]).toEqual([leader.proposed, leader.proposed]);
    expect(leader.knows.get(TWO)).toBe(leader.proposed - 1);
  }
  leader.sender.setReaders(THREE, false);
  leader.stream(1);
  expect(leader.knows.get(THREE)).toBeLessThan(leader.proposed);
});

test('nothing is held back from a possible successor until the time for its switchover has passed', () => {
  const leader = steady();
  expect(leader.knows.get(THREE)).toBeLessThan(leader.proposed);
  leader.sender.expectSuccessor(THREE, 50);
  for (let i = 0; i < 40; i += 1) {
    expect([leader.accepted.get(THREE)?.at(-1), leader.knows.get(THREE)]).toEqual([leader.proposed, leader.proposed]);
    expect(leader.knows.get(TWO)).toBe(leader.proposed - 1);
    leader.stream(1);
  }
  leader.stream(20);
  expect(leader.knows.get(THREE)).toBeLessThan(leader.proposed);
});

test('a follower that stalls delays one commit, and the other one takes its place', () => {
  const leader = steady();
  leader.answering = [THREE];
  const waits = Array.from({ length: 1000 }, () => leader.commit());
  expect(waits.filter((ms) => ms > 0)).toHaveLength(1);
});

test('followers that stall in turns delay less than one commit in a hundred', () => {
  const leader = steady();
  let delayed = 0;
  for (let i = 0; i < 10_000; i += 1) {
    leader.answering = Math.floor(i / 20) % 2 === 0 ? [TWO] : [THREE];
    if (leader.commit() > 0) delayed += 1;
  }
  expect(delayed).toBeGreaterThan(0);
  expect(delayed).toBeLessThan(100);
});

test('a lease value and a large append go to all followers at once, in a stream too', () => {
  const leader = steady();
  leader.commit(RENEWAL);
  expect(leader.waitForFollowers()).toBe(0);
  leader.commit(encodeValue(appendOf(epochOf(1), 0, 1, BUNDLE_BYTES_MAX)));
  expect(leader.accepted.get(THREE)?.at(-1)).toBe(leader.proposed);
});

test('whatever the rhythm, each follower gets every entry once, in order and under its own ballot', () => {
  const steps = fc.array(fc.tuple(fc.constantFrom('pause', 'renew', 'ballot', 'swap'), fc.nat(30)), { maxLength: 20 });
  fc.assert(
    fc.property(steps, (script) => {
      const leader = new Leader();
      for (const [i, [what, appends]] of script.entries()) {
        leader.stream(appends);
        if (what === 'pause') leader.pass(appends / 2);
        if (what === 'renew') leader.commit(RENEWAL);
        if (what === 'ballot') leader.ballot = makeBallot(i + 2, nodeId(1));
        if (what === 'swap') leader.answering = leader.answering.toReversed();
      }
      leader.commit();
      leader.waitForFollowers();
      const all = Array.from({ length: leader.proposed }, (_, i) => i + 1);
      expect([...leader.accepted.values()]).toEqual([all, all]);
      for (const { message } of leader.sent) {
        if (message.kind === 'accept') expect(message.entries.every((e) => e.ballot === message.ballot)).toBe(true);
      }
    }),
    { seed: 1, numRuns: 100 },
  );
});
