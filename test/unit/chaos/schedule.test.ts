import { describe, expect, it } from 'vitest';
import { Prng } from '../../../base/prng.ts';
import { FAULT_KINDS, possible } from '../../../chaos/run/fault.ts';
import { cutsOf, Injector, victimOf } from '../../../chaos/run/inject.ts';
import { kindsOf, type Planned, planSchedule, QUIET_MS } from '../../../chaos/run/schedule.ts';
import { outcomeOf } from '../../../chaos/target/link.ts';
import { type ChaosTarget, type ClusterView, type Cut, type Means, NotNow } from '../../../chaos/target/target.ts';
import { eventually } from '../../support/wait.ts';

const MINUTES = 60_000;
const HOUR = 60 * MINUTES;

describe('a schedule', () => {
  it('is the same for the same seed, and another for another', () => {
    const plan = (seed: number): readonly Planned[] =>
      planSchedule({ seed, durationMs: 10 * MINUTES, kinds: FAULT_KINDS });
    expect(plan(1)).toEqual(plan(1));
    expect(plan(1)).not.toEqual(plan(2));
  });

  it('has every kind, as often as its weight, some together, and quiet before and after', () => {
    const durationMs = 4 * HOUR;
    const planned = planSchedule({ seed: 3, durationMs, kinds: FAULT_KINDS });
    const counts = new Map<string, number>();
    for (const { kind } of planned) counts.set(kind, (counts.get(kind) ?? 0) + 1);
    const rounds = planned.length / FAULT_KINDS.reduce((sum, { weight }) => sum + weight, 0);
    for (const { name, weight } of FAULT_KINDS) {
      expect(Math.abs((counts.get(name) ?? 0) - rounds * weight), name).toBeLessThanOrEqual(weight);
    }
    expect(Math.min(...planned.map(({ beginMs }) => beginMs))).toBe(QUIET_MS);
    for (const { endMs, beginMs } of planned) {
      expect(endMs).toBeGreaterThanOrEqual(beginMs);
      expect(endMs).toBeLessThanOrEqual(durationMs - QUIET_MS);
    }
    const together = planned.filter(({ beginMs }, i) => planned.slice(0, i).some((before) => before.endMs > beginMs));
    expect(together.length).toBeGreaterThan(20);
  });

  it('without kinds is empty', () => {
    expect(planSchedule({ seed: 1, durationMs: HOUR, kinds: [] })).toEqual([]);
  });

  it('asks a target only for what it can do', () => {
    const means: Means = { switchover: async () => '' };
    expect(possible(FAULT_KINDS, means).map(({ name }) => name)).toEqual(['switchover']);
    const nothing = async (): Promise<void> => {};
    const one: Means = { signal: async () => true, fill: nothing, free: nothing, lacks: ['agent', 'monitor', 'store'] };
    const names = possible(FAULT_KINDS, one).map(({ name }) => name);
    expect(names).toEqual(expect.arrayContaining(['kill-mysqld', 'stop-proxy', 'disk-full-data']));
    expect(names.filter((name) => /agent|monitor|store/.test(name))).toEqual([]);
  });
});

describe('--faults', () => {
  const names = (text: string): string[] => kindsOf(text).map(({ name }) => name);
  it.each<readonly [string, number]>([
    ['all', FAULT_KINDS.length],
    ['none', 0],
    ['switchover', 1],
    ['kill', 7],
    ['kill,-kill-node', 6],
    ['-clock', FAULT_KINDS.length - 2],
    ['common', 17],
  ])('%s', (text, count) => {
    expect(names(text)).toHaveLength(count);
  });
  it.each(['kil', 'constructor', 'kill,nonsense'])('%s is refused, and the valid names are listed', (text) => {
    expect(() => kindsOf(text)).toThrow(/there is no/);
  });
});

