import { setTimeout as pause } from 'node:timers/promises';
import { Prng } from '../../base/prng.ts';
import type { Harm } from '../history/event.ts';
import {
  type ChaosTarget,
  type ClusterView,
  type Cut,
  NotNow,
  type ProcessKind,
  type Signal,
} from '../target/target.ts';
import { BUSY, startBusyReaders } from './busy-readers.ts';
import type { Planned } from './schedule.ts';

// This file starts and ends single faults on a target: signals, partitions, delays, clock jumps and others.

/** An active fault, with a description of what was done and a function that ends it. */
export type Begun = Readonly<{ detail: string; harm: Harm; end: () => Promise<void> }>;

const nothing = async (): Promise<void> => {};
const CLOCK_MS_MAX = 3_600_000;
const SLOW_MS_MAX = 400;
/** The delay between distant nodes is between this and twice as much, each way. */
const FAR_MS = 100;
/** A node at its CPU limit may wait for the kernel's next period of 100 ms, at each end of a round trip. */
const THROTTLED_ROUND_TRIP_MS = 200;
/** The upper limit of the random part of the time for which a flapping link stays up or down. */
const FLAP_MS_MAX = 2_000;

/** Injects faults. Several faults may affect the same links or node at once, and each undoes only its own part. */
export class Injector {
  readonly #target: ChaosTarget;
  readonly #cuts = new Map<number, readonly Cut[]>();
  readonly #delays = new Set<Readonly<{ node: number; ms: number }>>();
  /** Counts the active faults for each combination of action and node. */
  readonly #held = new Map<string, number>();
  /** This promise chain makes changes to the links run one at a time. */
  #links: Promise<void> = Promise.resolve();

  constructor(target: ChaosTarget) {
    this.#target = target;
  }

