import { describe, expect, it } from 'vitest';
import { PhxError } from '../../../../base/errors.ts';
import { Obstacle } from '../../../../compare/node-reader.ts';
import { MB_100, MINUTE, many, Scene } from './scene.ts';

describe('the background check', () => {
  it('reads for at most 5 % of the time, and pauses between passes', async () => {
    const scene = new Scene({ t: 10 * MB_100 });
    const tookMs = await scene.until(({ last }) => last, 20 * MINUTE);
    expect(scene.nodes.busyMs / tookMs).toBeGreaterThan(0.03);
    expect(scene.nodes.busyMs / tookMs).toBeLessThan(0.05);
    expect(scene.state).toMatchObject({
      pass: null,
      last: { tables: 1, rows: 400, differences: 0 },
      wereEqual: [1, 2, 3],
    });
    await scene.clock.pass(1.9 * MINUTE);
    expect(scene.nodes.read).toHaveLength(400);
    await scene.until(({ pass }) => pass, MINUTE);
  });

  it.each([
    ['huge tables that are idle', many('a', 3, 100_000), []],
    ['huge tables that are written too', many('a', 3, 100_000), ['a0', 'a1', 'a2']],
    ['thirty small tables that are written too', many('a', 30, 1), Object.keys(many('a', 30, 1))],
  ])('finds a difference in a written table of 100 MB within ten minutes, beside %s', async (_, others, busy) => {
    const scene = new Scene({ ...others, z: MB_100 });
    for (const name of ['z', ...busy]) scene.nodes.busy.add(name);
    // The worst moment is just after the check has read that row.
    await scene.until(() => scene.nodes.read.includes('z 20'));
    scene.nodes.set(2, 'z', 20, 'other');
    await scene.until(({ findings }) => findings.length > 0);
    expect(scene.events).toEqual(['node 2 differs from nodes 1 and 3 in s.z (its rows differ)']);
  });

  it('ends its pass although the written tables alone could use all its time', async () => {
    const scene = new Scene({ ...many('a', 10, MB_100), z: MB_100 });
    for (const name of Object.keys(many('a', 10, 0))) scene.nodes.busy.add(name);
    await scene.until(({ last }) => last, 30 * MINUTE);
    expect(scene.state.last?.tables).toBe(11);
  });

  it('ends a pass over 10,000 written tables and a large one within six hours, with a new master every ten minutes', async () => {
    const tables = { ...many('t', 10_000, 0), t5large: 20 * MB_100 };
    const scene = new Scene(tables);
    scene.nodes.costs = { listedMs: 0.05, surveyedMs: 3, describeMs: 100, tinyTableMs: 20 };
    for (const name of Object.keys(tables)) scene.nodes.busy.add(name);
    let terms = 0;
    for (; scene.state.last === null && terms < 36; terms += 1) {
      await scene.clock.pass(10 * MINUTE);
      scene.elect(1 + (scene.nodes.master % 3));
    }
    expect(scene.state.last).toMatchObject({ tables: 10_001, rows: 10_800, skippedCount: 0 });
    expect(scene.nodes.busyMs / (terms * 10 * MINUTE)).toBeLessThan(0.05);
  }, 120_000);

  it('finds a written table behind a thousand others long before its pass gets there', async () => {
    const scene = new Scene({ ...many('a', 1_000, 10), z: 1 });
    scene.nodes.busy.add('z');
    scene.nodes.set(2, 'z', 0, 'other');
    await scene.until(({ findings }) => findings.length > 0, 2 * MINUTE);
    expect(scene.state).toMatchObject({ last: null, findings: [{ name: 'z' }] });
  });

  it('does not count a node as equal whose definitions it could not compare', async () => {
    const scene = new Scene({ t: 1 });
    scene.nodes.series.set(3, '8.4');
    await scene.until(({ last }) => last);
    expect(scene.state).toMatchObject({ last: { leftOut: [3] }, wereEqual: [1, 2] });
  });

  it('reports nothing that a second snapshot does not confirm', async () => {
    const scene = new Scene({ t: 3 });
    scene.nodes.set(2, 't', 1, 'other');
    await scene.until(() => scene.nodes.read.includes('t 1'));
    scene.nodes.set(2, 't', 1, 'same');
    await scene.until(({ last }) => last);
    expect(scene.nodes.pins).toContain('s.t');
    expect(scene.events).toEqual([]);
  });

  it('keeps an alarm while the node is away, and ends it when the node is equal again or has cloned', async () => {
    const scene = new Scene({ t: 3 });
    for (const node of [2, 3]) scene.nodes.set(node, 't', 1, `of ${node}`);
    await scene.until(({ last }) => last);
    expect(scene.state).toMatchObject({ findings: [{ groups: [[1], [2], [3]] }], wereEqual: [1] });
    scene.nodes.absent.add(3);
    for (const node of [2, 3]) scene.nodes.set(node, 't', 1, 'same');
    await scene.until(({ last }) => last?.leftOut.length);
    expect(scene.state.findings).toMatchObject([{ groups: [[1, 2], [3]] }]);
    scene.nodes.clones.set(3, { cloneId: 7, donor: 2 });
    await scene.until(({ findings }) => findings.length === 0, 5_000);
    expect(scene.events.slice(-2)).toEqual([
      'the nodes no longer differ in s.t',
      'a restore across the difference in s.t may be wrong, so a new backup is needed unless one has copied the right data since',
    ]);
  });

  it('continues at the same position under the next master, and keeps the stored key encrypted', async () => {
    const scene = new Scene({ a: 1, b: 5 * MB_100, c: 1 });
    await scene.until(() => scene.nodes.read.includes('b 100'));
    const { beganAt, position = '' } = scene.state.pass ?? {};
    expect(Buffer.from(position, 'base64').toString()).not.toContain('after');
    scene.elect(2);
    scene.nodes.read.length = 0;
    await scene.until(({ last }) => last);
    expect(Number(scene.nodes.read[0]?.slice(2))).toBeGreaterThan(80);
    expect(scene.state).toMatchObject({
      last: { beganAt, tables: 3, rows: 202 },
      masters: [1, 2],
      wereEqual: [1, 2, 3],
    });
    scene.elect(1, 2);
    await scene.until(({ epoch }) => epoch === 4);
    expect(scene.state.wereEqual).toEqual([]);
  });

  it('says so when it has been unable to compare for ten minutes, and when there is only one node', async () => {
    const scene = new Scene({ t: 1 });
    for (const node of [2, 3]) scene.nodes.absent.add(node);
    expect(await scene.until(({ stalled }) => stalled, 11 * MINUTE)).toBeGreaterThan(10 * MINUTE);
    for (const node of [2, 3]) scene.nodes.data.delete(node);
    await scene.until(({ off }) => off);
    expect(scene.state).toMatchObject({ off: 'only one node has data', stalled: '' });
  });
});

