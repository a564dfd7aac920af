/** Tests the sizes of the buffer pool and the redo log that a node gets for its memory. */
import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { memorySettings, missingSizes } from '../../../../mysqld/settings/memory-sizing.ts';
import { checkUserSettings } from '../../../../mysqld/settings/my-cnf.ts';

const MIB = 2 ** 20;
const mibOf = (size: string): number => Number.parseInt(size, 10) * (size.endsWith('G') ? 1024 : 1);

test.each([
  [0.5, '128M', 1, '128M'],
  [1, '128M', 1, '128M'],
  [2, '896M', 1, '128M'],
  [4, '2304M', 2, '512M'],
  [32, '21G', 8, '4G'],
  [512, '357G', 8, '4G'],
])('%d GiB of memory get a buffer pool of %s', (gib, pool, instances, redo) => {
  const settings = memorySettings(gib * 1024 * MIB);
  expect(settings).toEqual({
    innodb_buffer_pool_size: pool,
    innodb_buffer_pool_instances: instances,
    innodb_redo_log_capacity: redo,
  });
  expect(() => checkUserSettings(settings)).not.toThrow();
});

test('mysqld has no reason to round the pool up, and the pool leaves room for the processes', async () => {
  await fc.assert(
    fc.property(fc.integer({ min: 1024, max: 2 ** 21 }), (mib) => {
      const settings = memorySettings(mib * MIB);
      const pool = mibOf(settings.innodb_buffer_pool_size);
      expect(pool % (128 * settings.innodb_buffer_pool_instances)).toBe(0);
      expect(mib - pool).toBeGreaterThanOrEqual(Math.max(768, 0.3 * mib));
    }),
  );
});

test.each([0, -1, Number.NaN, Number.POSITIVE_INFINITY])('%d is refused as a memory size', (bytes) => {
  expect(() => memorySettings(bytes)).toThrow('is not a memory size');
});

test.each([
  [[], '8.4.2', ['innodb_buffer_pool_size', 'innodb_buffer_pool_instances', 'innodb_redo_log_capacity']],
  [[], '8.0.29', ['innodb_buffer_pool_size', 'innodb_buffer_pool_instances']],
  [['innodb_buffer_pool_size'], '8.4.2', ['innodb_redo_log_capacity']],
  [['innodb_log_file_size', 'innodb_buffer_pool_instances'], '8.0.40', ['innodb_buffer_pool_size']],
  [['innodb_dedicated_server'], '9.7.4', []],
])('if the user sets %j on MySQL %s, the node sets %j', (given, version, names) => {
  expect(Object.keys(missingSizes(memorySettings(4096 * MIB), given, version))).toEqual(names);
});

test.each([
  [1, '128M'],
  [10, '512M'],
  [1000, '4G'],
])('a host with 64 GiB of memory and a disk of %i GiB gets a redo log of %s', (diskGib, size) => {
  expect(memorySettings(65_536 * MIB, diskGib * 1024 * MIB).innodb_redo_log_capacity).toBe(size);
});