  /** Starts a fault. @throws NotNow if no node can take the fault at the moment */
  async begin(planned: Planned): Promise<Begun> {
    const random = new Prng(planned.draw);
    const view = await this.#target.view();
    const node = victimOf(planned, view, random);
    if (node === null) throw new NotNow('no node is known');
    const { means } = this.#target;
    const [verb = '', rest = ''] = split(planned.kind);
    const all = view.nodes.map(({ id }) => id);
    const harm = harmTo(node, rest);
    switch (verb) {
      case 'kill':
      case 'term': {
        const signal: Signal = verb === 'kill' ? 'SIGKILL' : 'SIGTERM';
        await this.#signal(node, rest as ProcessKind, signal);
        return { detail: `node ${node}`, harm, end: nothing };
      }
      case 'stop': {
        const stop = (): Promise<void> => this.#signal(node, rest as ProcessKind, 'SIGSTOP');
        const end = await this.#hold(`${planned.kind} ${node}`, stop, async () =>
          means.signal?.(node, rest as ProcessKind, 'SIGCONT'),
        );
        return { detail: `node ${node}`, harm, end };
      }
      case 'pause':
        return { detail: `node ${node}`, harm, end: await this.#freeze(node) };
      case 'starve': {
        const nodes = rest === 'all' ? all : [node];
        const end = (await means.starve?.(nodes)) ?? nothing;
        return { detail: rest === 'all' ? 'all nodes' : `node ${node}`, harm: { down: nodes }, end };
      }
      case 'low':
        return { detail: `node ${node}`, harm, end: (await means.lowMemory?.(node)) ?? nothing };
      case 'throttle':
        return { detail: `node ${node}`, harm, end: (await means.throttleDisk?.(node)) ?? nothing };
      case 'partition':
        return await this.#partition(planned, rest, node, all, random);
      case 'slow': {
        const ms = 20 + random.below(SLOW_MS_MAX);
        const end = await this.#slow(node, ms);
        return { detail: `node ${node}: ${ms} ms each way`, harm: { slow: [node], roundTripMs: 2 * ms }, end };
      }
      case 'failover': {
        const master = view.master ?? node;
        const others = all.filter((id) => id !== master);
        if (rest === 'busy') return await this.#freezeAmongBusy(planned, master, others);
        return await this.#cutOffAmongFar(planned, master, others, random);
      }
      case 'clock': {
        const ms = (rest === 'back' ? -1 : 1) * (500 + random.below(random.chance(1, 2) ? 10_000 : CLOCK_MS_MAX));
        const end = await this.#hold(
          `clock ${node}`,
          async () => means.clock?.(node, ms),
          async () => means.clock?.(node, 0),
        );
        return { detail: `node ${node}: ${ms} ms`, harm: {}, end };
      }
      case 'disk': {
        const disk = rest === 'full-data' ? 'data' : 'store';
        const end = await this.#hold(
          `disk ${node} ${disk}`,
          async () => means.fill?.(node, disk),
          async () => means.free?.(node, disk),
        );
        return { detail: `node ${node}`, harm, end };
      }
      case 'restart':
        await means.restartAll?.();
        return { detail: 'all nodes', harm: { down: all }, end: nothing };
      case 'switchover':
        return { detail: (await means.switchover?.()) ?? '', harm: {}, end: nothing };
      case 'members': {
        const added = await means.addMember?.();
        if (added === undefined) throw new NotNow('no node could be added');
        return {
          detail: `node ${added} joins and leaves again`,
          harm: {},
          end: async () => means.removeMember?.(added),
        };
      }
      default:
        throw new Error(`this target cannot inject ${planned.kind}`);
    }
  }

  /**
   * Calls `make` and returns a function that ends the fault. `undo` runs when the last fault with the same `what` ends.
   * If `make` fails, the fault ends at once, because it may have been partly applied.
   */
  async #hold(what: string, make: () => Promise<void>, undo: () => Promise<unknown>): Promise<Begun['end']> {
    this.#held.set(what, (this.#held.get(what) ?? 0) + 1);
    const end = async (): Promise<void> => {
      const left = (this.#held.get(what) ?? 0) - 1;
      this.#held.set(what, left);
      if (left === 0) await undo();
    };
    try {
      await make();
    } catch (error) {
      await end().catch(() => {});
      throw error;
    }
    return end;
  }

  #freeze(node: number): Promise<Begun['end']> {
    const { means } = this.#target;
    return this.#hold(
      `pause ${node}`,
      async () => means.freeze?.(node),
      async () => means.thaw?.(node),
    );
  }

  /** A node has the longest delay that an active fault gives it. */
  async #slow(node: number, ms: number): Promise<Begun['end']> {
    const delay = { node, ms };
    const apply = async (): Promise<void> => {
      const delays = [...this.#delays].filter((each) => each.node === node).map((each) => each.ms);
      await this.#target.means.slow?.(node, Math.max(0, ...delays));
    };
    return await inSteps(async (undo) => {
      this.#delays.add(delay);
      undo(async () => {
        this.#delays.delete(delay);
        await apply();
      });
      await apply();
    });
  }

  async #cutOffAmongFar(planned: Planned, node: number, others: readonly number[], random: Prng): Promise<Begun> {
    const ms = FAR_MS + random.below(FAR_MS);
    // Each link between two of the others has one of these nodes at an end.
    const slow = others.slice(1);
    const { cuts, detail } = cutsOf('node', node, others, random);
    const end = await inSteps(async (undo) => {
      for (const id of slow) undo(await this.#slow(id, ms));
      undo(() => this.#set(planned.id, []));
      await this.#set(planned.id, cuts);
    });
    return { detail: `${detail}, which are ${ms} ms apart each way`, harm: { cuts, slow, roundTripMs: 2 * ms }, end };
  }

  async #freezeAmongBusy({ beginMs, endMs }: Planned, node: number, others: readonly number[]): Promise<Begun> {
    const end = await inSteps(async (undo) => {
      for (const id of others) {
        undo((await this.#target.means.limitCpu?.(id, BUSY.cores)) ?? nothing);
        undo(startBusyReaders(this.#target, id));
      }
      // The nodes need some seconds to notice that they are overloaded.
      await pause((endMs - beginMs) / 2);
      undo(await this.#freeze(node));
    });
    const harm = { down: [node], slow: others, roundTripMs: THROTTLED_ROUND_TRIP_MS };
    return { detail: `node ${node} freezes while the others are at their CPU limit`, harm, end };
  }

  async #signal(node: number, kind: ProcessKind, signal: Signal): Promise<void> {
    const done = await this.#target.means.signal?.(node, kind, signal);
    if (!done) throw new NotNow(`node ${node} has no ${kind} to signal now`);
  }

  async #partition(planned: Planned, how: string, node: number, ids: readonly number[], random: Prng): Promise<Begun> {
    const others = ids.filter((id) => id !== node);
    const { cuts, detail } = cutsOf(how, node, others, random);
    const end = await this.#hold(
      `links ${planned.id}`,
      () => this.#set(planned.id, cuts),
      () => this.#set(planned.id, []),
    );
    if (how !== 'flapping') return { detail, harm: { cuts }, end };
    let over = false;
    const flapping = (async () => {
      for (let down = true; !over; down = !down) {
        await pause(200 + random.below(FLAP_MS_MAX));
        if (!over) await this.#set(planned.id, down ? [] : cuts);
      }
    })();
    // A failure is reported when the fault ends.
    flapping.catch(() => {});
    return {
      detail,
      harm: { cuts, flaps: true },
      end: async () => {
        over = true;
        try {
          await flapping;
        } finally {
          await end();
        }
      },
    };
  }

  #set(id: number, cuts: readonly Cut[]): Promise<void> {
    const change = this.#links.then(async () => {
      if (cuts.length === 0) this.#cuts.delete(id);
      else this.#cuts.set(id, cuts);
      const all = new Map([...this.#cuts.values()].flat().map((cut) => [cut.join(), cut]));
      await this.#target.means.cut?.([...all.values()]);
    });
    this.#links = change.catch(() => {});
    return change;
  }
}

