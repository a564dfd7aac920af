// Says in which tier each test file runs, and what it needs of the machine. vitest.config.ts makes projects of that.

import { globSync, readFileSync } from 'node:fs';
import { join } from 'node:path';

const ROOT = join(import.meta.dirname, '../../..');

export const filesOf = (patterns: readonly string[]): Set<string> => new Set(globSync([...patterns], { cwd: ROOT }));

export const PARTS = ['test/*.test.ts', 'test/{unit,script,sim}/**/*.test.ts'];
export const END_TO_END = ['test/{e2e,integration}/**/*.test.ts'];
export const CLIENTS = ['test/clients/*.test.ts'];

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
  'test/sim/{sim,overload,slow-role-change,ring,checkers/planted,mysqld/mysql-side}.test.ts',
  'test/unit/agent/host/datadir/truncation-power.test.ts',
  'test/unit/binlogsvr/core/{log/purge,paxos/paxos-sim}.test.ts',
  'test/unit/binlogsvr/core/store/{log-store,log-store-flip,log-store-power}.test.ts',
  'test/unit/cli/{main,local/cluster}.test.ts',
  'test/unit/{observe/monitor/hooks,node/process/supervisor}.test.ts',
  'test/unit/proxy/{admission,split/port}.test.ts',
];

/** The tests of single parts that need root, or a program that a minimal Linux lacks. `npm test` leaves them to CI. */
const NEED_TOOLS = [
  'test/unit/agent/host/datadir/unsynced-binlog.test.ts',
  'test/unit/base/durable-file.test.ts',
  'test/unit/bench/{bench,network}.test.ts',
  'test/unit/binlogsvr/core/store/{log-store-full,migration/store-migration}.test.ts',
  'test/unit/chaos/{netem,wall-clock}.test.ts',
  'test/unit/migrate/import/dump-file.test.ts',
  'test/unit/deploy/{manifests,monitoring}.test.ts',
  'test/unit/node/{logger,process/spare-core}.test.ts',
  'test/unit/support/{power-cut,small-disk}.test.ts',
];

/**
 * Each of these files gets a process of its own, because it changes the environment, replaces a global function or runs
 * the simulator. All other tests of single parts share their worker's modules, which take longer to load than most
 * tests to run.
 */
export const ISOLATED = [
  'test/*.test.ts',
  'test/sim/**/*.test.ts',
  'test/unit/backup/target-requests.test.ts',
  'test/unit/base/system/heap.test.ts',
  'test/unit/chaos/inflict.test.ts',
  'test/unit/cli/{default-config,named-commands,local/cluster,commands/cluster/init-hosts}.test.ts',
  'test/unit/observe/{journal/journal,monitor/access,monitor/hooks}.test.ts',
  'test/unit/support/small-disk.test.ts',
];

/** These end-to-end files have the machine to themselves, each for the reason given. All others run two at a time. */
export const ALONE: Readonly<Record<string, string>> = {
  'test/e2e/failures/failover.test.ts': 'It checks how long a failover stops writes.',
  'test/e2e/failures/client-failover.test.ts': "It checks that the lost master's sessions are closed within 200 ms.",
  'test/e2e/failures/disaster.test.ts': 'It checks the recovery time after all nodes have crashed.',
  'test/e2e/sync/loop.test.ts': 'It checks that an ack is repeated within a second.',
  'test/e2e/failures/{grey,grey-disks,partial-partitions}.full.test.ts': 'They check how long a fault stops writes.',
  'test/e2e/failures/chaos-command.full.test.ts': 'Chaos checks the recovery time.',
  'test/e2e/failures/overload.full.test.ts': 'It overloads the machine on purpose.',
  'test/e2e/cluster/transactions.full.test.ts': 'Its largest transactions starve another cluster.',
  'test/e2e/failures/large-work.full.test.ts': 'It allows no failover during work that uses both cores.',
  'test/e2e/cluster/flow.full.test.ts': 'It checks the predicted time of a failover, and rates of commits.',
  'test/e2e/standby/swap.full.test.ts': 'It runs two clusters, and checks how long a swap pauses writes.',
  'test/e2e/cluster/upgrade-reference.full.test.ts': 'It allows no failover beside 500 busy connections.',
  'test/e2e/docker/compose.full.test.ts': 'It checks how soon the containers serve.',
  'test/e2e/package/packed.full.test.ts': 'It has the fixed ports of the reference cluster.',
};

