import { expect, it } from 'vitest';
import { faultOf } from '../../../../../binlogsvr/core/store/store-database.ts';

it.each([
  ['LEVEL_LOCKED', 'IO error: lock', 'locked'],
  ['LEVEL_CORRUPTION', 'Corruption: bad block', 'corrupt'],
  ['LEVEL_NOT_FOUND', 'NotFound', 'corrupt'],
  ['LEVEL_IO_ERROR', 'IO error: 000005.ldb: No such file or directory', 'corrupt'],
  ['LEVEL_IO_ERROR', 'IO error: 000005.ldb: Invalid argument', 'corrupt'],
  ['LEVEL_IO_ERROR', 'IO error: 000005.log: No space left on device', 'io'],
  ['LEVEL_IO_ERROR', 'IO error: Too many open files', 'io'],
])('the error %s of LevelDB with "%s" counts as %s, also as the cause of another', (code, message, fault) => {
  const cause = Object.assign(new Error(message), { code });
  expect([cause, new Error('Database failed to open', { cause })].map(faultOf)).toEqual([fault, fault]);
});
