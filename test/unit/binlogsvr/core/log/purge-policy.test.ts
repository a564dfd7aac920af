import { expect, onTestFinished, test } from 'vitest';
import { instanceId, nodeId } from '../../../../../base/brands.ts';
import { Prng } from '../../../../../base/prng.ts';
import { switchOff } from '../../../../../base/rules.ts';
import {
  DEFAULT_PURGE,
  decidePurge,
  leftBehindBy,
  type Need,
  type PurgeFacts,
} from '../../../../../binlogsvr/core/log/purge-policy.ts';

type Numbers = Readonly<{
  purged?: number;
  aged?: number;
  sized?: number;
  capped?: number;
  needs?: Readonly<Record<number, number | null>>;
  hold?: number;
}>;
type Expected = readonly [upTo: number, heldBy: string, ...leftBehind: number[]];

function decide(facts: PurgeFacts) {
  const decision = decidePurge(facts);
  return { ...decision, leftBehind: leftBehindBy(decision.upTo, facts.needs) };
}

const table: readonly (readonly [string, Numbers, Expected])[] = [
  ['nothing old, nothing large', { needs: { 1: 900 } }, [0, '']],
  ['age alone', { aged: 500, needs: { 1: 900 } }, [500, '']],
  ['size alone', { sized: 600, needs: { 1: 900 } }, [600, '']],
  ['the larger of both', { aged: 500, sized: 600 }, [600, '']],
  ['members behind hold it', { aged: 500, needs: { 1: 900, 2: 300, 3: 450 } }, [300, 'node 2 at 300, node 3 at 450']],
  [
    'who was not heard of holds what is there',
    { purged: 9, aged: 500, needs: { 3: null } },
    [9, 'node 3 at an unknown position'],
  ],
  [
    'at the cap one is left behind',
    { sized: 700, capped: 400, needs: { 1: 900, 2: 300, 3: 900 } },
    [400, 'node 2 at 300', 2],
  ],
  [
    'what only one of three MySQLs has stays beyond the cap',
    { capped: 800, needs: { 1: 900, 2: 300, 3: 500 } },
    [500, 'entries that no majority of the 3 MySQL servers has executed, node 2 at 300, node 3 at 500', 2],
  ],
  [
    'and when the others are left behind already',
    { purged: 600, sized: 800, needs: { 1: 900, 2: 300, 3: 500 } },
    [600, 'entries that no majority of the 3 MySQL servers has executed', 2, 3],
  ],
  [
    'beside a witness both have to',
    { capped: 800, needs: { 1: 900, 2: 300 } },
    [300, 'entries that no majority of the 2 MySQL servers has executed, node 2 at 300'],
  ],
  ['at the cap nobody is who need not be', { capped: 400, needs: { 2: 400 } }, [400, '']],
  [
    'who is left behind holds nothing',
    { purged: 400, sized: 700, needs: { 1: 900, 2: 300, 3: 650 } },
    [650, 'node 3 at 650', 2],
  ],
  [
    'a hold is never passed',
    { aged: 500, capped: 400, needs: { 1: 900, 2: 100, 3: 900 }, hold: 301 },
    [300, 'clone, node 2 at 100', 2],
  ],
  ['a hold above what may go holds nothing', { aged: 200, hold: 301 }, [200, '']],
  ['what is gone is gone', { purged: 250, aged: 200, hold: 100 }, [250, '']],
];

test.each(table)(
  '%s',
  (_, { purged = 0, aged = 0, sized = 0, capped = 0, needs = {}, hold }, [upTo, heldBy, ...left]) => {
    const decision = decide({
      purged: instanceId(purged),
      aged: instanceId(aged),
      sized: instanceId(sized),
      capped: instanceId(capped),
      needs: Object.entries(needs).map(([node, executed]) => ({
        node: nodeId(Number(node)),
        executed: executed === null ? null : instanceId(executed),
        votes: true,
      })),
      holds: hold === undefined ? [] : [{ name: 'clone', from: instanceId(hold) }],
    });
    expect(decision).toEqual({ upTo, heldBy, leftBehind: left });
  },
);

const need = (node: number, executed: number, votes = true): Need => ({
  node: nodeId(node),
  executed: instanceId(executed),
  votes,
});
const none = instanceId(0);

test("a learner's copy does not count towards a majority of copies", () => {
  const needs = [need(1, 900), need(2, 300), need(3, 300), need(4, 900, false), need(5, 900, false)];
  const facts = { purged: none, aged: none, sized: none, capped: instanceId(500), needs, holds: [] };
  expect(decide(facts)).toMatchObject({ upTo: 300, leftBehind: [] });
  expect(decide({ ...facts, needs: [need(4, 900, false)] })).toMatchObject({ upTo: 500 });
});

