import { describe, expect, it } from 'vitest';
import { holdsWrongData, NO_END, replaysFault } from '../../../../base/check/fault.ts';
import { Obstacle } from '../../../../compare/node-reader.ts';
import { MB_100, MINUTE, many, Scene } from './scene.ts';

const GIB = 1024 ** 3;

async function settled(tables: Readonly<Record<string, number>>): Promise<Scene> {
  const scene = new Scene(tables);
  await scene.until(({ last }) => last, 60 * MINUTE);
  scene.nodes.read.length = 0;
  return scene;
}

async function withManyTables(): Promise<Scene> {
  const scene = new Scene(many('t', 10_000, 0));
  scene.nodes.costs = { listedMs: 0.05, surveyedMs: 3, describeMs: 100, tinyTableMs: 15 };
  await scene.clock.pass(5_000);
  return scene;
}

/** The master creates a table, whose second chunk all replicas get wrong. */
function createDiffering(scene: Scene, name: string): void {
  const { data, master } = scene.nodes;
  for (const [node, tables] of data) tables.set(name, ['same', node === master ? 'same' : 'other']);
  scene.define(name);
}

function clone({ nodes }: Scene, node: number, donor: number, position = nodes.position): void {
  const id = (nodes.clones.get(node)?.cloneId ?? 1) + 1;
  nodes.data.set(node, structuredClone(nodes.data.get(donor)!));
  nodes.clones.set(node, { cloneId: id, donor });
  nodes.starts.set(node, { id, position });
}

