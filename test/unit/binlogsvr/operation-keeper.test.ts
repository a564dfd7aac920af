/** The turn of planned operations: the commands' real code against real replicated logs, in virtual time. */
import { describe, expect, it, onTestFinished } from 'vitest';
import { nodeId } from '../../../base/brands.ts';
import { PhxError } from '../../../base/errors.ts';
import { Prng } from '../../../base/prng.ts';
import { switchOff } from '../../../base/rules.ts';
import type { ReplicatedLog } from '../../../binlogsvr/core/replicated-log.ts';
import { OPERATION_MS, OperationKeeper } from '../../../binlogsvr/operation-keeper.ts';
import { operationIn } from '../../../observe/status/operation-status.ts';
import { OperationTurn, type TurnPort } from '../../../observe/status/operation-turn.ts';
import type { Reply } from '../../../observe/status/reply.ts';
import { fromServiceError } from '../../../proto/rpc-errors.ts';
import { DOWN, nodes, up } from '../../support/fakes/status-replies.ts';
import { FULL } from '../../support/tier.ts';
import { World } from './log-world.ts';

const STEP_MS = 50;
const WAIT_MS = 60_000;

/** Three nodes whose agents renew the lease, and campaign when it is over. */
class Cluster {
  readonly world: World;
  readonly said: string[] = [];
  switchesOver = false;
  elects = true;
  /** Says whether a call's answer gets lost. */
  losesAnswer = (): boolean => false;
  readonly #keepers = new WeakMap<ReplicatedLog, OperationKeeper>();

  private constructor(world: World) {
    this.world = world;
    for (const node of world.nodes) void this.#agent(node);
  }

  static async start(seed = 1): Promise<Cluster> {
    const world = await World.start(3, seed);
    await world.elect(1);
    return new Cluster(world);
  }

