/** Measures PhxSQL beside its peers on this machine. */
import { existsSync, readFileSync, renameSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { refuse } from './flags.ts';
import { bestNetworkKind, Network, type NetworkKind, networkObstacle } from './hosts/network.ts';
import { commitNow, machine } from './machine.ts';
import type { Plan, Results } from './matrix.ts';
import { parseOptions, USAGE } from './options.ts';
import { planOf, USUAL_RTT_MS } from './plans.ts';
import { publish } from './publish.ts';
import { report } from './report.ts';
import { ours } from './rigs/ours.ts';
import { takeTurn } from './runner.ts';
import { saveJson } from './save-json.ts';
import { soak } from './soak.ts';
import { Repeats, secondsOfTurn, tasksLeft, turnsLeft } from './turns.ts';

const ROOT = fileURLToPath(new URL('../..', import.meta.url));
/** Repeats may lengthen a plan by this share, or by the seconds if that is more. */
const [REPEAT_SHARE, REPEAT_SECONDS_MIN] = [0.1, 30];

const options = parseOptions(process.argv.slice(2));
const state = options.state ?? join(ROOT, '.bench', `${options.name}.json`);

if (options.action === 'help') console.log(USAGE);
else if (options.action === 'soak') await runSoak();
else if (options.action === 'report') write();
else await runPlan();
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

async function runPlan(): Promise<void> {
  const plan = planOf({ ...options.choice, network: networkKind() });
  if ([plan.runs, plan.idle, plan.backlog, plan.gaps].flat().length === 0) {
    refuse('These options leave nothing to measure. --help lists the rows and their round trips.');
  }
  let results = resumed(plan) ?? { plan, machine: machine(), roundTrips: await roundTrips(plan), samples: [] };
  const seconds = turnsLeft(results).reduce((sum, turn) => sum + secondsOfTurn(results, turn), 0);
  console.log(`The run takes about ${Math.ceil(seconds / 60)} minutes. Its results are kept in ${state}.`);
  const repeats = new Repeats(Math.max(REPEAT_SHARE * seconds, REPEAT_SECONDS_MIN));
  for (const turn of turnsLeft(results)) {
    if (process.uptime() + secondsOfTurn(results, turn) > (options.minutes ?? Number.POSITIVE_INFINITY) * 60) break;
    try {
      for await (results of takeTurn(results, turn, repeats)) saveJson(state, results);
    } catch (error) {
      console.error(`This round goes on without ${turn.rig}:`, error);
    }
    if (tasksLeft(results, turn).length > 0) process.exitCode = 1;
  }
  console.log(`\n${report(results)}`);
  const left = turnsLeft(results).length;
  if (left > 0) console.log(`\n${left} rounds are missing. The same command measures them.`);
}

/** Returns null if the file is missing or has another format. */
function saved(): Results | null {
  const read = existsSync(state) ? JSON.parse(readFileSync(state, 'utf8')) : null;
  return read?.plan?.releaseRuns === undefined ? null : read;
}

function write(): void {
  const results = saved() ?? refuse(`nothing has been measured into ${state}: give the same command without --report`);
  console.log(report(results));
  publish(results, options.name, ROOT, options.out);
}

/** Returns the results to go on with, if the same plan was stopped halfway at the same commit. */
function resumed(plan: Plan): Results | null {
  if (!existsSync(state)) return null;
  const before = saved();
  const isSame = JSON.stringify(before?.plan) === JSON.stringify(plan);
  if (isSame && before?.machine.commit === commitNow() && turnsLeft(before).length > 0) return before;
  const kept = `${state}.${Date.now()}`;
  renameSync(state, kept);
  console.error(`The earlier results are kept as ${kept}.`);
  return null;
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
