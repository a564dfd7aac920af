// Tests which statements count as OPTIMIZE or REPAIR.

import { expect, test } from 'vitest';
import { isMaintenance } from '../../../../../mysql/binlog/applier/applier-input.ts';

test.each([
  'OPTIMIZE TABLE a, b',
  'repair table `a` quick',
  '/* nightly */ -- job\n # 7\nOPTIMIZE\nTABLE a',
  'ALTER TABLE `my shop`.t OPTIMIZE PARTITION p0',
  'ALTER TABLE shop.t REPAIR PARTITION ALL',
])('%j changes neither rows nor definitions', (sql) => expect(isMaintenance(sql)).toBe(true));

test.each([
  'ALTER TABLE t ADD repair INT',
  'ALTER TABLE repair ADD c INT',
  'ALTER TABLE `a repair b` ADD c INT',
  '/* OPTIMIZE */ DROP TABLE t',
  '/*!80000 ALTER TABLE t ADD */ repair INT',
  '',
])('%j must not be left out', (sql) => expect(isMaintenance(sql)).toBe(false));
