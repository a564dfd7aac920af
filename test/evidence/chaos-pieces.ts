// The evidence pieces that run chaos tests.

import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { runCommand } from '../../base/system/run-command.ts';
import type { Summary } from '../../chaos/run/summary.ts';
import { accountOf } from './chaos-account.ts';
import { EXIT_FOUND, Found, type Piece } from './piece.ts';

const ROOT = fileURLToPath(new URL('../../', import.meta.url));
/** The length of a comparison run. It is fixed, because a seed gives the same schedule only at the same length. */
const COMPARED_MINUTES = 5;
/** The length of a run with all faults. Longer runs test an older cluster and spend less time on startup. */
const MINUTES = Number(process.env['PHXSQL_CHAOS_MINUTES'] ?? 5);
/**
 * The pace of each client. At 100 ms one run takes 80% of two cores. Two parallel runs must leave spare capacity, so
 * that delays come from the faults and not from overload.
 */
const PACE_MS = 250;
/** The nodes run in containers, unless the environment names another target. */
const TARGET = process.env['PHXSQL_CHAOS_TARGET'] ?? 'docker';
/** Maps each target to the Group Replication target that runs in the same way. */
const PEERS: Readonly<Record<string, string>> = { docker: 'docker-group-replication', machine: 'group-replication' };

/**
 * Runs one chaos seed and returns its account. If `judges` is true, a finding fails the run. It is false for Group
 * Replication.
 */
async function chaos(seed: number, target: string, faults: string, minutes: number, judges: boolean): Promise<string> {
  const out = mkdtempSync(join(tmpdir(), 'phx-chaos-evidence-'));
  const options = { target, faults, minutes, seed, pace: PACE_MS, out };
  const words = Object.entries(options).flatMap(([name, value]) => [`--${name}`, String(value)]);
  const argv = [process.execPath, 'test/chaos/main.ts', ...words];
  const { code, stdout, stderr } = await runCommand(argv, { cwd: ROOT });
  if (code !== 0 && code !== EXIT_FOUND)
    throw new Error(`exit ${String(code)}, kept in ${out}: ${`${stdout}${stderr}`.slice(-4000)}`);
  const summary = JSON.parse(readFileSync(join(out, 'verdict.json'), 'utf8')) as Summary;
  if (summary.interrupted) throw new Error(`interrupted, kept in ${out}`);
  const account = accountOf(summary);
  if (code === 0) {
    rmSync(out, { recursive: true });
    return JSON.stringify(account);
  }
  const found = JSON.stringify({ ...account, kept: out });
  if (judges) throw new Found(found);
  return found;
}

const piece = (name: string, what: string, target: number, unitsPerRun: number, run: Piece['run']): Piece => ({
  name,
  what,
  target,
  run,
  unit: 'minutes of load',
  unitsPerRun,
});

/** The last two pieces form a comparison. They use the same seeds and kinds of faults. */
export const CHAOS_PIECES: readonly Piece[] = [
  piece(
    'chaos',
    'faults by a seeded schedule under load in containers, histories judged (docs/TESTING.md)',
    240,
    MINUTES,
    (seed) => chaos(seed, TARGET, 'all', MINUTES, true),
  ),
  {
    ...piece(
      'chaos-common',
      "the same with the faults that MySQL's own group can have, too",
      60,
      COMPARED_MINUTES,
      (seed) => chaos(seed, TARGET, 'common', COMPARED_MINUTES, true),
    ),
    fixedSeeds: true,
  },
  {
    ...piece(
      'chaos-group',
      'the same as chaos-common for Group Replication; whatever is found, a run counts',
      60,
      COMPARED_MINUTES,
      (seed) => chaos(seed, PEERS[TARGET] ?? TARGET, 'common', COMPARED_MINUTES, false),
    ),
    fixedSeeds: true,
  },
];