test('without purge-keeps-what-is-needed a member that is away finds its place gone', () => {
  onTestFinished(switchOff('purge-keeps-what-is-needed'));
  const needs = [need(1, 900), need(2, 300), need(3, 900)];
  const facts = { purged: none, aged: instanceId(500), sized: none, capped: none, needs, holds: [] };
  expect(decide(facts)).toEqual({ upTo: 500, heldBy: '', leftBehind: [2] });
});

test('without purge-leaves-a-majority-of-copies the cap takes what only the master has: with its disk it is lost', () => {
  onTestFinished(switchOff('purge-leaves-a-majority-of-copies'));
  const needs = [need(1, 900), need(2, 300), need(3, 500)];
  const facts = { purged: none, aged: none, sized: none, capped: instanceId(800), needs, holds: [] };
  expect(decide(facts)).toMatchObject({ upTo: 800, leftBehind: [2, 3] });
});

test('for any facts, most voters hold what is purged, and no reader loses what it holds', () => {
  let purges = 0;
  for (let seed = 1; seed <= 2000; seed += 1) {
    const random = new Prng(seed);
    const some = () => instanceId(random.below(10));
    const needs = Array.from({ length: 1 + random.below(5) }, (_, i) => ({
      node: nodeId(i + 1),
      executed: random.chance(1, 6) ? null : some(),
      votes: i === 0 || random.chance(3, 4),
      lacksData: random.chance(1, 4),
    }));
    const holds = random.chance(1, 3) ? [{ name: 'a clone', from: some() }] : [];
    const purged = instanceId(random.below(3));
    const { upTo } = decidePurge({ purged, aged: some(), sized: some(), capped: some(), needs, holds });
    expect(upTo).toBeGreaterThanOrEqual(purged);
    if (upTo === purged) continue;
    purges += 1;
    const voters = needs.filter(({ votes }) => votes);
    const copies = voters.filter(({ executed, lacksData }) => !lacksData && (executed ?? 0) >= upTo);
    expect([copies.length * 2 > voters.length, holds.every(({ from }) => from > upTo)], `seed ${seed}`).toEqual([
      true,
      true,
    ]);
  }
  expect(purges).toBeGreaterThan(200);
});

test('for any facts, the log goes exactly as far as no limit, member or reader forbids', () => {
  const wrong: number[] = [];
  for (let seed = 1; seed <= 5000; seed += 1) {
    const random = new Prng(seed);
    const some = (bound = 10) => instanceId(random.below(bound));
    const several = <T>(most: number, make: (i: number) => T) =>
      Array.from({ length: random.below(most + 1) }, (_, i) => make(i));
    const [purged, aged, sized, capped] = [some(4), some(), some(), random.chance(1, 2) ? none : some()];
    const needs = several(4, (i) => ({
      node: nodeId(i + 1),
      executed: random.chance(1, 8) ? null : some(),
      votes: random.chance(3, 4),
      lacksData: random.chance(1, 8),
    }));
    const holds = several(1, () => ({ name: 'a clone', from: some() }));
    const named = several(2, () => some()).map((from) => ({ name: 'a', from, next: instanceId(from + some(3)) }));
    const voters = needs.filter(({ votes }) => votes);
    const mayGo = (instance: number): boolean => {
      const copies = voters.filter(({ executed, lacksData }) => !lacksData && (executed ?? 0) >= instance);
      if (voters.length > 0 && copies.length * 2 <= voters.length) return false;
      if (holds.some(({ from }) => from <= instance)) return false;
      const isNeeded =
        needs.some(({ executed }) => executed === null || (executed >= purged && executed < instance)) ||
        named.some(({ from, next }) => next > purged && from <= instance);
      return instance <= capped || (!isNeeded && (instance <= aged || instance <= sized));
    };
    let upTo: number = purged;
    while (mayGo(upTo + 1)) upTo += 1;
    if (decidePurge({ purged, aged, sized, capped, needs, holds, named }).upTo !== upTo) wrong.push(seed);
  }
  expect(wrong).toEqual([]);
});

test('by default the log is kept for three days or 4 GiB, and up to 16 GiB for a member that is away', () => {
  expect(DEFAULT_PURGE).toEqual({ keepMs: 259_200_000, keepBytes: 2 ** 32, capBytes: 2 ** 34 });
});