  async #agent(node: number): Promise<void> {
    for (const { world } = this; ; await world.pause(500 + 50 * node)) {
      const log = world.replicas.get(nodeId(node));
      if (log === undefined) continue;
      this.#keeperOf(log);
      const { open, master, epoch, gtidSet } = log.state;
      const lease = world.lease(node);
      const act = async (): Promise<unknown> => {
        if (open && master === node) return lease.renew(epoch, 1000);
        if (!this.elects || (open && log.takeoverInMs > 0)) return;
        return open ? lease.fence(epoch, false, 1000) : lease.campaign(gtidSet.toString(), epoch, 1000);
      };
      await act().catch(() => {});
    }
  }

  #keeperOf(replicatedLog: ReplicatedLog): OperationKeeper {
    const known = this.#keepers.get(replicatedLog);
    if (known !== undefined) return known;
    const clock = this.world.clocks.get(replicatedLog.self.node)!;
    const keeper = new OperationKeeper({ replicatedLog, clock, switchesOver: () => this.switchesOver });
    replicatedLog.events.onChange(() => keeper.poke());
    this.#keepers.set(replicatedLog, keeper);
    return keeper;
  }

  get replies() {
    const replyOf = (log: ReplicatedLog): Reply => {
      const { quorum, leaseRemainingMs, state, self } = log;
      const view = { quorum, leaseRemainingMs, appliedIndex: state.appliedIndex };
      return up(self.node, view, {}, { operation: this.#keeperOf(log).current });
    };
    const { replicas } = this.world;
    return new Map(nodes.map(({ id }) => [id, replicas.has(id) ? replyOf(this.world.at(id)) : DOWN]));
  }

  get shown(): string | undefined {
    return operationIn(this.replies).operation?.what;
  }

  /** While a command is `silent`, it reaches no node, as if it were killed or suspended. */
  command(what: string, own: Partial<TurnPort> = {}): OperationTurn & { silent?: boolean } {
    const port: TurnPort = {
      clock: this.world.clock,
      ask: async () => {
        while (turn.silent) await this.world.pause(STEP_MS);
        return { nodes, replies: this.replies };
      },
      node: ({ id }) => ({
        setOperation: async (request, ms) => {
          const reply = await this.#keeperOf(this.world.at(id)).request(request, ms);
          if (this.losesAnswer()) throw new PhxError('TIMEOUT', 'no answer in time');
          return reply;
        },
        [Symbol.asyncDispose]: async () => {},
      }),
      ...own,
    };
    const say = (line: string): void => void this.said.push(line);
    const turn: OperationTurn & { silent?: boolean } = new OperationTurn(port, { what, by: 'ann@db1', say });
    return turn;
  }

  async holder(what: string): Promise<ReturnType<Cluster['command']>> {
    const turn = this.command(what);
    await this.done(turn.take(0));
    return turn;
  }

  run(ms: number): Promise<void> {
    return this.world.run(ms, STEP_MS);
  }

  /** Returns how long the work took. */
  async done(work: PromiseLike<unknown>): Promise<number> {
    const began = this.world.clock.now();
    let isSettled = false;
    const settle = (): boolean => (isSettled = true);
    work.then(settle, settle);
    while (!isSettled) await this.run(STEP_MS);
    await work;
    return this.world.clock.now() - began;
  }
}

describe('the turn of a planned operation', () => {
  it('makes a second one wait, names the first, and passes on at once', async () => {
    const cluster = await Cluster.start();
    const first = await cluster.holder('restart of node 2');
    await expect(cluster.done(cluster.command('switchover').take(3 * OPERATION_MS))).rejects.toThrow(
      /^The switchover is refused, because another operation is under way: the restart of node 2, begun by ann@db1 at /,
    );
    expect(cluster.said).toEqual([
      expect.stringMatching(/^Waiting up to 30.0 s for the restart of node 2, begun by ann/),
    ]);
    const second = cluster.command('switchover').take(WAIT_MS);
    await cluster.done(first[Symbol.asyncDispose]());
    expect(await cluster.done(second)).toBeLessThan(500);
    expect(cluster.shown).toBe('switchover');
  });

  it('outlasts the node that granted it and a restart of all nodes, whatever their clocks say', async () => {
    const cluster = await Cluster.start();
    const { world } = cluster;
    const first = await cluster.holder('restart of node 1');
    world.clocks.get(nodeId(2))?.jumpWall(86_400_000);
    world.clocks.get(nodeId(3))?.jumpWall(-86_400_000);
    world.kill(1);
    await expect(cluster.done(cluster.command('switchover').take(2 * OPERATION_MS))).rejects.toThrow('of node 1');
    for (const node of [2, 3]) world.kill(node);
    await cluster.run(2 * OPERATION_MS);
    for (const node of world.nodes) await world.boot(node);
    await cluster.done(first.confirm());
    await expect(cluster.done(cluster.command('switchover').take(0))).rejects.toThrow('of node 1');
  });

  it('expires when its command is silent, which goes on only if no other has come between', async () => {
    const cluster = await Cluster.start();
    const first = await cluster.holder('repair');
    first.silent = true;
    await cluster.run(OPERATION_MS + 1000);
    expect(cluster.shown).toBeUndefined();
    first.silent = false;
    await cluster.done(first.confirm());
    first.silent = true;
    const second = cluster.command('switchover');
    expect(await cluster.done(second.take(WAIT_MS))).toBeLessThan(OPERATION_MS + 1000);
    await cluster.done(second[Symbol.asyncDispose]());
    first.silent = false;
    await expect(cluster.done(first.confirm())).rejects.toThrow('The repair has stopped, because it has lost its turn');
  });

  it.each([
    ['has ended', undefined],
    ['goes on', 'stop of node 1'],
  ])('is shown after a time without a master only if its command runs, and this one %s', async (what, shown) => {
    const cluster = await Cluster.start();
    const { world } = cluster;
    const turn = await cluster.holder('stop of node 1');
    for (const node of [1, 2]) world.kill(node);
    await cluster.run(1000);
    if (what === 'has ended') await cluster.done(turn[Symbol.asyncDispose]());
    expect(cluster.shown).toBeUndefined();
    await world.boot(2);
    await world.until('a new master', () => world.at(3).state.master !== 1);
    await cluster.run(OPERATION_MS / 2);
    expect(world.at(3).state.operation.what).toBe('stop of node 1');
    expect(cluster.shown).toBe(shown);
  });

  it('is left to expire if its command ends while a node stops', async () => {
    const cluster = await Cluster.start();
    const first = await cluster.holder('stop of node 2');
    await expect(cluster.done(first.stopping(() => Promise.reject(new Error('Ctrl-C'))))).rejects.toThrow('Ctrl-C');
    await cluster.done(first[Symbol.asyncDispose]());
    expect(await cluster.done(cluster.command('stop of node 3').take(WAIT_MS))).toBeGreaterThan(OPERATION_MS - 1000);
  });

  it('is not granted while a switchover goes on without its command', async () => {
    const cluster = await Cluster.start();
    const first = await cluster.holder('switchover to node 2');
    [first.silent, cluster.switchesOver] = [true, true];
    await expect(cluster.done(cluster.command('repair').take(2 * OPERATION_MS))).rejects.toThrow('to node 2, begun');
    first.silent = false;
    await cluster.done(first[Symbol.asyncDispose]());
    await expect(cluster.done(cluster.command('repair').take(0))).rejects.toThrow('under way: a switchover.');
  });

  it('does not hold up a rescue', async () => {
    const cluster = await Cluster.start();
    await cluster.holder('repair');
    cluster.elects = false;
    cluster.world.kill(1);
    expect(await cluster.done(cluster.command('restart of node 2').take(WAIT_MS))).toBeLessThan(11_000);
    cluster.world.kill(2);
    const rescue = cluster.command('stop of node 3');
    expect(await cluster.done(rescue.take(WAIT_MS).then(() => rescue.confirm()))).toBeLessThanOrEqual(STEP_MS);
    expect(cluster.said).toEqual([
      'The restart of node 2 goes on without a turn, because there is no master to grant one.',
      'The stop of node 3 goes on without a turn, because no majority of the voters answers.',
    ]);
  });

  it('is done without if an older master grants none', async () => {
    const cluster = await Cluster.start();
    const unknown = fromServiceError({ code: 12, details: 'The server does not implement the method' }, 'setOperation');
    for (const setOperation of [
      async () => ({ result: 'older', holder: null }) as const,
      () => Promise.reject(unknown),
    ]) {
      const node = () => ({ setOperation, [Symbol.asyncDispose]: async () => {} });
      const turn = cluster.command('restart of node 2', { node });
      await cluster.done(turn.take(WAIT_MS).then(() => turn.confirm()));
    }
    const line = 'The restart of node 2 goes on without a turn, because not all nodes have been upgraded yet.';
    expect(cluster.said).toEqual([line, line]);
  });

  it('adds nothing to the log once it has ended or expired', async () => {
    const cluster = await Cluster.start();
    await cluster.done((await cluster.holder('repair'))[Symbol.asyncDispose]());
    (await cluster.holder('switchover')).silent = true;
    await cluster.run(4 * OPERATION_MS);
    expect(cluster.world.at(1).state.operation).toMatchObject({ version: 4, what: '' });
  });
});

describe('commands that run side by side under faults', () => {
  /** Returns which command began each step, in order. A command that had to go on without a turn is left out. */
  async function stepsOf(seed: number): Promise<readonly string[]> {
    const random = new Prng(seed);
    const cluster = await Cluster.start(seed);
    const { world, said } = cluster;
    const steps: string[] = [];
    cluster.losesAnswer = () => random.below(10) === 0;
    const operate = async (name: string): Promise<void> => {
      await world.pause(random.below(20_000));
      await using turn = cluster.command(name);
      await turn.take(5 * WAIT_MS);
      for (let left = 3; left > 0 && !said.some((line) => line.startsWith(`The ${name} goes on`)); left -= 1) {
        await turn.confirm();
        steps.push(name);
        turn.silent = random.below(5) === 0;
        await world.pause(random.below(turn.silent ? 3 * OPERATION_MS : 3000));
        turn.silent = false;
      }
    };
    let isOver = false;
    const commands = ['a', 'b', 'c', 'd', 'e'].map((name) =>
      operate(name).catch((error: unknown) => expect(String(error)).toContain('has lost its turn')),
    );
    const all = Promise.all(commands).finally(() => (isOver = true));
    while (!isOver) {
      const node = random.pick(world.nodes);
      const fault = random.pick(['kill', 'cut', 'clock']);
      if (fault === 'kill') world.kill(node);
      if (fault === 'clock') world.clocks.get(node)?.jumpWall(random.below(7_200_000) - 3_600_000);
      if (fault === 'cut') for (const other of world.nodes) if (other !== node) world.network.cut(node, other);
      await cluster.run(random.below(6000));
      if (fault === 'kill') await world.boot(node);
      world.network.heal();
      await cluster.run(3000 + random.below(3000));
    }
    await all;
    expect(world.fatal).toEqual([]);
    return steps;
  }

  /** Returns the commands that began a step after another had come between. */
  const resumed = (steps: readonly string[]): readonly string[] =>
    steps.filter((name, i) => name !== steps[i - 1] && steps.indexOf(name) < i);

  const seeds = Array.from({ length: FULL ? 100 : 8 }, (_, i) => i + 1);

  it.each(seeds)('never mix their steps, with seed %i', async (seed) => {
    const steps = await stepsOf(seed);
    expect(resumed(steps)).toEqual([]);
    expect(new Set(steps).size).toBeGreaterThan(2);
  });

  it('mix them without the rule', async () => {
    onTestFinished(switchOff('one-operation-at-a-time'));
    expect(resumed(await stepsOf(1))).not.toEqual([]);
  });
});
