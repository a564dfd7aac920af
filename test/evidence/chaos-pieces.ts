import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { runCommand } from '../../base/system/run-command.ts';
import type { Summary } from '../../chaos/run/summary.ts';
import { accountOf } from './chaos-account.ts';
import { EXIT_FOUND, Found, type Piece } from './piece.ts';

const ROOT = fileURLToPath(new URL('../../', import.meta.url));
/** Of the comparison: a seed is the same schedule only at the same length. */
const COMPARED_MINUTES = 5;
/** Of a run with all faults. In a longer one a cluster grows older, and less time goes into starting it. */
const MINUTES = Number(process.env['PHXSQL_CHAOS_MINUTES'] ?? 5);
/** Of each client. At 100, one run took 80 % of two cores; two side by side have to leave some air, so that what takes long is the fault. */
const PACE_MS = 250;
/** Where the nodes are: containers, unless the environment names another target. */
const TARGET = process.env['PHXSQL_CHAOS_TARGET'] ?? 'docker';
/** MySQL's own group in the same place. */
const PEERS: Readonly<Record<string, string>> = { docker: 'docker-group-replication', machine: 'group-replication' };

/** One seed of chaos; the account is what was done and found. `judges`: what is found fails the run, which is not asked of a peer. */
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

/** The last two are one comparison: the same seeds and kinds of faults for both. */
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
