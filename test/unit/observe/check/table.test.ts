import { describe, expect, it } from 'vitest';
import { judge, rowDifference } from '../../../../compare/compare.ts';
import {
  boundSql,
  type ColumnRow,
  checksumSql,
  isKeyOf,
  keyOf,
  keyText,
  rowsSql,
  tableOf,
} from '../../../../compare/table.ts';

const column = (name: string, type: string): ColumnRow => ({ name, type, charset: null, virtual: false });
const whole = (name: string) => ({ name, part: null });

describe('the statements of a chunk', () => {
  const table = tableOf(
    's',
    't',
    [column('a', 'int'), column('b', 'varchar'), column('c', 'blob')],
    ['a', 'b'].map(whole),
  );

  it('read the rows between two keys', () => {
    const sql = checksumSql(table, { after: ['-3', '41'], upTo: ['9', ''] });
    expect(sql).toContain('FROM `s`.`t` FORCE INDEX (PRIMARY) WHERE');
    expect(sql).toContain("(`a` > -3 OR `a` = -3 AND `b` > _utf8mb4 X'41')");
    expect(sql).toContain("(`a` < 9 OR `a` = 9 AND `b` <= _utf8mb4 X'')");
    expect(boundSql(table, null, 100)).toMatch(/ORDER BY `t`.`a`, `t`.`b` LIMIT 1 OFFSET 99$/);
    expect(rowsSql(table, { after: null, upTo: null })).not.toContain('WHERE');
  });

  it('refuse a key value that is not a valid literal', () => {
    for (const bad of [
      ['1 OR 1', '41'],
      ['1', "41' OR '"],
      ['0x1', '41'],
      ['1', '4'],
      ['', '41'],
    ]) {
      expect(() => checksumSql(table, { after: bad, upTo: null })).toThrow(RangeError);
    }
  });

  it('use only the leading key columns that compare like literals', () => {
    const columns = [column('a', 'int'), column('e', 'enum'), column('n', 'int'), column('t', 'text')];
    const usable = (...names: { name: string; part: number | null }[]) =>
      tableOf('s', 't', columns, names).key.map(({ name }) => name);
    expect(usable(whole('a'), whole('e'), whole('n'))).toEqual(['a']);
    expect(usable(whole('e'))).toEqual([]);
    expect(usable({ name: 't', part: 10 })).toEqual([]);
    expect(checksumSql(tableOf('s', 't', columns, []), { after: null, upTo: null })).not.toContain('FORCE INDEX');
  });

  it('leave virtual columns out, and quote names', () => {
    const odd = tableOf('s`', 't', [column('a`b', 'int'), { ...column('g', 'int'), virtual: true }], []);
    const sql = checksumSql(odd, { after: null, upTo: null });
    expect(sql).toContain('FROM `s```.`t`');
    expect(sql).toContain('`a``b` IS NULL');
    expect(sql).not.toContain('`g`');
  });

  it('resume from a position that an earlier release saved, unless that read the table in another order', () => {
    const columns = [column('a', 'int'), { ...column('b', 'varchar'), charset: 'latin1' }];
    const ascending = tableOf('s', 't', columns, ['a', 'b'].map(whole));
    const mixed = tableOf('s', 't', columns, [whole('a'), { ...whole('b'), isDescending: true }]);
    const saved = ['5', 'C3A9'];
    expect(boundSql(ascending, saved, 1)).toContain("`b` > _utf8mb4 X'C3A9'");
    expect(isKeyOf(mixed, saved)).toBe(false);
    const position = keyOf(mixed, { k0: '5', k1: 'C3A9', own1: 'E9' });
    expect(boundSql(mixed, position, 1)).toContain("`b` < _latin1 X'E9'");
    expect(keyText(mixed, position)).toBe('(5, "é")');
  });

  it('keys are shown as people write them', () => {
    expect(keyText(table, ['5', Buffer.from('é"').toString('hex')])).toBe('(5, "é\\"")');
  });
});

describe('the data that counts as right', () => {
  const values = (...texts: string[]) => new Map(texts.map((text, i) => [i + 1, text]));
  it('is that of the majority, in which the master has one vote like any node', () => {
    expect(judge(values('x', 'y', 'y'), 1)).toEqual({ right: [2, 3], wrong: [1] });
    expect(judge(values('x', 'x', 'y', 'x', 'z'), 3)).toEqual({ right: [1, 2, 4], wrong: [3, 5] });
  });
  it('is that of the master if there is no majority', () => {
    expect(judge(values('x', 'y'), 2)).toEqual({ right: [2], wrong: [1] });
    expect(judge(values('x', 'y', 'z'), 3)).toEqual({ right: [3], wrong: [1, 2] });
    expect(judge(values('x', 'x', 'y', 'y'), 4)).toEqual({ right: [3, 4], wrong: [1, 2] });
  });
});

describe('how rows differ', () => {
  const rows = (text: string) =>
    [...text.matchAll(/(\w+)=(\w+)/g)].map(([, key, hash]) => ({ key: [key ?? ''], hash: hash ?? '' }));
  it.each([
    ['a=1 b=2 c=3', 'a=1 b=9 c=3', { from: ['b'], to: ['b'], changed: 1, missing: 0, extra: 0 }],
    ['a=1 b=2 c=3', 'b=2', { from: ['a'], to: ['c'], changed: 0, missing: 2, extra: 0 }],
    ['b=2', 'a=1 b=2 c=3', { from: ['a'], to: ['c'], changed: 0, missing: 0, extra: 2 }],
    ['a=1 c=3', 'a=1 b=2 c=4', { from: ['b'], to: ['c'], changed: 1, missing: 0, extra: 1 }],
    ['a=1 a=2 b=1', 'a=1 b=1', { from: ['a'], to: ['a'], changed: 0, missing: 1, extra: 0 }],
    ['a=1 a=2', 'a=2 a=1', { from: null, to: null, changed: 0, missing: 0, extra: 0 }],
    ['', 'a=1', { from: ['a'], to: ['a'], changed: 0, missing: 0, extra: 1 }],
  ])('the rows %s are compared with %s', (right, theirs, difference) => {
    expect(rowDifference(rows(right), rows(theirs))).toEqual(difference);
  });
});
