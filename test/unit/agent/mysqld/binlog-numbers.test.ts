import { describe, expect, test } from 'vitest';
import { namesRunOut, placeholderFor } from '../../../../agent/mysqld/binlog-numbers.ts';

describe('numbers of binlog files', () => {
  test.each([
    ['./binlog.000001', false, null],
    ['./binlog.899999', false, null],
    ['./binlog.900000', false, 'binlog.1000000'],
    ['./binlog.998999', false, 'binlog.1000000'],
    ['./binlog.999000', true, 'binlog.1000000'],
    ['./binlog.1000001', false, null],
    ['./binlog.9999500', true, 'binlog.10000000'],
    ['', false, null],
  ])('with %s, mysqld must restart now (%s), and continues after %s', (file, now, placeholder) => {
    expect({ now: namesRunOut(file), placeholder: placeholderFor(file) }).toEqual({ now, placeholder });
  });
});
