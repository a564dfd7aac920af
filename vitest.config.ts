import { globSync } from 'node:fs';
import { availableParallelism } from 'node:os';
import { defineConfig } from 'vitest/config';
import { keepCompiledCode } from './cli/compile-cache.ts';
import { SlowestFiles } from './test/support/run/slowest-files.ts';
import { WAIT_MS_MAX } from './test/support/wait.ts';

/*
 * This file divides the tests into tiers and projects, and sets their time limits. PHXSQL_TIER chooses the files:
 *
 *   quick   `npm test`: the tests of single parts except SLOW_PARTS and NEED_TOOLS, and the end-to-end files in BASICS
 *   ci      `npm run test:ci`: all others, except those named *.full.test.ts
 *   (none)  both of these, so that `npx vitest run FILE` finds any such file
 *   full    every file and every case
 *
 * So a new end-to-end file runs in CI and not in `npm test`, unless it is added to BASICS. PHXSQL_COUNTS=large
 * chooses the large counts, and gives each end-to-end file the machine to itself.
 */

keepCompiledCode(); // The workers inherit the cache.

const tier = process.env['PHXSQL_TIER'];
const full = tier === 'full';
const large = process.env['PHXSQL_COUNTS'] === 'large';

/** The end-to-end and integration tests of `npm test`. They need no program but mysqld. */
const BASICS = [
  'test/integration/binlogsvr/three-nodes.test.ts',
  'test/e2e/cluster/{basics,switchover}.test.ts',
  'test/e2e/documents/documents.test.ts',
  'test/e2e/failures/failover.test.ts',
  'test/e2e/proxy/{accounts,split-packets}.test.ts',
];

/** The tests of single parts that take ten seconds or more. `npm test` leaves them to CI. */
const SLOW_PARTS = [
  'test/sim/{sim,overload,ring,checkers/planted,mysqld/mysql-side}.test.ts',
  'test/unit/agent/host/datadir/truncation-power.test.ts',
  'test/unit/binlogsvr/{log/purge,paxos/paxos-sim}.test.ts',
  'test/unit/binlogsvr/store/{log-store,log-store-flip,log-store-power}.test.ts',
  'test/unit/cli/{main,local/cluster}.test.ts',
  'test/unit/node/{monitor/hooks,process/supervisor}.test.ts',
  'test/unit/proxy/{admission,split/port}.test.ts',
];

/** The tests of single parts that need root, or a program that a minimal Linux lacks. `npm test` leaves them to CI. */
const NEED_TOOLS = [
  'test/unit/agent/host/datadir/unsynced-binlog.test.ts',
  'test/unit/base/durable-file.test.ts',
  'test/unit/bench/{bench,network}.test.ts',
  'test/unit/binlogsvr/store/{log-store-full,migration/store-migration}.test.ts',
  'test/unit/chaos/{netem,wall-clock}.test.ts',
  'test/unit/migrate/import/dump-file.test.ts',
  'test/unit/deploy/{manifests,monitoring}.test.ts',
  'test/unit/node/{logger,process/spare-core}.test.ts',
  'test/unit/support/{power-cut,small-disk}.test.ts',
];

/** These end-to-end tests can run in parallel, because they mostly wait and measure no times. */
const SIDE_BY_SIDE = [
  'test/integration/**/*.test.ts',
  'test/e2e/{accounts,agent,documents,migrate,mysqld,package,page,proxy}/**/*.test.ts',
  'test/e2e/cluster/{composed-statements,reference,repaired-rows,reprovision,row-apply,split,upgrade,xa,xa-failover}.test.ts',
  'test/e2e/backup/{partial-restore,point-in-time}.test.ts',
  'test/e2e/check/{kept-data,upkeep}.test.ts',
  'test/e2e/failures/{cut-off-node,forced-shutdown,mistakes,power-cut}.test.ts',
  'test/e2e/standby/{promotion,replica-source}.test.ts',
];

const ONLY_IN_FULL = ['test/{e2e,integration}/**/*.full.test.ts'];

const PARTS = ['test/*.test.ts', 'test/{unit,script,sim}/**/*.test.ts'];

/**
 * Each of these files gets a process of its own, because it changes the environment, replaces a global function or runs
 * the simulator. All other tests of single parts share their worker's modules, which take longer to load than most
 * tests to run.
 */
const ISOLATED = [
  'test/*.test.ts',
  'test/sim/**/*.test.ts',
  'test/unit/chaos/inflict.test.ts',
  'test/unit/cli/{default-config,local/cluster,commands/cluster/init-hosts}.test.ts',
  'test/unit/node/{journal/journal,monitor/access,monitor/hooks}.test.ts',
  'test/unit/support/small-disk.test.ts',
];

const filesOf = (patterns: readonly string[]): Set<string> =>
  new Set(globSync([...patterns], { cwd: import.meta.dirname }));
const quickFiles = filesOf(PARTS)
  .difference(filesOf([...SLOW_PARTS, ...NEED_TOOLS]))
  .union(filesOf(BASICS));

/** Returns the files of this tier that match `patterns` and not `except`. */
function include(patterns: readonly string[], except: readonly string[] = []): string[] {
  return [...filesOf(patterns).difference(filesOf(except))].filter((file) => {
    if (file.endsWith('.full.test.ts')) return full;
    return tier === 'quick' ? quickFiles.has(file) : tier !== 'ci' || !quickFiles.has(file);
  });
}

const unit = {
  // Node loads the sources itself. Under Vite every use of an import calls a getter, which slows down the simulator.
  experimental: { viteModuleRunner: false, nodeLoader: false },
  maxWorkers: availableParallelism(),
  sequence: { groupOrder: 0 },
  testTimeout: full || large ? 1_800_000 : 60_000,
  hookTimeout: 60_000,
};

const e2e = {
  globalSetup: 'test/support/run/build.ts',
  setupFiles: ['test/support/evidence/on-failure.ts'],
  testTimeout: full || large ? 3_600_000 : 300_000,
  hookTimeout: 300_000,
  expect: { poll: { timeout: WAIT_MS_MAX } },
};

/**
 * Three groups run one after the other. Tests of single parts run in parallel. Tests with real mysqlds and clusters run
 * two files at a time. Tests that measure times or fill disks run one file at a time, because all tests share two cores.
 * The files that only the full tier has belong to that last group.
 */
export default defineConfig({
  test: {
    reporters: tier === 'ci' || full ? ['default', new SlowestFiles()] : ['default'],
    projects: [
      { test: { ...unit, name: 'unit', include: include(ISOLATED) } },
      { test: { ...unit, name: 'unit-shared', include: include(PARTS, ISOLATED), isolate: false } },
      {
        test: {
          ...e2e,
          name: 'e2e',
          sequence: { groupOrder: 1 },
          include: include(SIDE_BY_SIDE, ONLY_IN_FULL),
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
          include: [
            ...include(['test/e2e/**/*.test.ts'], [...SIDE_BY_SIDE, ...ONLY_IN_FULL]),
            ...include(ONLY_IN_FULL),
          ],
          fileParallelism: false,
        },
      },
      // These need PHP, Java, Python and Go, so only `npm run test:clients` runs them.
      ...(tier === 'clients' ? [{ test: { ...e2e, name: 'clients', include: ['test/clients/*.test.ts'] } }] : []),
    ],
  },
});