describe('a table that a node cannot read', () => {
  /** Reading s.a fails on these nodes, at most `times` times in all. */
  function failingOn(nodes: readonly number[], error: (node: number) => Error, times = 1_000): Scene {
    const scene = new Scene({ a: 3, b: 1 });
    let left = times;
    scene.nodes.onRead = (node, table) => {
      if (table === 'a' && nodes.includes(node) && left-- > 0) throw error(node);
    };
    return scene;
  }

  it.each([
    [[2], 1812, [2]],
    [[1], 1814, [1]],
    [[2, 3], 1712, [2, 3]],
    [[3], 1030, []],
  ])('accuses the nodes %j for error %i, until they can read it', async (unreadable, errno, damaged) => {
    const scene = failingOn(unreadable, (node) => new Obstacle(node, errno));
    await scene.until(({ last }) => last);
    expect(scene.state).toMatchObject({
      findings: [{ name: 'a', unreadable, damaged }],
      last: { tables: 1, skippedCount: 1, differences: 0 },
      wereEqual: [],
    });
    scene.nodes.onRead = () => {};
    await scene.until(({ findings }) => findings.length === 0);
  });

  it.each([
    ['an error on all nodes', () => failingOn([1, 2, 3], (node) => new Obstacle(node, 1814)), 1],
    ['a lock', () => failingOn([2], (node) => new Obstacle(node, 1205)), 1],
    ['a timeout', () => failingOn([2], (node) => new Obstacle(node, 3024)), 1],
    ['a single error', () => failingOn([2], (node) => new Obstacle(node, 1812), 1), 0],
    ['lost sessions', () => failingOn([2], () => new PhxError('UNAVAILABLE', 'the connection was lost'), 9), 0],
  ])('accuses nobody for %s', async (_, sceneOf, skippedCount) => {
    const scene = sceneOf();
    await scene.until(({ last }) => last);
    expect(scene.events).toEqual([]);
    expect(scene.state).toMatchObject({ last: { skippedCount }, wereEqual: skippedCount === 0 ? [1, 2, 3] : [] });
  });

  it('is read soon on the other nodes, and on a node that reports it only after a clone', async () => {
    const scene = new Scene({ a: 3 });
    await scene.until(({ last }) => last);
    const readOn = new Set<number>();
    scene.nodes.onRead = (node) => readOn.add(node);
    scene.nodes.damage.set(1, [{ schema: 's', name: 'a', why: 'page 9 is corrupt' }]);
    await scene.until(({ findings }) => findings.length > 0, MINUTE);
    scene.elect(2);
    await scene.clock.pass(5 * MINUTE);
    expect([...readOn]).toEqual([2, 3]);
    expect(scene.events).toEqual(['node 1 cannot read s.a (page 9 is corrupt)']);
    scene.nodes.damage.clear();
    scene.nodes.clones.set(1, { cloneId: 7, donor: 3 });
    await scene.until(({ findings }) => findings.length === 0, 5_000);
    await scene.until(() => readOn.has(1));
  });
});

it('does not count a node as equal that joined or was cloned during the pass', async () => {
  const scene = new Scene({ a: 1, b: MB_100 });
  await scene.until(() => scene.nodes.read.includes('b 5'));
  scene.nodes.data.set(4, new Map(scene.nodes.data.get(1)));
  scene.nodes.clones.set(3, { cloneId: 7, donor: 2 });
  await scene.until(({ last }) => last);
  expect(scene.state).toMatchObject({ last: { leftOut: [3, 4] }, wereEqual: [1, 2] });
});
