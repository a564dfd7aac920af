/**
 * `npm run chaos -- --minutes M --seed S --faults F` starts a cluster, loads it under faults, heals it and judges the
 * history. `npm run chaos -- --check FILE` judges a recorded history. The exit status is 0 if nothing was found, 1 if
 * something was found or not checked, and 2 if the run was not possible.
 */

import { execFileSync } from 'node:child_process';
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { parseArgs } from 'node:util';
import { reasonOf } from '../../base/errors.ts';
import { DEFAULT_LEASE } from '../../base/timing.ts';
import { summarize, summaryText } from '../../chaos/report/summary.ts';
import { FAULT_GROUPS, FAULT_KINDS } from '../../chaos/run/fault.ts';
import { runChaos } from '../../chaos/run/run.ts';
import { kindsOf } from '../../chaos/run/schedule.ts';
import type { ChaosTarget } from '../../chaos/target/target.ts';
import { SIZES, type Size } from '../support/reference/shape.ts';
import { DockerTarget } from './docker/target.ts';
import { MachineTarget } from './machine-target.ts';

type Target = ChaosTarget & AsyncDisposable;
const TARGETS: Readonly<
  Record<string, Readonly<{ what: string; start: (nodes: 3 | 5, config: string) => Promise<Target> }>>
> = {
  machine: { what: 'nodes as processes of this machine', start: (nodes, config) => MachineTarget.start(nodes, config) },
  docker: {
    what: 'deploy/compose.yaml in containers (root, Docker, the image of `npm run image`)',
    start: (nodes) => DockerTarget.start(nodes, (line) => console.log(line)),
  },
};

/** The settings for each value of --reads. */
const READS: Readonly<Record<string, string>> = {
  master: '',
  replicas: '[split]\nreads = "replicas"\n',
  session: '[split]\nreads = "replicas"\nconsistency = "session"\n',
};

const USAGE = `usage: npm run chaos -- [--minutes M] [--seed S] [--faults F,…] [--target T] [--nodes 3|5] [--out DIR] [--pace MS]
       npm run chaos -- --check HISTORY

  --minutes M    of load (default 3)
  --seed S       of the schedule (default: by the clock)
  --faults F,…   kinds and groups, -F takes away (default all that the target can)
  --target T     ${Object.entries(TARGETS)
    .map(([name, { what }]) => `${name}: ${what}`)
    .join('; ')} (default machine)
  --size SIZE    start the target machine with the reference database and its pools: small, usual or large
  --out DIR      for history.jsonl, report.html, verdict.json (default chaos-results/TARGET-SEED)
  --pace MS      between two operations of a client (default 40)
  --reads R      where the statement-aware ports of the target machine read: master (default, with nothing set),
                 replicas, or session (on replicas, with consistency = "session")

groups: ${Object.keys(FAULT_GROUPS).join(', ')}
kinds:  ${FAULT_KINDS.map(({ name }) => name).join(', ')}`;

function commitNow(): string {
  try {
    return execFileSync('git', ['rev-parse', '--short=12', 'HEAD'], {
      encoding: 'utf8',
      stdio: ['ignore', 'pipe', 'ignore'],
    }).trim();
  } catch {
    return 'unknown';
  }
}

async function main(): Promise<number> {
  const { values } = parseArgs({
    options: {
      minutes: { type: 'string', default: '3' },
      seed: { type: 'string', default: String(Date.now() % 1_000_000) },
      faults: { type: 'string', default: 'all' },
      target: { type: 'string', default: 'machine' },
      nodes: { type: 'string', default: '3' },
      out: { type: 'string' },
      pace: { type: 'string' },
      reads: { type: 'string', default: 'master' },
      size: { type: 'string' },
      check: { type: 'string' },
      help: { type: 'boolean' },
    },
  });
  if (values.help === true) {
    console.log(USAGE);
    return 0;
  }
  if (values.check !== undefined) {
    const summary = await summarize(values.check);
    console.log(summaryText(summary));
    return summary.ok ? 0 : 1;
  }
  const target = Object.hasOwn(TARGETS, values.target) ? TARGETS[values.target] : undefined;
  const [minutes, seed, nodes, pace] = [values.minutes, values.seed, values.nodes, values.pace ?? '40'].map(Number);
  const isUsualCluster = values.target === 'machine' && nodes === 3 && values.reads === 'master';
  if (
    target === undefined ||
    !(minutes! > 0) ||
    !Number.isSafeInteger(seed) ||
    (nodes !== 3 && nodes !== 5) ||
    !(pace! > 0) ||
    (values.size !== undefined && !(Object.hasOwn(SIZES, values.size) && isUsualCluster)) ||
    !(values.target === 'machine' ? Object.keys(READS) : ['master']).includes(values.reads)
  ) {
    console.error(USAGE);
    return 2;
  }
  const kinds = kindsOf(values.faults);
  const out = values.out ?? join('chaos-results', `${values.target}-${seed}`);
  if (existsSync(join(out, 'history.jsonl'))) {
    console.error(`${out} holds a history already: give another --out or --seed`);
    return 2;
  }
  const interrupted = new AbortController();
  for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP']) process.once(signal, () => interrupted.abort());
  console.log(`starting: ${target.what}`);
  const config = `${READS[values.reads]}[proxy]\nworkers = 2\n`;
  await using cluster = await (values.size === undefined
    ? target.start(nodes, config)
    : MachineTarget.withReference(values.size as Size, interrupted.signal));
  const summary = await runChaos({
    target: cluster,
    kinds,
    seed: seed!,
    durationMs: minutes! * 60_000,
    leaseMs: DEFAULT_LEASE.leaseMs,
    out,
    commit: commitNow(),
    paceMs: pace!,
    consistency: values.reads === 'session' ? 'session' : 'global',
    say: (line) => console.log(line),
    signal: interrupted.signal,
  });
  console.log(summaryText(summary));
  console.log(`seed ${seed}; ${join(out, 'report.html')}`);
  return summary.ok ? 0 : 1;
}

// Ctrl-C ends the reader of our output at once, but we go on until the containers are removed.
for (const stream of [process.stdout, process.stderr]) stream.on('error', () => {});
// 1 would say that something was found.
process.once('uncaughtException', (error) => {
  console.error(error);
  process.exit(2);
});
let code: number;
try {
  code = await main();
} catch (error) {
  console.error(reasonOf(error));
  const hint = (error as { hint?: unknown }).hint;
  if (typeof hint === 'string') console.error(`hint: ${hint}`);
  code = 2;
}
// Connections to nodes that are down would keep the process for a while.
process.exit(code);
