import { expect, onTestFinished, test } from 'vitest';
import { switchOff } from '../../../../base/rules.ts';
import { GtidSet } from '../../../../mysql/gtid/gtid-set.ts';
import { type OwnSite, ownSiteOf, type SiteFacts } from '../../../../mysqld/site-facts.ts';
import {
  demotionObstacle,
  historyFault,
  historyToRemember,
  laterWritesOfService,
  nextSiteStep,
  promotionObstacle,
} from '../../../../mysqld/site-rules.ts';
import { encodeSource, type Source } from '../../../../mysqld/standby-source.ts';
import { SOURCE } from '../../agent/standby/source-case.ts';
import { MoveWorld } from './move-world.ts';
import { SiteWorld } from './site-world.ts';
import type { World } from './world.ts';

const SEEDS = Array.from({ length: 40 }, (_, seed) => seed + 1);

const WORLDS = {
  clusters: (seed: number): World => new SiteWorld(seed, 'none'),
  skips: (seed: number) => new SiteWorld(seed, 'skips'),
  'a chain': (seed: number) => new SiteWorld(seed, 'chain'),
  disasters: (seed: number) => new SiteWorld(seed, 'disasters'),
  'an old server': (seed: number): World => new MoveWorld(seed),
};

test.each(Object.entries(WORLDS))('interrupted swaps keep their promises in the world with %s', (name, worldOf) => {
  const worlds = SEEDS.map(worldOf);
  expect(worlds.flatMap((world, i) => [world.run()].filter(Boolean).map((fault) => [SEEDS[i], fault]))).toEqual([]);
  // A site that has skipped a transaction swaps no more.
  const least = SEEDS.length / (['skips', 'a chain'].includes(name) ? 4 : 2);
  expect(worlds.reduce((sum, { swaps }) => sum + swaps, 0)).toBeGreaterThan(least);
});

test.each([
  ['a-demotion-names-one-site', 'clusters', /two sites|lost/],
  ['a-demotion-is-used-once', 'clusters', /two sites|lost/],
  ['a-demoted-site-waits', 'clusters', /two sites|lost/],
  ['an-heir-has-everything', 'clusters', /lost/],
  ['a-site-with-more-does-not-follow', 'disasters', /lacks its writes/],
  ['only-upkeep-is-passed-over', 'disasters', /hidden/],
  ['a-demotion-leaves-no-prepared-xa', 'clusters', /prepared XA/],
  ['a-demotion-leaves-no-unproved-ddl', 'clusters', /DDL/],
  ['a-standby-resolves-no-xa', 'clusters', /lost/],
  ['sites-lack-the-same-writes', 'skips', /lost|given up/],
  ['a-skip-voids-a-hand-over', 'skips', /lost|given up/],
  ['a-skip-of-the-source-is-remembered', 'a chain', /lost/],
  ['a-stopped-source-has-no-xa', 'an old server', /lost/],
  ['lag-is-what-a-server-lacks', 'an old server', /lag is untrue/],
] as const)('the seeds find a fault without the rule %s', (rule, world, fault) => {
  onTestFinished(switchOff(rule));
  const found = SEEDS.values().map((seed) => WORLDS[world](seed).run());
  expect(found.find(Boolean)).toMatch(fault);
});

const [A, B] = ['aaaaaaaa', 'bbbbbbbb'].map((head) => `${head}-0000-0000-0000-000000000000`);
const own: OwnSite = {
  id: 'a',
  demotions: 0,
  source: null,
  logged: GtidSet.parse(`${A}:1-9`),
  upkeep: GtidSet.EMPTY,
  skipped: GtidSet.EMPTY,
};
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
  [{ doubt: 'it has had other settings' }, 'may differ, because it has had other settings'],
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

test('a site counts every kind of skip, and swaps only with one that lacks the same transactions', () => {
  const source = encodeSource({ ...SOURCE, skipped: `${A}:1`, sharedSkips: `${A}:2` });
  const view = { source, gtidSet: '', skipped: `${A}:3`, sites: { skipped: `${A}:4` } };
  const { skipped } = ownSiteOf(view as never);
  expect(skipped.toString()).toBe(`${A}:1-4`);
  expect(demotionObstacle({ ...own, skipped }, { ...other, skipped: `${A}:1-4` }, GtidSet.EMPTY)).toBeNull();
  expect(demotionObstacle({ ...own, skipped }, { ...other, skipped: `${A}:1-3` }, GtidSet.EMPTY)).toEqual([
    `this cluster has skipped 1 transaction (${A}:4) that the other site may have applied`,
    expect.stringContaining('verify --source'),
  ]);
});

test('only a hosted server may go on writing after the transactions that are called harmless', () => {
  const server = { ...other, history: { ...other.history, id: B as string } };
  const later = (source: Source, harmless: string): string =>
    laterWritesOfService(source, server, GtidSet.parse(harmless))
      .intersect(GtidSet.parse(`${A}:1-9,${B}:1-9`))
      .toString();
  const hosted = { ...SOURCE, ignoredTables: ['heartbeat'] };
  expect([later(hosted, `${B}:2:4-6`), later(hosted, `${A}:1`), later(SOURCE, `${B}:4-6`)]).toEqual([
    `${B}:7-9`,
    '',
    '',
  ]);
});

test('sites that have never swapped are promoted as before, and an heir that has skipped something is not', () => {
  const standby = { ...own, source: SOURCE };
  expect(promotionObstacle(standby, { ...other, isStandby: false })).toBeNull();
  const demoted = { ...other, demotions: 1, demotion: { heir: 'a', heirDemotions: 0, isSwap: true } };
  expect(promotionObstacle(standby, demoted)).toBeNull();
  expect(promotionObstacle({ ...standby, skipped: GtidSet.parse(`${B}:2`) }, demoted)?.[0]).toContain('skipped');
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