describe('after DDL, the proof', () => {
  it('names a new table that differs within a second, beside 10,000 others', async () => {
    const scene = await withManyTables();
    createDiffering(scene, 'z');
    expect(scene.unproved).toEqual([2, 3]);
    await scene.until(({ findings }) => findings.length > 0, 1_000, 100);
    expect(scene.events).toEqual(['nodes 2 and 3 differ from node 1 in s.z (node 2: its rows differ)']);
    expect(scene.verdict).toEqual({ kind: 'repair', right: [1], wrong: [2, 3] });
  });

  it('keeps its share and its pass in a migration of 1,000 tables, and lets a later statement go first', async () => {
    const scene = await withManyTables();
    const migrated = Array.from({ length: 1_000 }, (_, i) => `t${9_000 + i}`);
    for (const name of [...migrated, 'dropped']) scene.define(name);
    await scene.clock.pass(10 * MINUTE);
    expect(scene.nodes.busyMs / (10 * MINUTE)).toBeLessThan(0.05);
    expect(scene.state.pass?.tables).toBeGreaterThan(200);
    expect(scene.events).toEqual([]);
    createDiffering(scene, 'z');
    await scene.until(({ findings }) => findings.length > 0, MINUTE);
    await scene.proved(20 * MINUTE);
    expect(new Set(migrated.map((name) => `${name} 0`)).difference(new Set(scene.nodes.read))).toEqual(new Set());
  });

  it('takes no rest while a switchover waits', async () => {
    const scene = await withManyTables();
    for (let i = 0; i < 1_000; i += 1) scene.define(`t${i}`);
    using _ = scene.desk.demand();
    await scene.proved(25_000);
  });

  it.each([
    [0, false],
    [GIB / 100, false],
    [GIB, true],
  ])('reads all rows of 100 MB if the statement can have rewritten %i bytes: %s', async (bytes, readsAll) => {
    const scene = await settled({ a: MB_100 });
    scene.define('a', bytes);
    using _ = scene.desk.demand();
    await scene.proved(5_000);
    expect(scene.nodes.read).toHaveLength(readsAll ? MB_100 : 2);
  });

  it.each([0, 400])('follows a rewritten table to the name that it gets %i ms later', async (ms) => {
    const scene = await settled({ a: MB_100 });
    scene.nodes.set(2, 'a', MB_100 - 1, 'other');
    scene.define('a', GIB);
    await scene.clock.pass(ms);
    for (const tables of scene.nodes.data.values()) tables.set('b', tables.get('a')!).delete('a');
    scene.define(['a', 'b']);
    using _ = scene.desk.demand();
    await scene.proved(10_000);
    expect(scene.state.findings).toMatchObject([{ name: 'b' }]);
  });

  it('compares the definition and the first rows of a table that the pass is in', async () => {
    const scene = new Scene({ a: 3 * MB_100, z: 100_000 });
    await scene.until(() => scene.nodes.read.includes('a 10'));
    scene.nodes.definitions.set('2 a', 'other');
    scene.nodes.set(2, 'a', 0, 'other');
    scene.define('a');
    await scene.proved(MINUTE);
    expect(scene.state.findings.map(({ aspect }) => aspect).sort()).toEqual(['definition', 'rows']);
  });

  it('does not let a huge table keep an earlier one waiting, and proves no node before its end', async () => {
    const scene = new Scene({ ...many('a', 1_000, 10), huge: 100_000 });
    createDiffering(scene, 'z');
    scene.define('huge', 1_000 * GIB);
    await scene.until(({ findings }) => findings.length > 0, MINUTE);
    await scene.clock.pass(MINUTE);
    expect(scene.state).toMatchObject({ findings: [{ name: 'z' }], proof: { subjects: [{ name: 'huge' }] } });
    expect(scene.unproved).toEqual([2, 3]);
  });

  it('proves no node while the table is locked', async () => {
    const scene = await settled({ a: 1 });
    scene.nodes.onRead = (node) => {
      throw new Obstacle(node, 1205);
    };
    scene.define('a');
    await scene.clock.pass(MINUTE);
    expect(scene.unproved).toEqual([2, 3]);
    scene.nodes.onRead = () => {};
    await scene.proved(5_000);
  });

  it('compares a node that was down when it returns', async () => {
    const scene = await withManyTables();
    scene.nodes.absent.add(3);
    createDiffering(scene, 'z');
    scene.nodes.set(2, 'z', 1, 'same');
    await scene.until(() => scene.unproved.join() === '3', 2_000);
    await scene.clock.pass(MINUTE);
    scene.nodes.absent.clear();
    await scene.proved(3_000);
    expect(scene.events).toEqual(['node 3 differs from nodes 1 and 2 in s.z (its rows differ)']);
  });

  it('leaves to the next master only what it has not compared', async () => {
    const scene = await withManyTables();
    scene.define('t9999');
    await scene.proved(MINUTE);
    createDiffering(scene, 'z');
    scene.elect(2);
    await scene.proved(MINUTE);
    expect(scene.state).toMatchObject({ last: null, findings: [{ name: 'z' }] });
    expect(scene.nodes.read.filter((each) => each === 't9999 0')).toHaveLength(1);
  });

  it('compares a clone again only in what it applies by itself', async () => {
    const scene = await settled({ a: 1, b: 1 });
    for (const name of ['a', 'b']) scene.define(name);
    await scene.proved(5_000);
    scene.nodes.read.length = 0;
    clone(scene, 4, 2, 1);
    scene.desk.poke();
    await scene.proved(5_000);
    expect(scene.nodes.read).toEqual(['b 0']);
  });

  it('compares every table if the log has purged a statement, and all rows of one that the last master has noted', async () => {
    const scene = await settled({ a: 3, b: MB_100 });
    scene.nodes.absent.add(3);
    scene.define('b', GIB);
    await scene.until(() => scene.unproved.join() === '3');
    scene.purged = 1;
    scene.elect(2);
    scene.nodes.absent.clear();
    scene.nodes.read.length = 0;
    using _ = scene.desk.demand();
    await scene.proved(10_000);
    expect(scene.nodes.read).toEqual(expect.arrayContaining(['a 0', `b ${MB_100 - 1}`]));
  });
});

it('a switchover has the small tables compared that a write can make differ', async () => {
  const scene = await settled({ risky: 3, large: MB_100, plain: 3, idle: 3 });
  for (const name of ['risky', 'large', 'idle']) scene.nodes.risky.add(name);
  for (const name of ['risky', 'large', 'plain']) scene.nodes.busy.add(name);
  scene.nodes.set(2, 'risky', 2, 'other');
  using _ = scene.desk.demand();
  await scene.until(() => scene.desk.isAnswered, 1_000, 10);
  expect(scene.state.findings).toMatchObject([{ name: 'risky', writers: [1] }]);
  expect(new Set(scene.nodes.read.map((each) => each.split(' ')[0]))).toEqual(new Set(['risky']));
});