/** These files keep their data on a real disk even if TMPDIR is a tmpfs, as it is in CI. */
export const ON_DISK = [
  'test/e2e/cluster/basics.test.ts',
  'test/e2e/{containers,docker}/**/*.test.ts',
  'test/clients/testcontainers.test.ts',
  // The copies of their transactions of 1 and 2 GB would use up the memory.
  'test/e2e/cluster/transactions.full.test.ts',
  'test/e2e/failures/large-work.full.test.ts',
  'test/e2e/proxy/oversized-row.full.test.ts',
];

/** These files begin first and in this order, so that no long one runs alone at the end. CI's last table has the times. */
export const LONGEST: readonly string[] = [
  'test/e2e/documents/developers.full.test.ts',
  'test/e2e/documents/operators.full.test.ts',
  'test/e2e/disks/full-disks.test.ts',
  'test/e2e/failures/power-cut.test.ts',
  'test/e2e/failures/cut-off-node.test.ts',
  'test/e2e/check/upkeep.test.ts',
  'test/e2e/check/kept-data.test.ts',
  'test/e2e/cluster/merged-apply.test.ts',
  'test/e2e/failures/findings.test.ts',
  'test/e2e/cluster/upgrade.test.ts',
  'test/e2e/cluster/repaired-rows.test.ts',
  'test/e2e/cluster/row-apply.test.ts',
  'test/e2e/cluster/applier-settings.test.ts',
  'test/e2e/failures/mistakes.test.ts',
  'test/e2e/history/one-history.test.ts',
  'test/e2e/accounts/unlogged-writes.test.ts',
  'test/e2e/failures/fresh-reads.test.ts',
  'test/e2e/cluster/open-work.test.ts',
  'test/sim/overload.test.ts',
  'test/unit/node/process/supervisor.test.ts',
  'test/sim/first-seeds.test.ts',
];

/** The usual stages of .ci/run run these files of the full tier, or `.ci/run full` has a stage of their own for them. */
const HAVE_A_STAGE = ['test/e2e/docker/**', 'test/e2e/package/packed.full.test.ts', 'test/integration/deploy/chart.*'];

const isOnlyInFull = (file: string): boolean => file.endsWith('.full.test.ts');
const importsFromTier = (file: string, names: string): boolean =>
  new RegExp(`^import \\{[^}]*\\b(${names})\\b[^}]*\\} from '.*/tier\\.ts'`, 'm').test(
    readFileSync(join(ROOT, file), 'utf8'),
  );
const runsWhole = (file: string): boolean => isOnlyInFull(file) || importsFromTier(file, 'FULL');

/**
 * Returns the files of a tier:
 *
 *   quick   `npm test`: the tests of single parts except SLOW_PARTS and NEED_TOOLS, and the end-to-end files in BASICS
 *   ci      `npm run test:ci`: all others, except those named *.full.test.ts
 *   (none)  both of these, so that `npx vitest run FILE` finds any such file
 *   full    every file and every case
 *   rest    `.ci/run full`: the files named *.full.test.ts, and those whose ordinary cases do more in the full tier
 *   extra   `.ci/run full`: the other files that have cases which CI does not run, and only those cases
 *
 * So a new end-to-end file runs in CI and not in `npm test`, unless it is added to BASICS.
 */
export function filesOfTier(tier: string | undefined): Set<string> {
  const all = filesOf([...PARTS, ...END_TO_END]);
  const having = (holds: (file: string) => boolean): Set<string> => new Set([...all].filter(holds));
  if (tier === 'full') return all;
  if (tier === 'rest') return having(runsWhole).difference(filesOf(HAVE_A_STAGE));
  if (tier === 'extra') return having((file) => !runsWhole(file) && importsFromTier(file, 'EXTRA|extraIf'));
  const usual = having((file) => !isOnlyInFull(file));
  const quick = filesOf(PARTS)
    .difference(filesOf([...SLOW_PARTS, ...NEED_TOOLS]))
    .union(filesOf(BASICS));
  if (tier === 'quick') return quick;
  return tier === 'ci' ? usual.difference(quick) : usual;
}
