import { expect, test } from 'vitest';
import { RepairSearch, repairsOf } from '../../../../mysqld/applier/repair-search.ts';

/** `keys` are written `child.column>parent.column RULE`. */
const keyRows = (keys: readonly string[]) =>
  keys.map((key) => {
    const [, child, child_column, parent, parent_column, on_delete] = /(\w)\.(\w+)>(\w)\.(\w+) (.*)/.exec(key) ?? [];
    return { child_schema: 'd', child, child_column, parent_schema: 'd', parent, parent_column, on_delete };
  });

const short = (name: string): string => JSON.parse(name)[1];
/** A repair is written `table<ancestors`, with `?` after a table without a primary key. */
const textOf = (repairs: readonly { table: string; ancestors: readonly string[]; hasPrimaryKey: boolean }[]) =>
  repairs.map(
    ({ table, ancestors, hasPrimaryKey }) =>
      `${short(table)}${hasPrimaryKey ? '' : '?'}<${ancestors.map(short).join('')}`,
  );

function repaired(failed: string, keys: readonly string[], keyless = ''): string[] {
  const tables = [...keyless].map((child) => ({ child_schema: 'd', child }));
  return textOf(repairsOf([`d.${failed}`], keyRows(keys), tables));
}

const CHAIN = ['c.p>p.id CASCADE', 'g.c>c.id CASCADE'];

test('the table that failed and the tables below it are repaired', () => {
  expect(repaired('c', CHAIN)).toEqual(['c<p', 'g<cp']);
  expect(repaired('g', CHAIN)).toEqual(['g<cp']);
  expect(repaired('c', ['c.p>p.id CASCADE', 'c.up>c.id CASCADE', 'c.q>q.id SET NULL'])).toEqual(['c<pcq']);
  expect(repaired('g', CHAIN, 'g')).toEqual(['g?<cp']);
  expect(repaired('k', CHAIN, 'k')).toEqual(['k?<']);
});

test('a row that no cascade can have removed is really missing', () => {
  expect(repaired('p', CHAIN)).toEqual([]);
  expect(repaired('c', ['c.p>p.id RESTRICT'])).toEqual(['c<']);
});

test('no deletion is moved where the result would not be certain', () => {
  expect(repaired('c', [...CHAIN, 'g.c>q.id SET NULL'])).toEqual(['c<', 'g<']);
  expect(repaired('c', ['c.p>p.id CASCADE', 'g.c>c.id SET NULL', 'g.c>p.id CASCADE'])).toEqual(['c<']);
});

test('a transaction is tried with its deletions moved, then in the logged order, and then given up', async () => {
  const search = new RepairSearch();
  const query = async (sql: string) =>
    sql.includes('DELETE_RULE') ? keyRows(CHAIN) : [{ child_schema: 'd', child: 'k' }];
  const next = async (gtid: string, table: string, more = {}) => {
    const error = { gtid, table, errno: 1032, event: 'Delete_rows', message: '', ...more };
    const repairs = await search.next(error, gtid, query);
    return repairs && textOf(repairs).join(' ');
  };
  expect([await next('u:1', 'd.g'), await next('u:1', 'd.g'), await next('u:1', 'd.g')]).toEqual(['g<cp', 'g<', null]);
  expect(await next('u:2', 'd.k', { errno: 1062, event: 'Update_rows' })).toBe('g<cp k?<');
  expect(await next('u:3', 'd.p')).toBeNull();
  expect(await next('u:4', 'd.k', { errno: 1062, event: 'Write_rows' })).toBeNull();
  // This insert may have overtaken a change of its parent.
  expect(await next('u:5', 'd.g', { errno: 1452, event: 'Write_rows' })).toBe('g<cp k?<');
});
