// Lists all pieces that `npm run evidence` can run.

import { spawn } from 'node:child_process';
import { fileURLToPath } from 'node:url';
import { CHAOS_PIECES } from './chaos-pieces.ts';
import { EXIT_FOUND, Found, type Piece } from './piece.ts';
import { SIM_PIECE } from './sim-piece.ts';

const ROOT = fileURLToPath(new URL('../../', import.meta.url));

/** Runs vitest on `files` with `env`, and returns the summary lines of its output. */
function vitest(files: readonly string[], env: Readonly<Record<string, string>>): Promise<string> {
  return new Promise((resolve, reject) => {
    const child = spawn('npx', ['vitest', 'run', '--reporter=default', ...files], {
      cwd: ROOT,
      env: { ...process.env, NO_COLOR: '1', ...env },
      stdio: ['ignore', 'pipe', 'pipe'],
    });
    let output = '';
    child.stdout.on('data', (chunk) => (output += chunk));
    child.stderr.on('data', (chunk) => (output += chunk));
    child.on('error', reject);
    child.on('close', (code) => {
      const summary = output
        .split('\n')
        .filter((line) => /Tests|write gaps|mutations|kills: |power cuts: |sessions closed|MiB/.test(line))
        .join('; ')
        .trim();
      if (code === 0) resolve(summary);
      else reject(new Error(output.slice(-4000)));
    });
  });
}

const MUTATIONS_PER_RUN = 100_000;
const KILLS_PER_RUN = 100;
/** A run has this many power cuts of one node, and as many of all nodes. */
const POWER_CUTS_PER_RUN = 10;

/** Measures the write gaps and returns their distributions. Rejects if one exceeds its bound. */
async function writeGaps(): Promise<string> {
  const child = spawn(process.execPath, ['test/bench/probes/switchover.ts'], {
    cwd: ROOT,
    stdio: ['ignore', 'pipe', 'inherit'],
  });
  let output = '';
  child.stdout.on('data', (chunk) => (output += chunk));
  const code = await new Promise((resolve, reject) => child.once('close', resolve).once('error', reject));
  const said = output.split('\n').filter((line) => /median|MISSED|rows acknowledged/.test(line));
  if (code === 0) return said.join('; ');
  if (code === EXIT_FOUND && said.length > 0) throw new Found(said.join('; '));
  throw new Error(`exit ${String(code)}: ${output.slice(-4000)}`);
}

/** Each run takes one of these files. The seed is the position in this list. */
const PROXY_FILES = [
  ...['fresh-reads', 'split', 'client-failover'].map((name) => `cluster/${name}`),
  ...['worker', 'split', 'split-sessions', 'compatibility', 'one-address', 'memory'].map((name) => `proxy/${name}`),
];

export const PIECES: readonly Piece[] = [
  ...CHAOS_PIECES,
  SIM_PIECE,
  {
    name: 'fuzz',
    what: 'seeded mutations of recorded bytes against each parser',
    unit: 'mutations per parser',
    target: 1_000_000,
    unitsPerRun: MUTATIONS_PER_RUN,
    run: (seed) =>
      vitest(
        [
          ...['mysql/fuzz', 'binlogsvr/fuzz', 'proxy/proxy-header', 'proxy/split/fuzz'].map(
            (name) => `test/unit/${name}`,
          ),
        ],
        {
          PHXSQL_FUZZ_MUTATIONS: String(MUTATIONS_PER_RUN),
          PHXSQL_FUZZ_SEED: String(seed),
        },
      ),
  },
  {
    name: 'flip',
    what: 'every byte of a small store flipped',
    unit: 'full passes',
    target: 1,
    unitsPerRun: 1,
    run: () => vitest(['test/unit/binlogsvr/log-store'], { PHXSQL_FLIP_EVERY: '1' }),
  },
  {
    name: 'failover',
    what: 'kills of the master under load, alternately mysqld and the whole node',
    unit: 'kills',
    target: 200,
    unitsPerRun: 20,
    run: () => vitest(['test/e2e/failures/failover'], { PHXSQL_TIER: 'full' }),
  },
  {
    name: 'write-gaps',
    what: 'how long nobody can write when the master changes, as planned or killed, under 16 threads of inserts',
    unit: 'changes of master',
    target: 35,
    unitsPerRun: 35,
    run: writeGaps,
  },
  {
    name: 'random-kills',
    what: 'kills of any process of any node under a bank-transfer load, each run with a seed of its own',
    unit: 'kills',
    target: 1_000,
    unitsPerRun: KILLS_PER_RUN,
    run: (seed) =>
      vitest(['test/e2e/failures/random-kills'], {
        PHXSQL_TIER: 'full',
        PHXSQL_KILLS: String(KILLS_PER_RUN),
        PHXSQL_KILL_SEED: String(seed),
      }),
  },
  {
    name: 'power-cuts',
    what: 'power cuts of one node and of all at once under a bank-transfer load, each run with a seed of its own',
    unit: 'power cuts',
    target: 200,
    unitsPerRun: 2 * POWER_CUTS_PER_RUN,
    run: (seed) =>
      vitest(['test/e2e/failures/power-cut'], {
        PHXSQL_TIER: 'full',
        PHXSQL_POWER_CUTS: String(POWER_CUTS_PER_RUN),
        PHXSQL_POWER_SEED: String(seed),
      }),
  },
  {
    name: 'disaster',
    what: 'lost quorum, whole-cluster kill, restored old master',
    unit: 'passes',
    target: 10,
    unitsPerRun: 1,
    run: () => vitest(['test/e2e/failures/disaster'], { PHXSQL_TIER: 'full' }),
  },
  {
    name: 'proxy',
    what: 'clients through the three ports: failovers, frozen masters, compatibility, memory, one address for all',
    unit: 'files',
    target: PROXY_FILES.length,
    unitsPerRun: 1,
    run: (seed) =>
      vitest([`test/e2e/${PROXY_FILES[(seed - 1) % PROXY_FILES.length]}.test.ts`], { PHXSQL_TIER: 'full' }),
  },
  {
    name: 'basics',
    what: 'everything asked of a running cluster, sysbench for 60 s',
    unit: 'passes',
    target: 5,
    unitsPerRun: 1,
    run: () => vitest(['test/e2e/cluster/basics'], { PHXSQL_TIER: 'full' }),
  },
];
