import { mkdtempDisposableSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { resultText } from '../../../../cli/commands/observe/verify.ts';
import { Obstacle } from '../../../../compare/node-reader.ts';
import { newProgress, ProgressFile } from '../../../../observe/check/progress.ts';
import { remedies } from '../../../../observe/check/remedy.ts';
import { isComplete, Verification, type VerifyResult } from '../../../../observe/check/run.ts';
import { checkJson, findingOf } from '../../../support/fakes/check-states.ts';
import { CHUNK_MS, FakeNodes } from '../../../support/fakes/fake-nodes.ts';
import { HandClock } from '../../../support/fakes/hand-clock.ts';

const CHUNKS = 10;

/** Verifies three nodes with one table, of which node 1 is the master. */
async function verified(load: number, damage: (nodes: FakeNodes) => void = () => {}, progress = newProgress('c', '')) {
  const clock = new HandClock();
  const nodes = new FakeNodes(clock, { t: CHUNKS });
  damage(nodes);
  const isolated: number[] = [];
  const verification = new Verification({
    only: [],
    load,
    clock,
    readers: nodes.readers,
    say: () => {},
    isolate: async ({ node }) => void isolated.push(node),
    file: { write: () => {} },
    progress,
  });
  const began = clock.now();
  const results: VerifyResult[] = [];
  void verification.run().then((result) => results.push(result));
  while (results.length === 0) await clock.pass(10);
  const result = results[0] as VerifyResult;
  return { result, isolated, ms: clock.now() - began, told: remedies(result.differences).join('\n'), pins: nodes.pins };
}

it('verify reads for the share of the time that it is given', async () => {
  const whole = await verified(100);
  expect(whole.result).toMatchObject({ tables: 1, chunks: CHUNKS, differences: [] });
  expect(whole.ms).toBeGreaterThanOrEqual(CHUNKS * CHUNK_MS);
  expect((await verified(20)).ms / whole.ms).toBeCloseTo(5, 0);
  expect((await verified(50)).ms / whole.ms).toBeCloseTo(2, 0);
});

it('takes ten times as long for ten times as many tables, although listing them gets slower too', async () => {
  const withTables = (count: number) =>
    verified(100, (nodes) => {
      nodes.costs.listedMs = 2;
      for (const tables of nodes.data.values()) for (let i = CHUNKS; i < count; i += 1) tables.set(`t${i}`, ['same']);
    });
  const [few, many] = [await withTables(150), await withTables(1_500)];
  expect(many.result.chunks).toBe(1_500);
  expect(many.ms / few.ms).toBeLessThan(10.5);
});

it('compares a table that was created while it ran', async () => {
  const { result } = await verified(100, (nodes) => {
    nodes.costs.listedMs = 100;
    nodes.onRead = (node) => nodes.data.get(node)?.set('later', ['same']);
  });
  expect(result.tables).toBe(2);
});

it('takes a node out of service if it differs from the master and most others, and reports each chunk', async () => {
  const { result, isolated, told, pins } = await verified(100, (nodes) => {
    for (const chunk of [2, 7]) nodes.set(3, 't', chunk, 'other');
  });
  expect(result.differences.map(({ node }) => node)).toEqual([3, 3]);
  expect(pins).toEqual(['', 's.t', 's.t']);
  expect(isolated).toEqual([3]);
  expect(told).toMatch(
    /^A former master may have the only right copy.*\nnode 3: if its data is right, .*repair --from 3\. If it is wrong, run phxsql repair 3 --from 1, .*phxsql maintenance off 3$/,
  );
});

it('takes no node out of service if most nodes differ from the master, because they may all be wrong', async () => {
  const { isolated, told } = await verified(100, (nodes) => nodes.set(1, 't', 0, 'other'));
  expect(isolated).toEqual([]);
  expect(told).toMatch(/^node 1, the master, differs from nodes 2 and 3\. .*compare what differs/);
  expect(told).toContain('phxsql repair 2 3 --from 1 if the master is right, or phxsql repair 1 --from 2 if');
});

it('does not call a node equal whose definitions it could not compare', async () => {
  const { result } = await verified(100, (nodes) => nodes.series.set(3, '8.4'));
  expect(isComplete(result)).toBe(false);
  expect(resultText(result, 0)).toMatch(/node 3 was left out .* another series.*\nthe comparison is incomplete/);
  expect(resultText((await verified(100)).result, 0)).toMatch(/\nno difference$/);
});

it.each([
  ['is down', (nodes: FakeNodes) => nodes.absent.add(3)],
  ['has joined after the comparison began', (nodes: FakeNodes) => nodes.data.delete(3)],
])('resumes from the file of an earlier release, and remembers across runs that a node %s', async (why, remove) => {
  using dir = mkdtempDisposableSync(join(tmpdir(), 'phx-verify-'));
  const file = new ProgressFile(join(dir.path, 'verify.json'));
  const current = { table: 's.t', after: ['4'] };
  const saved = {
    version: 1,
    cluster: 'c',
    only: '',
    began: '',
    done: [],
    current,
    rows: 4,
    chunks: 4,
    differences: [],
  };
  writeFileSync(file.path, JSON.stringify(saved));
  const progress = file.read('c', '')!;
  expect((await verified(100, remove, progress)).result.rows).toBe(CHUNKS);
  file.write(progress);
  expect([...(await verified(100, () => {}, file.read('c', '')!)).result.leftOut]).toEqual([[3, why]]);
});

it('names the nodes that cannot read a table, and takes out of service one that does not know it', async () => {
  const { result, isolated } = await verified(100, (nodes) => {
    nodes.damage.set(2, [{ schema: 's', name: 't', why: 'page 9 is corrupt' }]);
    nodes.onRead = (node) => {
      expect(node).not.toBe(2);
      if (node === 3) throw new Obstacle(node, 1814);
    };
  });
  expect(result).toMatchObject({ tables: 0, differences: [], unreadable: [{ node: 2 }, { node: 3 }] });
  expect(isolated).toEqual([3]);
});

it('does not take a former master out of service whose data is known to be right', async () => {
  const { isolated, told } = await verified(100, (nodes) => {
    nodes.set(3, 't', 0, 'right');
    nodes.json = checkJson({ findings: [findingOf([[1, 2], [3]], { writers: [3], tracedIn: 1 })] });
  });
  expect(isolated).toEqual([]);
  expect(told).toContain('node 1, the master, differs from node 3');
});