it.each([
  ['it has run the check', 1, 1],
  ['it never ran the check', 3, 2],
])(
  'a former master that differs is compared in the risky tables before it may be repaired, if %s',
  async (_, former, epochs) => {
    const scene = await settled({ risky: 3, other: 1 });
    scene.nodes.risky.add('risky');
    scene.nodes.master = former;
    scene.write('risky');
    for (const node of [1, 2, 3]) if (node !== former) scene.nodes.set(node, 'risky', 2, 'other');
    scene.elect(2, epochs);
    createDiffering(scene, 'z');
    await scene.until(({ findings }) => findings.length > 0, 5_000, 10);
    expect(scene.state.proof?.unreviewed).toEqual(epochs === 1 ? [1] : [1, 3]);
    await scene.until(({ proof }) => proof?.unreviewed === undefined, 5_000, 10);
    await scene.until(() => scene.verdict.kind !== 'pending', 2_000, 10);
    expect(scene.verdict).toMatchObject({
      kind: 'operator',
      why: 'no node has the right data in all of the differences',
    });
  },
);

it('a switchover also has such a table compared if only a replica has run a cascade into it', async () => {
  const scene = await settled({ child: 3 });
  scene.nodes.risky.add('child');
  scene.nodes.busy.add('2 child');
  scene.nodes.set(2, 'child', 2, 'other');
  using _ = scene.desk.demand();
  await scene.until(() => scene.desk.isAnswered, 1_000, 10);
  expect(scene.state.findings).toMatchObject([{ name: 'child', writers: [1] }]);
});

it('an alarm ends at once when its table is dropped', async () => {
  const scene = await settled({ other: 1 });
  createDiffering(scene, 'z');
  await scene.proved(3_000);
  expect(scene.state.findings).toHaveLength(1);
  for (const tables of scene.nodes.data.values()) tables.delete('z');
  scene.define([]);
  await scene.until(({ findings }) => findings.length === 0, 2_000, 10);
});

describe('after a failover without a proof', () => {
  async function failedOver(): Promise<Scene> {
    const scene = await settled({ other: 1 });
    createDiffering(scene, 'z');
    scene.nodes.absent.add(1);
    scene.elect(2);
    await scene.until(() => scene.unproved.join() === '1', 2_000);
    return scene;
  }

  it('the tables are named until the former master is back, whose data is right', async () => {
    const scene = await failedOver();
    expect(scene.events).toEqual(['the master has taken over before it was compared with node 1 in s.z']);
    scene.write('other');
    scene.nodes.absent.clear();
    await scene.proved(3_000);
    expect(scene.verdict).toEqual({ kind: 'repair', right: [1], wrong: [2, 3] });
    scene.write('z');
    await scene.until(() => scene.verdict.kind === 'operator', 2_000);
  });

  it.each<[string, (scene: Scene) => unknown]>([
    ['the new master has written the table', (scene) => scene.write('z')],
    ['the log no longer tells', (scene) => Object.assign(scene, { purged: 2 }).write('other')],
  ])('an operator decides if %s', async (_, happen) => {
    const scene = await failedOver();
    happen(scene);
    scene.nodes.absent.clear();
    await scene.proved(3_000);
    expect(scene.verdict).toMatchObject({ kind: 'operator', why: 'nodes 1 and 2 may each have written s.z as master' });
  });
});

