import { availableParallelism } from 'node:os';
import { defineConfig } from 'vitest/config';
import { keepCompiledCode } from './cli/compile-cache.ts';
import { FileRecorder } from './test/support/run/file-recorder.ts';
import { LongestFirst } from './test/support/run/longest-first.ts';
import { passedFiles } from './test/support/run/record.ts';
import { ALONE, CLIENTS, END_TO_END, filesOf, filesOfTier, ISOLATED, PARTS } from './test/support/run/test-files.ts';
import { FULL, TAGS } from './test/support/tier.ts';
import { WAIT_MS_MAX } from './test/support/wait.ts';

/*
 * This file divides the tests into projects, and sets their time limits. PHXSQL_TIER chooses the files, as
 * test/support/run/test-files.ts describes. PHXSQL_COUNTS=large chooses the large counts, and gives each end-to-end file
 * the machine to itself. .ci/run names a record and a stage, and files that have passed in that stage are left out.
 */

keepCompiledCode(); // The workers inherit the cache.

const { PHXSQL_TIER: tier, PHXSQL_TEST_RECORD: record, PHXSQL_TEST_STAGE: stage = '' } = process.env;
const large = process.env['PHXSQL_COUNTS'] === 'large';
const passed = record === undefined ? new Set<string>() : passedFiles(record, stage);
const files = filesOfTier(tier).difference(passed);

/** Returns the files of this run that match `patterns` and not `except`. */
const include = (patterns: readonly string[], except: readonly string[] = []): string[] => [
  ...files.intersection(filesOf(patterns)).difference(filesOf(except)),
];

const unit = {
  tags: TAGS,
  // Node loads the sources itself. Under Vite every use of an import calls a getter, which slows down the simulator.
  experimental: { viteModuleRunner: false, nodeLoader: false },
  setupFiles: ['test/support/run/own-time.ts', 'test/support/run/property-seed.ts'],
  maxWorkers: availableParallelism(),
  sequence: { groupOrder: 0 },
  testTimeout: FULL || large ? 1_800_000 : 60_000,
  hookTimeout: 60_000,
};

const e2e = {
  tags: TAGS,
  globalSetup: 'test/support/run/build.ts',
  setupFiles: ['test/support/run/own-time.ts', 'test/support/run/real-disk.ts', 'test/support/evidence/on-failure.ts'],
  testTimeout: FULL || large ? 3_600_000 : 600_000,
  hookTimeout: 600_000,
  expect: { poll: { timeout: WAIT_MS_MAX } },
};

const clients = [...filesOf(CLIENTS).difference(passed)];

/**
 * Three groups run one after the other. Tests of single parts run in parallel. Tests with real mysqlds and clusters run
 * two files at a time, and then those that need the machine to themselves run one at a time.
 */
export default defineConfig({
  test: {
    reporters:
      record === undefined
        ? ['default']
        : ['default', new FileRecorder(record, stage, tier === 'extra' ? 'extra' : undefined)],
    // A stage that was interrupted just after its last file has nothing left to run.
    passWithNoTests: passed.size > 0,
    sequence: { sequencer: LongestFirst },
    tags: TAGS,
    ...(tier === 'extra' ? { tagsFilter: ['extra || final'] } : FULL ? {} : { tagsFilter: ['!extra'] }),
    projects: [
      { test: { ...unit, name: 'unit', include: include(ISOLATED) } },
      { test: { ...unit, name: 'unit-shared', include: include(PARTS, ISOLATED), isolate: false } },
      {
        test: {
          ...e2e,
          name: 'e2e',
          sequence: { groupOrder: 1 },
          include: include(END_TO_END, Object.keys(ALONE)),
          ...(large
            ? { fileParallelism: false }
            : { maxWorkers: 2, setupFiles: ['test/support/run/port-range.ts', ...e2e.setupFiles] }),
        },
      },
      {
        test: {
          ...e2e,
          name: 'e2e-timed',
          sequence: { groupOrder: 2 },
          include: include(Object.keys(ALONE)),
          fileParallelism: false,
        },
      },
      // These need PHP, Java, Python and Go, so only `npm run test:clients` runs them.
      ...(tier === 'clients' ? [{ test: { ...e2e, name: 'clients', include: clients } }] : []),
    ],
  },
});
