import { expect, test } from 'vitest';
import { cascadeChildren } from '../../../../agent/applier/cascade-repair.ts';

/** `keys` are written `child.column>parent.column RULE`. The result is written `table<ancestors`. */
function repaired(failed: string, keys: readonly string[], keyed = 'pcgq'): string[] {
  const rows = keys.map((key) => {
    const [, child, child_column, parent, parent_column, on_delete] = /(\w)\.(\w+)>(\w)\.(\w+) (.*)/.exec(key) ?? [];
    return { child_schema: 'd', child, child_column, parent_schema: 'd', parent, parent_column, on_delete };
  });
  const short = (name: string): string => JSON.parse(name)[1];
  return cascadeChildren(
    [`d.${failed}`],
    rows,
    [...keyed].map((child) => ({ child_schema: 'd', child })),
  ).map(({ table, ancestors }) => `${short(table)}<${ancestors.map(short).join('')}`);
}

const CHAIN = ['c.p>p.id CASCADE', 'g.c>c.id CASCADE'];

test('the table that failed and the tables below it are repaired', () => {
  expect(repaired('c', CHAIN)).toEqual(['c<p', 'g<cp']);
  expect(repaired('g', CHAIN)).toEqual(['g<cp']);
  expect(repaired('c', ['c.p>p.id CASCADE', 'c.up>c.id CASCADE', 'c.q>q.id SET NULL'])).toEqual(['c<pc']);
});

test('a row that no cascade can have removed is really missing', () => {
  expect(repaired('p', CHAIN)).toEqual([]);
  expect(repaired('c', ['c.p>p.id RESTRICT'])).toEqual([]);
});

test('nothing is repaired where the result would not be certain', () => {
  expect(repaired('g', CHAIN, 'pc')).toEqual([]);
  expect(repaired('c', [...CHAIN, 'g.c>q.id SET NULL'])).toEqual([]);
});
