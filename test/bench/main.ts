/** Measures PhxSQL beside its peers on this machine. */
import { existsSync, mkdirSync, readFileSync, renameSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { refuse } from './flags.ts';
import { bestNetworkKind, Network, type NetworkKind, networkObstacle } from './hosts/network.ts';
import { commitNow, machine } from './machine.ts';
import { type Plan, type Results, sameTask, withSamples } from './matrix.ts';
import { parseOptions, USAGE } from './options.ts';
import { plansOf, USUAL_RTT_MS } from './plans.ts';
import { publish } from './publish.ts';
import { reportOfAll } from './report.ts';
import { ours } from './rigs/ours.ts';
import { Runner } from './runner.ts';
import { soak } from './soak.ts';
import { expectedSeconds, Repeats, secondsOfTurn, secondsToStart, turnsLeft } from './turns.ts';

const ROOT = fileURLToPath(new URL('../..', import.meta.url));
/** Repeats may lengthen a plan by this share, or by the seconds if that is more. */
const [REPEAT_SHARE, REPEAT_SECONDS_MIN] = [0.1, 30];

const options = parseOptions(process.argv.slice(2));
const state = options.state ?? join(ROOT, '.bench', `${options.name}.json`);

if (options.action === 'help') console.log(USAGE);
else if (options.action === 'soak') await runSoak();
else if (options.action === 'report') write();
else await runPlans();
process.exit();

function networkKind(): NetworkKind {
  const obstacle = options.loopback ? '--loopback was given' : networkObstacle();
  if (obstacle === null) return bestNetworkKind();
  console.log(`Everything runs on loopback, with no delay between the nodes, because ${obstacle}.`);
  return 'loopback';
}

async function runSoak(): Promise<void> {
  const { seconds = 60, threads, rttsMs, settings } = options.choice;
  await using network = await Network.start(networkKind());
  await network.setRoundTrip(rttsMs?.[0] ?? USUAL_RTT_MS);
  const running = await ours.up({ hosts: network.hosts, env: {}, settings });
  const intervals = Math.ceil(((options.minutes ?? 10) * 60) / seconds);
  await soak(running, threads?.[0] ?? 64, intervals, seconds).finally(running.down);
}

async function runPlans(): Promise<void> {
  const plans = plansOf({ ...options.choice, network: networkKind() });
  if (plans.every(({ runs, idle, backlog, gaps }) => [runs, idle, backlog, gaps].flat().length === 0)) {
    refuse('These options leave nothing to measure. --help lists the rows and their round trips.');
  }
  const all = resumed(plans) ?? (await emptyResults(plans));
  const seconds = all.reduce((sum, results) => sum + expectedSeconds(results), 0);
  console.log(`The run takes about ${Math.ceil(seconds / 60)} minutes. Its results are kept in ${state}.`);
  for (const [i, before] of all.entries()) {
    for await (const results of measure(before)) {
      all[i] = results;
      save(all);
    }
  }
  console.log(`\n${reportOfAll(all)}`);
  const left = all.flatMap(turnsLeft).length;
  if (left > 0) console.log(`\n${left} rounds are missing. The same command measures them.`);
}

function save(all: readonly Results[]): void {
  mkdirSync(dirname(state), { recursive: true });
  writeFileSync(`${state}.new`, `${JSON.stringify(all)}\n`);
  renameSync(`${state}.new`, state);
}

/** Returns the results of each plan. A file in another format has none. */
function saved(): Results[] {
  const read: unknown = existsSync(state) ? JSON.parse(readFileSync(state, 'utf8')) : [];
  return Array.isArray(read) ? read : [];
}

function write(): void {
  const all = saved();
  if (all.length === 0) refuse(`nothing has been measured into ${state}: give the same command without --report`);
  console.log(reportOfAll(all));
  publish(all, options.name, ROOT, options.out);
}

/** Returns the results to go on with, if the same plans were stopped halfway at the same commit. */
function resumed(plans: readonly Plan[]): Results[] | null {
  if (!existsSync(state)) return null;
  const before = saved();
  const isSame = JSON.stringify(before.map(({ plan }) => plan)) === JSON.stringify(plans);
  if (isSame && before[0]?.machine.commit === commitNow() && before.flatMap(turnsLeft).length > 0) return before;
  const kept = `${state}.${Date.now()}`;
  renameSync(state, kept);
  console.error(`The earlier results are kept as ${kept}.`);
  return null;
}

async function emptyResults(plans: readonly Plan[]): Promise<Results[]> {
  const all: Results[] = [];
  for (const plan of plans) all.push({ plan, machine: machine(), roundTrips: await roundTrips(plan), samples: [] });
  return all;
}

async function roundTrips({ runs, faultRttMs, network: kind }: Plan): Promise<Results['roundTrips']> {
  await using network = await Network.start(kind);
  const chosen = runs.length === 0 ? [faultRttMs] : runs.map(({ rttMs }) => rttMs).sort((a, b) => a - b);
  const measured: [number, number][] = [];
  for (const ms of new Set(chosen)) {
    await network.setRoundTrip(ms);
    measured.push([ms, await network.measureRoundTrip()]);
  }
  return measured;
}

/** Yields the results so far after each turn. */
async function* measure(before: Results): AsyncGenerator<Results> {
  const { plan } = before;
  const fits = (seconds: number): boolean =>
    process.uptime() + seconds <= (options.minutes ?? Number.POSITIVE_INFINITY) * 60;
  const planned = turnsLeft(before);
  if (planned[0] === undefined || !fits(secondsToStart(plan) + secondsOfTurn(plan, planned[0]))) return;
  await using runner = new Runner(
    plan,
    new Repeats(Math.max(REPEAT_SHARE * expectedSeconds(before), REPEAT_SECONDS_MIN)),
  );
  await runner.start();
  let results = before;
  for (const { task, round } of planned) {
    // Rigs may have left the chart meanwhile.
    const turn = turnsLeft(results).find((left) => left.round === round && sameTask(left.task, task));
    if (turn === undefined) continue;
    if (!fits(secondsOfTurn(plan, turn))) return;
    const samples = await runner.take(turn);
    if (samples.length < turn.rigs.length) process.exitCode = 1;
    results = withSamples(results, samples);
    yield results;
  }
}
