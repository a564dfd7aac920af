import { describe, expect, test } from 'vitest';
import { ApplierGuard, type Blocker, blockersIn } from '../../../../agent/tasks/guards/applier-guard.ts';
import { excludes } from '../../../../agent/tasks/guards/lock-conflicts.ts';
import { slowTablesIn } from '../../../../mysqld/objects/keyless-tables.ts';

const row = (type: string, wanted: string, held: string, id: number, object = 'd.t') => ({
  type,
  object,
  wanted,
  held,
  id: String(id),
  user: 'app',
  host: 'localhost',
  statement: 'LOCK TABLES t READ',
});

describe('metadata locks', () => {
  test.each([
    ['TABLE', 'SHARED_WRITE', 'SHARED_READ_ONLY', true], // LOCK TABLES … READ before rows
    ['TABLE', 'SHARED_WRITE', 'SHARED_READ', false], // a SELECT
    ['TABLE', 'EXCLUSIVE', 'SHARED_READ', true], // a SELECT before a DDL
    ['TABLE', 'SHARED_NO_READ_WRITE', 'SHARED_READ', true],
    ['TABLE', 'SHARED_UPGRADABLE', 'SHARED_READ', false], // the first steps of an ALTER
    ['GLOBAL', 'INTENTION_EXCLUSIVE', 'SHARED', true], // FLUSH TABLES WITH READ LOCK
    ['COMMIT', 'INTENTION_EXCLUSIVE', 'SHARED', true],
    ['GLOBAL', 'INTENTION_EXCLUSIVE', 'INTENTION_EXCLUSIVE', false], // everybody who writes
    ['SCHEMA', 'EXCLUSIVE', 'INTENTION_EXCLUSIVE', true],
  ])('on a %s lock, a request for %s waits for %s: %s', (type, wanted, held, waits) => {
    expect(excludes(type, wanted, held)).toBe(waits);
  });
});

describe('a session that blocks the applier', () => {
  test('is one that holds a conflicting lock, and is listed once', () => {
    const results = [
      [
        row('TABLE', 'SHARED_WRITE', 'SHARED_READ', 7),
        row('TABLE', 'SHARED_WRITE', 'SHARED_READ_ONLY', 8),
        row('TABLE', 'SHARED_WRITE', 'SHARED_READ_ONLY', 8),
        row('GLOBAL', 'INTENTION_EXCLUSIVE', 'SHARED', 9, ''),
      ],
      [row('ROW', '', '', 10)],
    ];
    expect(blockersIn(results).map(({ id, object }) => [id, object])).toEqual([
      [8, 'd.t'],
      [9, 'global'],
      [10, 'row'],
    ]);
  });

  test('is killed once it has been in the way for the whole time', () => {
    const guard = new ApplierGuard(1000);
    const blocker = (id: number): Blocker => ({ id, user: 'app', host: 'h', statement: '', object: 'd.t' });
    const killed = (ids: number[], now: number) => guard.update(ids.map(blocker), now).map(({ id }) => id);
    expect(killed([1], 0)).toEqual([]);
    expect(killed([1, 2], 600)).toEqual([]);
    expect(killed([1, 2], 1000)).toEqual([1]);
    expect(killed([2], 1500)).toEqual([]);
    expect(killed([], 1550)).toEqual([]);
    // It came back: counted anew.
    expect(killed([2], 1700)).toEqual([]);
    expect(killed([2], 2700)).toEqual([2]);
  });
});

describe('tables without a primary key', () => {
  test('are named up to a limit, and the rest are counted', () => {
    expect(slowTablesIn([])).toBe('');
    const names = (n: number) => Array.from({ length: n }, (_, i) => ({ name: `d.t${i}` }));
    expect(slowTablesIn(names(2))).toContain('d.t0, d.t1;');
    expect(slowTablesIn(names(7))).toContain('d.t4 and 2 more');
    expect(slowTablesIn(names(1000))).toContain('at least 995 more');
  });

  test('are said to be at risk on a MySQL whose applier may update the wrong row', () => {
    expect(slowTablesIn([{ name: 'd.t', version: '8.4.2' }])).toContain('update the wrong row');
    expect(slowTablesIn([{ name: 'd.t', version: '9.7.4-2' }])).not.toContain('wrong row');
  });
});

test('A session that is rolling back after a KILL is not killed again.', () => {
  const guard = new ApplierGuard(1000);
  const blocker = { id: 7, user: 'app', host: 'h', statement: '', object: 'rows' };
  guard.update([blocker], 0);
  expect(guard.update([blocker], 1000)).toEqual([blocker]);
  guard.killed(blocker);
  expect(guard.update([blocker], 2000)).toEqual([]);
});
