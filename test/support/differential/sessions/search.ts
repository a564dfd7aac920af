// Runs many scenarios on one pair of servers, and shrinks a few scenarios for each kind of difference.

import { fewest } from '../scenario.ts';
import { Comparison, type Difference } from './comparison.ts';
import type { ComparedServers } from './servers.ts';
import { type Scenario, topicOf } from './step.ts';
import { Workspace } from './workspace.ts';

/** This many scenarios share one switchover. */
const GROUP_SIZE = 12;
/** This many scenarios are shrunk for each kind of difference, because one kind can have several causes. */
const EXAMPLES = 3;

type Waiting = Readonly<{ scenario: Scenario; done: PromiseWithResolvers<Difference | null> }>;
type Failure = Readonly<{ scenario: Scenario; difference: Difference }>;

const hasSwitchover = (scenario: Scenario): boolean => topicOf(scenario) === 'across a switchover';

/** Differences count as the same if the statements begin alike and the answers end alike. */
function kindOf({ step, port, stock }: Difference): string {
  const [word] = /\\?[A-Za-z]+/.exec(step[1].replace(/^(\\during |\/\* .*?\*\/|#.*\n)/, '')) ?? [];
  const ending = (answer: string): string =>
    /error \d+|status=\w+ warnings=\d+|closed|a replica|a bystander/.exec(answer)?.[0] ?? '';
  const [ours, theirs] = [ending(port), ending(stock)];
  if (ours === theirs) return `${word}: other values`;
  return `${word}: ${[ours, theirs].map((each) => (each.startsWith('status') ? 'ok' : each)).join(' for ')}`;
}

const reportOf = ({ scenario, difference }: Failure): string =>
  [
    `${scenario.name}${scenario.eofPackets ? ', with EOF packets' : ''}`,
    ...scenario.steps.map(([session, text]) => `  ${session} ${text}`),
    `  The answers to ${difference.step.join(' ')}`,
    `    port:  ${difference.port}`,
    `    stock: ${difference.stock}`,
  ].join('\n');

export class Search {
  answers = 0;
  readonly #servers: ComparedServers;
  readonly #workspaces: Workspace[] = [];
  readonly #waiting: Waiting[] = [];
  #isRunning = false;

  constructor(servers: ComparedServers) {
    this.#servers = servers;
  }

  /** Returns a report, or '' if all answers agree. Shrinking ends after `shrinkMs`, and everything ends at a damaged replica. */
  async differences(scenarios: readonly Scenario[], shrinkMs: number): Promise<string> {
    if (this.#servers.isDamaged) return 'An earlier scenario has damaged a replica.';
    const found = await Promise.all(scenarios.map((scenario) => this.#run(scenario)));
    const failures = found.flatMap((difference, i) => (difference ? [{ scenario: scenarios[i]!, difference }] : []));
    const deadline = performance.now() + shrinkMs;
    const cost = ({ scenario, difference }: Failure): number => difference.at + 100 * Number(hasSwitchover(scenario));
    const examples = [...Map.groupBy(failures, ({ difference }) => kindOf(difference)).values()].flatMap((all) =>
      all.toSorted((a, b) => cost(a) - cost(b)).slice(0, EXAMPLES),
    );
    const shrunk = await Promise.all(examples.map((failure) => this.#shrink(failure, deadline)));
    const summary = `These scenarios differ: ${failures.map(({ scenario }) => scenario.name).join(', ')}.`;
    return failures.length === 0 ? '' : [summary, ...shrunk.map(reportOf)].join('\n\n');
  }

  async #shrink(failure: Failure, deadline: number): Promise<Failure> {
    const steps = failure.scenario.steps.slice(0, failure.difference.at);
    let smallest: Failure = { ...failure, scenario: { ...failure.scenario, steps } };
    await fewest(steps, async (kept) => {
      const scenario = { ...failure.scenario, steps: kept };
      const difference = performance.now() < deadline ? await this.#run(scenario) : null;
      if (difference === null || kindOf(difference) !== kindOf(failure.difference)) return false;
      smallest = { scenario, difference };
      return true;
    });
    return smallest;
  }

  #run(scenario: Scenario): Promise<Difference | null> {
    const done = Promise.withResolvers<Difference | null>();
    this.#waiting.push({ scenario, done });
    if (!this.#isRunning) void this.#runWaiting();
    return done.promise;
  }

  /** The scenarios with a switchover wait for all others, so that as many as possible share one. */
  async #runWaiting(): Promise<void> {
    this.#isRunning = true;
    for (await new Promise(setImmediate); this.#waiting.length > 0; await new Promise(setImmediate)) {
      const plain = this.#waiting.findIndex(({ scenario }) => !hasSwitchover(scenario));
      const group = plain < 0 ? this.#waiting.splice(0, GROUP_SIZE) : this.#waiting.splice(plain, 1);
      try {
        const found = await this.#runGroup(group.map(({ scenario }) => scenario));
        for (const [i, { done }] of group.entries()) done.resolve(found[i]!);
      } catch (error) {
        const failed = new Error(`${group.map(({ scenario }) => scenario.name)}: ${error}`, { cause: error });
        for (const { done } of [...group, ...this.#waiting.splice(0)]) done.reject(failed);
      }
    }
    this.#isRunning = false;
  }

  async #runGroup(scenarios: readonly Scenario[]): Promise<(Difference | null)[]> {
    const servers = this.#servers;
    if (servers.isDamaged) return scenarios.map(() => null);
    using stack = new DisposableStack();
    const comparisons: Comparison[] = [];
    for (const [i, scenario] of scenarios.entries()) {
      const workspace = this.#workspaces[i] ?? (await this.#newWorkspace());
      const renewal = workspace.renewal(scenario.steps);
      await Promise.all([servers.root.query(renewal), servers.stockRoot.query(renewal)]);
      comparisons.push(stack.use(new Comparison(servers, workspace, scenario)));
    }
    await servers.untilApplied();
    for (const comparison of comparisons) await comparison.proceed();
    const parked = comparisons.filter(({ awaitsSwitchover }) => awaitsSwitchover);
    if (parked.length > 0) await servers.switchOver(() => Promise.all(parked.map((each) => each.drain())));
    for (const comparison of parked) await comparison.proceed();
    for (const comparison of comparisons) await comparison.tidyUp();
    for (const { answers } of comparisons) this.answers += answers;
    return comparisons.map(({ difference }) => difference);
  }

  async #newWorkspace(): Promise<Workspace> {
    const { root, stockRoot } = this.#servers;
    const workspace = new Workspace(this.#workspaces.length);
    await Promise.all([root.query(workspace.creation(false)), stockRoot.query(workspace.creation(true))]);
    this.#workspaces.push(workspace);
    return workspace;
  }
}
