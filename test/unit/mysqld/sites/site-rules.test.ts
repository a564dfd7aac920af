import { expect, onTestFinished, test } from 'vitest';
import { switchOff } from '../../../../base/rules.ts';
import { GtidSet } from '../../../../mysql/gtid/gtid-set.ts';
import type { OwnSite, SiteFacts } from '../../../../mysqld/site-facts.ts';
import {
  demotionObstacle,
  historyFault,
  historyToRemember,
  nextSiteStep,
  promotionObstacle,
} from '../../../../mysqld/site-rules.ts';
import { SOURCE } from '../../agent/standby/source-case.ts';
import { SiteWorld } from './site-world.ts';

const SEEDS = Array.from({ length: 40 }, (_, seed) => seed + 1);

test.each([false, true])('interrupted swaps keep their promises (with disasters: %s)', (hasDisasters) => {
  const worlds = SEEDS.map((seed) => new SiteWorld(seed, hasDisasters));
  expect(worlds.map((world, i) => `${world.run() && `seed ${SEEDS[i]}`}`).filter(Boolean)).toEqual([]);
  expect(worlds.reduce((sum, { swaps }) => sum + swaps, 0)).toBeGreaterThan(SEEDS.length / 2);
});

test.each([
  ['a-demotion-names-one-site', false, /two sites|lost/],
  ['a-demotion-is-used-once', false, /two sites|lost/],
  ['a-demoted-site-waits', false, /two sites|lost/],
  ['an-heir-has-everything', false, /lost/],
  ['a-site-with-more-does-not-follow', true, /lacks its writes/],
  ['only-upkeep-is-passed-over', true, /hidden/],
] as const)('the seeds find a fault without the rule %s', (rule, hasDisasters, fault) => {
  onTestFinished(switchOff(rule));
  const found = SEEDS.values().map((seed) => new SiteWorld(seed, hasDisasters).run());
  expect(found.find(Boolean)).toMatch(fault);
});

const [A, B] = ['aaaaaaaa', 'bbbbbbbb'].map((head) => `${head}-0000-0000-0000-000000000000`);
const own: OwnSite = { id: 'a', demotions: 0, source: null, logged: GtidSet.parse(`${A}:1-9`), upkeep: GtidSet.EMPTY };
const other: SiteFacts = {
  history: { id: 'b', since: 1, index: 50, marks: [1, 20, 45].map((instance) => ({ instance, digest: instance })) },
  lastTransaction: 40,
  isCurrent: true,
  executed: `${A}:1-7,${B}:1-3`,
  isStandby: true,
  demotions: 0,
  demotion: null,
  upkeep: `${B}:1-3`,
  skipped: '',
  differs: false,
  master: { follows: 'a', fault: '', lagMs: 0 },
};

test.each<[Partial<SiteFacts>, string]>([
  [{ isStandby: false }, `takes writes itself, and lacks 2 transactions (${A}:8-9)`],
  [{ upkeep: `${B}:1` }, `has 2 transactions (${B}:2-3) that this cluster lacks`],
  [{ executed: `${A}:1-10` }, `has 1 transaction (${A}:10) that this cluster lacks`],
  [{ skipped: `${A}:4` }, 'has skipped 1 transaction'],
  [{ differs: true }, 'differs'],
  [{ master: null }, 'no master'],
  [{ master: { follows: 'c', fault: '', lagMs: 0 } }, 'does not follow this cluster'],
  [{ master: { follows: 'a', fault: 'it is full', lagMs: 0 } }, 'because it is full'],
  [{ history: { ...other.history, id: 'a' } }, 'this cluster itself'],
])('a demotion is refused for %j', (change, why) => {
  expect(demotionObstacle(own, { ...other, ...change }, GtidSet.EMPTY)?.[0]).toContain(why);
});

test('a demotion accepts upkeep, and what the operator has called harmless', () => {
  expect(demotionObstacle(own, other, GtidSet.EMPTY)).toBeNull();
  expect(demotionObstacle(own, { ...other, upkeep: '' }, GtidSet.parse(`${B}:1-3`))).toBeNull();
});

test('sites that have never swapped are promoted as before, and an heir that has skipped something is not', () => {
  const standby = { ...own, source: SOURCE };
  expect(promotionObstacle(standby, { ...other, isStandby: false })).toBeNull();
  const demoted = { ...other, demotions: 1, demotion: { heir: 'a', heirDemotions: 0, isSwap: true } };
  expect(promotionObstacle(standby, demoted)).toBeNull();
  expect(promotionObstacle({ ...own, source: { ...SOURCE, skipped: `${B}:2` } }, demoted)?.[0]).toContain('skipped');
});

test('a demoted site does not follow an heir that has skipped one of its writes', () => {
  const source = { ...SOURCE, promoting: false, demotion: { heir: 'b', heirDemotions: 0, isSwap: true } };
  const promoted = { ...other, isStandby: false, executed: `${A}:1-9,${B}:1-5` };
  expect(nextSiteStep({ ...own, source }, promoted)).toMatchObject({ to: { passedOver: `${B}:1-3` } });
  expect(nextSiteStep({ ...own, source }, { ...promoted, skipped: `${A}:9` })).toEqual({
    waits: [`it was promoted without 1 transaction (${A}:9) of this cluster`, expect.any(String)],
  });
});

test('a standby notices that its source has gone back behind a transaction that it has, or is another cluster', () => {
  expect(historyToRemember(own, other)).toBeNull();
  const known = historyToRemember({ ...own, logged: GtidSet.parse(other.executed) }, other);
  const after = (...instances: number[]): string => {
    const marks = instances.map((instance) => ({ instance, digest: instance }));
    return historyFault(known as never, { ...other, history: { ...other.history, marks } });
  };
  expect([after(1, 20, 45), after(1, 20, 41), after(45)]).toEqual(['', '', '']);
  for (const fault of [after(1, 20, 39), after(1, 15)]) expect(fault).toContain('has gone back');
  expect(historyFault(known as never, { ...other, history: { ...other.history, id: 'c' } })).toContain(
    'another cluster',
  );
});