/** Makes a fault in several steps, and returns a function that undoes them. If a step fails, they are undone at once. */
async function inSteps(
  make: (undo: (step: () => void | Promise<void>) => void) => Promise<void>,
): Promise<Begun['end']> {
  const steps = new AsyncDisposableStack();
  try {
    await make((step) => steps.defer(step));
  } catch (error) {
    await steps.disposeAsync().catch(() => {});
    throw error;
  }
  return () => steps.disposeAsync();
}

/** Returns the harm of a fault in one part of a node, such as a process or a disk. */
function harmTo(node: number, part: string): Harm {
  if (part === 'monitor') return {};
  return part === 'mysqld' || part === 'agent' ? { unusable: [node] } : { down: [node] };
}

/** Returns the links that a partition around `node` cuts. This function is pure. */
export function cutsOf(
  how: string,
  node: number,
  others: readonly number[],
  random: Prng,
): Readonly<{ cuts: readonly Cut[]; detail: string }> {
  const both = (a: number, b: number): readonly Cut[] => [
    [a, b],
    [b, a],
  ];
  switch (how) {
    case 'node':
    case 'flapping':
      return { cuts: others.flatMap((other) => both(node, other)), detail: `node ${node} from the others` };
    case 'one-way': {
      const out = random.chance(1, 2);
      const cuts = others.map((other): Cut => (out ? [node, other] : [other, node]));
      return { cuts, detail: out ? `nobody hears node ${node}` : `node ${node} hears nobody` };
    }
    case 'bridge': {
      // The other nodes form two halves, and only `node` can reach both.
      const half = others.slice(0, Math.ceil(others.length / 2));
      const rest = others.slice(half.length);
      return { cuts: half.flatMap((a) => rest.flatMap((b) => both(a, b))), detail: `only node ${node} sees all` };
    }
    case 'ring': {
      // Each node receives only from its predecessor. With four or more nodes, it receives from both neighbours.
      const ring = [node, ...others];
      const near = (a: number, b: number): boolean => {
        const distance = (ring.indexOf(b) - ring.indexOf(a) + ring.length) % ring.length;
        return ring.length < 4 ? distance === 1 : distance === 1 || distance === ring.length - 1;
      };
      const cuts = ring.flatMap((a) => ring.filter((b) => b !== a && !near(a, b)).map((b): Cut => [a, b]));
      return { cuts, detail: `a ring ${ring.join(' > ')}` };
    }
    default:
      throw new Error(`there is no partition ${how}`);
  }
}

/** Picks the node that a fault targets. If there is no master, any node can be picked. This function is pure. */
export function victimOf({ who }: Pick<Planned, 'who'>, view: ClusterView, random: Prng): number | null {
  const ids = view.nodes.map(({ id }) => id);
  if (ids.length === 0) return null;
  if (who === 'master' && view.master !== null) return view.master;
  const replicas = ids.filter((id) => id !== view.master);
  return random.pick(who === 'slave' && replicas.length > 0 ? replicas : ids);
}

function split(kind: string): readonly [string, string] {
  const dash = kind.indexOf('-');
  return dash < 0 ? [kind, ''] : [kind.slice(0, dash), kind.slice(dash + 1)];
}
