/** Measures PhxSQL beside its peers on this machine, one set-up after the other. */
import { existsSync, mkdirSync, readFileSync, renameSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { refuse } from './flags.ts';
import { bestNetworkKind, Network, type NetworkKind, networkObstacle } from './hosts/network.ts';
import { commitNow, machine } from './machine.ts';
import { type Plan, passesLeft, type Results } from './matrix.ts';
import { parseOptions, USAGE } from './options.ts';
import { PassRunner } from './pass.ts';
import { expectedSeconds, planOf, USUAL_RTT_MS } from './plans.ts';
import { writeChart, writeIntoPage, writeResults } from './publish.ts';
import { report } from './report.ts';
import { rigNamed } from './rigs/all.ts';
import { ours } from './rigs/ours.ts';
import { soak } from './soak.ts';

const ROOT = fileURLToPath(new URL('../..', import.meta.url));

const options = parseOptions(process.argv.slice(2));
const state = options.state ?? join(ROOT, '.bench', `${options.name}.json`);

if (options.action === 'help') console.log(USAGE);
else if (options.action === 'soak') await runSoak();
else if (options.action === 'report') write();
else await runPlan();
process.exit(0);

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

async function runPlan(): Promise<void> {
  const plan = planOf({ ...options.choice, network: networkKind() });
  if (plan.runs.length + plan.backlog.length + plan.gaps.length === 0) {
    refuse('These options leave nothing to measure. --help lists the rows and their round trips.');
  }
  await using network = await Network.start(plan.network);
  const before = resumed(plan) ?? { plan, machine: machine(), roundTrips: await roundTrips(plan, network), passes: [] };
  const results = await measure(before, network);
  if (results.passes.length > 0) console.log(`\n${report(results)}`);
}

function saved(): Results | null {
  return existsSync(state) ? (JSON.parse(readFileSync(state, 'utf8')) as Results) : null;
}

function write(): void {
  const results = saved() ?? refuse(`nothing has been measured into ${state}: give the same command without --report`);
  console.log(report(results));
  writeResults(results, options.out ?? join(ROOT, 'test', 'bench', 'results'), options.name);
  if (options.name === 'curve') writeChart(results, options.out ?? join(ROOT, 'docs'));
  if (options.name === 'rows' && options.out === undefined) writeIntoPage(results, join(ROOT, 'docs'));
}

/** Returns the results to go on with, if the same plan was stopped halfway at the same commit. */
function resumed(plan: Plan): Results | null {
  const before = saved();
  if (before === null) return null;
  const isSame = JSON.stringify(before.plan) === JSON.stringify(plan) && before.machine.commit === commitNow();
  if (isSame && passesLeft(plan, before.passes).length > 0) return before;
  const kept = `${state}.${Date.now()}`;
  renameSync(state, kept);
  console.error(`The earlier results are kept as ${kept}.`);
  return null;
}

async function roundTrips({ runs, faultRttMs }: Plan, network: Network): Promise<Results['roundTrips']> {
  const chosen = runs.length === 0 ? [faultRttMs] : runs.map(({ rttMs }) => rttMs).sort((a, b) => a - b);
  const measured: [number, number][] = [];
  for (const ms of new Set(chosen)) {
    await network.setRoundTrip(ms);
    measured.push([ms, await network.measureRoundTrip()]);
  }
  return measured;
}

async function measure(before: Results, network: Network): Promise<Results> {
  const { plan } = before;
  const end = performance.now() + (options.minutes ?? Number.POSITIVE_INFINITY) * 60_000;
  const left = passesLeft(plan, before.passes);
  const seconds = left.reduce((sum, { rig }) => sum + expectedSeconds(plan, rig), 0);
  console.log(`${left.length} passes are left, about ${Math.ceil(seconds / 60)} minutes`);
  using runner = new PassRunner(plan, network);
  let results = before;
  for (const [i, { rig, round }] of left.entries()) {
    if (performance.now() + expectedSeconds(plan, rig) * 1000 > end) {
      console.log(`${left.length - i} passes are left: the same command goes on`);
      break;
    }
    results = { ...results, passes: [...results.passes, await runner.run(rigNamed(rig), round)] };
    mkdirSync(dirname(state), { recursive: true });
    writeFileSync(`${state}.new`, `${JSON.stringify(results)}\n`);
    renameSync(`${state}.new`, state);
  }
  return results;
}