describe('a partition', () => {
  /** Tells whether two nodes can reach each other in both directions. */
  const joined = (cuts: readonly Cut[], a: number, b: number): boolean =>
    !cuts.some(([from, to]) => (from === a && to === b) || (from === b && to === a));
  const random = new Prng(1);

  it('of one node: the others hear each other', () => {
    const { cuts } = cutsOf('node', 2, [1, 3], random);
    expect([joined(cuts, 1, 2), joined(cuts, 2, 3), joined(cuts, 1, 3)]).toEqual([false, false, true]);
  });
  it('with a bridge: two halves meet in one node', () => {
    const { cuts } = cutsOf('bridge', 3, [1, 2, 4, 5], random);
    expect([joined(cuts, 1, 2), joined(cuts, 4, 5), joined(cuts, 1, 4), joined(cuts, 2, 5)]).toEqual([
      true,
      true,
      false,
      false,
    ]);
    for (const other of [1, 2, 4, 5]) expect(joined(cuts, 3, other)).toBe(true);
  });
  it('one way: cuts each link in one direction', () => {
    const { cuts } = cutsOf('one-way', 1, [2, 3], random);
    expect(cuts).toHaveLength(2);
    expect(new Set(cuts.map(([from]) => from === 1)).size).toBe(1);
  });
  it('in a ring: of three each hears one, of four or five two', () => {
    const hears = (cuts: readonly Cut[], ids: readonly number[], to: number): number =>
      ids.filter((from) => from !== to && !cuts.some(([a, b]) => a === from && b === to)).length;
    for (const [ids, count] of [
      [[1, 2, 3], 1],
      [[1, 2, 3, 4], 2],
      [[1, 2, 3, 4, 5], 2],
    ] as const) {
      const { cuts } = cutsOf('ring', 1, ids.slice(1), random);
      for (const id of ids) expect(hears(cuts, ids, id)).toBe(count);
    }
  });
});

const VIEW: ClusterView = {
  master: 2,
  epoch: 4,
  nodes: [1, 2, 3].map((id) => ({ id, well: true, state: 'slave', executed: '' })),
};
const planned = (kind: string, more: Partial<Planned> = {}): Planned => ({
  id: 1,
  kind,
  beginMs: 0,
  endMs: 1,
  who: 'master',
  draw: 7,
  ...more,
});

function targetWith(means: Means): ChaosTarget {
  return {
    name: 'fake',
    credentials: { user: '', password: '' },
    means,
    endpoints: () => [],
    view: async () => VIEW,
    heal: async () => {},
  };
}

