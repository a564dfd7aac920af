import { availableParallelism } from 'node:os';
import { defineConfig } from 'vitest/config';

// This file divides the tests into projects and sets their time limits.

const full = process.env['PHXSQL_TIER'] === 'full';
/** Files with this ending have tests only in the full tier. Loading them all just to skip them would take a minute. */
const FULL_ONLY = full ? [] : ['**/*.full.test.ts'];
const e2e = {
  globalSetup: 'test/support/build.ts',
  testTimeout: full ? 3_600_000 : 300_000,
  hookTimeout: 300_000,
};

/** These end-to-end tests can run in parallel, because they mostly wait and measure no times. */
const SIDE_BY_SIDE = [
  'test/integration/**/*.test.ts',
  'test/e2e/{agent,mysqld,package,page,proxy}/**/*.test.ts',
  'test/e2e/cluster/{adopt,reprovision,row-apply,split}.test.ts',
];

const QUICK = ['test/*.test.ts', 'test/{unit,script,sim,chaos}/**/*.test.ts'];

/**
 * Each of these files gets a process of its own, because it changes the environment, replaces a global function or runs
 * the simulator. All other quick tests share their worker's modules, which take longer to load than most tests to run.
 */
const ISOLATED = [
  'test/*.test.ts',
  'test/sim/**/*.test.ts',
  'test/chaos/inflict.test.ts',
  'test/unit/cli/{local/cluster,commands/cluster/init-hosts}.test.ts',
  'test/unit/node/{journal/journal,monitor/access,monitor/hooks}.test.ts',
  'test/unit/support/small-disk.test.ts',
];

const unit = {
  maxWorkers: availableParallelism(),
  sequence: { groupOrder: 0 },
  testTimeout: full ? 1_800_000 : 60_000,
  hookTimeout: 60_000,
};

/**
 * Three groups run one after the other. Quick tests run in parallel. Tests with real mysqlds and clusters run two
 * files at a time. Tests that measure times run one file at a time, because all tests share two cores. In the full
 * tier, each end-to-end file has the machine to itself.
 */
export default defineConfig({
  test: {
    projects: [
      { test: { ...unit, name: 'unit', include: ISOLATED } },
      { test: { ...unit, name: 'unit-shared', include: QUICK, exclude: ISOLATED, isolate: false } },
      {
        test: {
          ...e2e,
          name: 'e2e',
          sequence: { groupOrder: 1 },
          include: SIDE_BY_SIDE,
          exclude: FULL_ONLY,
          ...(full ? { fileParallelism: false } : { maxWorkers: 2 }),
        },
      },
      {
        test: {
          ...e2e,
          name: 'e2e-timed',
          sequence: { groupOrder: 2 },
          include: ['test/e2e/**/*.test.ts'],
          exclude: [...SIDE_BY_SIDE, ...FULL_ONLY],
          fileParallelism: false,
        },
      },
      // These need PHP, Java, Python and Go, so only `npm run test:clients` runs them.
      ...(process.env['PHXSQL_TIER'] === 'clients'
        ? [{ test: { ...e2e, name: 'clients', include: ['test/clients/*.test.ts'] } }]
        : []),
    ],
  },
});