describe('a repaired difference', () => {
  async function repaired(): Promise<Scene> {
    const scene = await settled({ other: 1 });
    scene.write('other');
    createDiffering(scene, 'z');
    await scene.proved(3_000);
    for (const node of [2, 3]) clone(scene, node, 1);
    await scene.until(({ findings }) => findings.length === 0, 3_000);
    return scene;
  }

  it('spoils a replay across its statement, and the copies that the wrong nodes gave before their clones', async () => {
    const [fault, ...others] = (await repaired()).state.faults!;
    expect([fault, ...others]).toMatchObject([{ tables: ['s.z'], isActive: false }]);
    expect([replaysFault(fault!, 0, 1), replaysFault(fault!, 1, 2), replaysFault(fault!, 2, 9)]).toEqual([
      false,
      true,
      false,
    ]);
    const holds = (node: number, cloneId: number, position: number) =>
      holdsWrongData(fault!, { node, cloneId, position });
    expect([holds(2, 0, 1), holds(2, 0, 2), holds(2, 2, 2), holds(1, 0, 2)]).toEqual([false, true, false, false]);
  });

  function restart(scene: Scene, node: number, position: number): void {
    scene.nodes.set(node, 'z', 1, 'other');
    scene.nodes.starts.set(node, { id: 9, position });
    scene.desk.poke();
  }

  it.each([0, 1])(
    'does not follow its writer, which has gone back to position %i and replayed it',
    async (position) => {
      const scene = await repaired();
      scene.elect(2);
      await scene.clock.pass(5_000);
      restart(scene, 1, position);
      await scene.proved(5_000);
      expect(scene.state.findings).toMatchObject([{ groups: [[1], [2, 3]], writers: [0] }]);
    },
  );

  it('does not follow a new node that has the number of its writer', async () => {
    const scene = await repaired();
    scene.elect(2);
    const tables = scene.nodes.data.get(1)!;
    scene.nodes.data.delete(1);
    await scene.until(({ proof }) => proof?.nodes[1] === undefined);
    scene.nodes.data.set(1, tables);
    restart(scene, 1, 0);
    await scene.proved(5_000);
    expect(scene.state.findings).toMatchObject([{ groups: [[1], [2, 3]], writers: [0] }]);
  });

  it('leaves a wiped node the writer of what it runs as master before the check has seen its start', async () => {
    const scene = await repaired();
    scene.nodes.starts.set(2, { id: 9, position: 0, ledFrom: scene.nodes.position });
    scene.elect(2);
    createDiffering(scene, 'y');
    await scene.proved(10_000);
    expect(scene.state.proof?.nodes[2]?.clonedAt).toBe(scene.nodes.position - 1);
  });

  it('is found again on a node that starts with the data from before its clone', async () => {
    const scene = await repaired();
    scene.write('other');
    clone(scene, 2, 1);
    await scene.clock.pass(MINUTE);
    restart(scene, 2, 2);
    expect(scene.unproved).toEqual([2]);
    await scene.proved(5_000);
    expect(scene.state.findings).toMatchObject([{ groups: [[1, 3], [2]] }]);
  });

  it('is found on a node that was wiped and proved, and then starts with its earlier data', async () => {
    const scene = await repaired();
    const { position, starts } = scene.nodes;
    scene.write('other');
    starts.set(2, { id: 8, position: 0 });
    scene.desk.poke();
    await scene.proved(10_000);
    restart(scene, 2, position);
    expect(scene.unproved).toEqual([2]);
    await scene.proved(5_000);
    expect(scene.state.findings).toMatchObject([{ groups: [[1, 3], [2]] }]);
  });

  it('has no right side any longer if its writer is wiped after the first of two clones', async () => {
    const scene = await settled({ other: 1 });
    createDiffering(scene, 'z');
    await scene.proved(3_000);
    clone(scene, 2, 1);
    restart(scene, 1, 0);
    scene.elect(1);
    await scene.proved(10_000);
    expect(scene.state.findings).toMatchObject([{ groups: [[1, 3], [2]] }]);
    expect(scene.verdict.kind).toBe('operator');
  });

  it('is dated after its repair when it comes back under the next master, which alone has written it', async () => {
    const scene = await repaired();
    scene.nodes.risky.add('z');
    scene.nodes.busy.add('z');
    const { position } = scene.nodes;
    scene.elect(2);
    scene.write('z');
    for (const node of [1, 3]) scene.nodes.set(node, 'z', 0, 'other');
    using _ = scene.desk.demand();
    await scene.until(() => scene.verdict.kind === 'operator');
    expect(scene.verdict).toMatchObject({ why: 's.z differs again after the repair of node 3' });
    expect(scene.state.faults?.at(-1)).toMatchObject({ after: position });
  });

  it('is left to an operator when it comes back, and spoils every replay until it ends', async () => {
    const scene = await repaired();
    scene.write('z');
    scene.nodes.set(2, 'z', 0, 'other');
    await scene.until(() => scene.verdict.kind === 'operator');
    expect(scene.state.faults?.at(-1)).toMatchObject({ upTo: NO_END });
    scene.nodes.set(2, 'z', 0, 'same');
    scene.write('z');
    await scene.until(({ findings }) => findings.length === 0);
    expect(scene.state.faults?.at(-1)).toMatchObject({ upTo: 4, wrong: [{ node: 2, cloneId: 2, until: 4 }] });
  });
});