describe('a fault', () => {
  it('hits the master, a replica, or any node if there is no master', () => {
    expect(victimOf({ who: 'master' }, VIEW, new Prng(1))).toBe(2);
    for (let seed = 0; seed < 20; seed += 1) expect(victimOf({ who: 'slave' }, VIEW, new Prng(seed))).not.toBe(2);
    expect(victimOf({ who: 'master' }, { ...VIEW, master: null }, new Prng(1))).toBeGreaterThan(0);
    expect(victimOf({ who: 'any' }, { ...VIEW, nodes: [] }, new Prng(1))).toBe(null);
  });

  it('every kind can be made and ended', async () => {
    const did: string[] = [];
    const note =
      <T>(what: string, value: T) =>
      async (...args: readonly unknown[]): Promise<T> => {
        did.push(`${what} ${JSON.stringify(args)}`);
        return value;
      };
    const means: Required<Omit<Means, 'lacks'>> = {
      signal: note('signal', true),
      freeze: note('freeze', undefined),
      thaw: note('thaw', undefined),
      starve: note('starve', note('feed', undefined)),
      limitCpu: note('limitCpu', note('lift the limit', undefined)),
      lowMemory: note('lowMemory', note('free memory', undefined)),
      throttleDisk: note('throttleDisk', note('unthrottle', undefined)),
      cut: note('cut', undefined),
      slow: note('slow', undefined),
      clock: note('clock', undefined),
      fill: note('fill', undefined),
      free: note('free', undefined),
      restartAll: note('restartAll', undefined),
      switchover: note('switchover', 'done'),
      addMember: note('addMember', 4),
      removeMember: note('removeMember', undefined),
    };
    for (const { name, needs } of FAULT_KINDS) {
      did.length = 0;
      const begun = await new Injector(targetWith(means)).begin(planned(name));
      await begun?.end();
      const used = new Set(did.map((each) => each.split(' ')[0]));
      expect(
        [...needs].every((need) => used.has(need)),
        `${name}: ${did.join(', ')}`,
      ).toBe(true);
    }
  });

  it.each<readonly [string, object]>([
    ['stop-mysqld', { unusable: [2] }],
    ['stop-binlogsvr', { down: [2] }],
    ['starve-all', { down: [1, 2, 3] }],
    ['clock-back', {}],
    ['partition-flapping', { cuts: expect.arrayContaining([[2, 1]]), flaps: true }],
    ['failover-far', { cuts: expect.arrayContaining([[2, 1]]), slow: [3], roundTripMs: expect.any(Number) }],
    ['failover-busy', { down: [2], slow: [1, 3], roundTripMs: 200 }],
  ])('of the kind %s states its harm', async (kind, harm) => {
    const begun = await new Injector(targetWith({ signal: async () => true })).begin(planned(kind));
    await begun.end();
    expect(begun.harm).toEqual(harm);
  });

  it('lifts its CPU limits if the master cannot be frozen', async () => {
    const lifted: number[] = [];
    const limitCpu = async (node: number) => async (): Promise<void> => void lifted.push(node);
    const injector = new Injector(targetWith({ limitCpu, freeze: () => Promise.reject(new NotNow('it is down')) }));
    await expect(injector.begin(planned('failover-busy'))).rejects.toThrow(NotNow);
    expect(lifted).toEqual([3, 1]);
  });

  it('ends its own cuts only', async () => {
    const now: (readonly Cut[])[] = [];
    const injector = new Injector(targetWith({ cut: async (cuts) => void now.push(cuts) }));
    const first = await injector.begin(planned('partition-node'));
    const second = await injector.begin(planned('partition-one-way', { id: 2, who: 'slave' }));
    await first?.end();
    expect(now.at(-1)?.length).toBe(2);
    await second?.end();
    expect(now.at(-1)).toEqual([]);
  });

  it('that hits a node twice at once ends when the last of the two does', async () => {
    const now: number[] = [];
    const injector = new Injector(targetWith({ slow: async (_, ms) => void now.push(ms) }));
    const first = await injector.begin(planned('slow-links'));
    const second = await injector.begin(planned('slow-links', { id: 2 }));
    await first.end();
    expect(now.filter((ms) => ms === 0)).toEqual([]);
    await second.end();
    expect(now.at(-1)).toBe(0);
  });

  it('that could only be half made is undone, and leaves no cuts for the next one', async () => {
    const now: (readonly Cut[])[] = [];
    const cut = async (cuts: readonly Cut[]): Promise<void> => {
      now.push(cuts);
      if (now.length === 1) throw new Error('no iptables in node 3');
    };
    const injector = new Injector(targetWith({ cut }));
    await expect(injector.begin(planned('partition-node'))).rejects.toThrow('no iptables');
    expect(now.at(-1)).toEqual([]);
    await injector.begin(planned('partition-one-way', { id: 2 }));
    expect(now.at(-1)).toHaveLength(2);
  });

  it('that flaps and cannot go on says so when it ends, and is over', async () => {
    const now: (readonly Cut[])[] = [];
    const cut = async (cuts: readonly Cut[]): Promise<void> => {
      now.push(cuts);
      if (now.length === 2) throw new Error('docker is away');
    };
    const begun = await new Injector(targetWith({ cut })).begin(planned('partition-flapping'));
    await eventually('it flaps', () => now.length === 2);
    await expect(begun.end()).rejects.toThrow('docker is away');
    expect(now.at(-1)).toEqual([]);
    expect(now).toHaveLength(3);
  });

  it('is not injected if no node is eligible', async () => {
    const injector = new Injector(targetWith({ signal: async () => false }));
    await expect(injector.begin(planned('kill-agent'))).rejects.toThrow(NotNow);
  });
});

describe('the outcome of a statement that an error implies', () => {
  const mysql = (errno: number): object => ({ errno, sqlState: 'HY000', message: 'x' });
  it.each<readonly [string, unknown, 'none' | 'commit', 'fail' | 'info']>([
    ['a deadlock at COMMIT', mysql(1213), 'commit', 'fail'],
    ['a read-only server', mysql(1290), 'commit', 'fail'],
    ['a server that goes down while COMMIT waits', mysql(1053), 'commit', 'info'],
    ['an interrupted COMMIT', mysql(1317), 'commit', 'info'],
    ['a lost connection', { code: 'PROTOCOL_CONNECTION_LOST' }, 'commit', 'info'],
    ["a reset, whose number is the operating system's", { errno: -104, code: 'ECONNRESET' }, 'commit', 'info'],
    ['no answer in time', new Error('no answer in 20000 ms'), 'commit', 'info'],
    ['a lost connection before COMMIT was sent', { code: 'PROTOCOL_CONNECTION_LOST' }, 'none', 'fail'],
  ])('%s', (_, error, effect, outcome) => {
    expect(outcomeOf(error, effect)).toBe(outcome);
  });
});
