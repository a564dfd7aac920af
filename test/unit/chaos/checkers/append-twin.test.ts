import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { Prng } from '../../../../base/prng.ts';
import { AppendChecker } from '../../../../chaos/checkers/append/checker.ts';
import type { Step } from '../../../../chaos/checkers/append/transactions.ts';
import type { Operation } from '../../../../chaos/history/event.ts';
import { count } from '../../../support/tier.ts';
import { type Given, judge, operations, permutations, respectsTime, subsets } from './build.ts';

/** A slow but obvious reference checker. It tries every serial order for one that gives the same responses. */
function serializable(all: readonly Operation[]): boolean {
  const known = all.filter(({ outcome }) => outcome === 'ok');
  const unknown = all.filter(({ outcome }) => outcome === 'info');
  for (const happened of subsets(unknown)) {
    for (const order of permutations([...known, ...happened])) {
      if (respectsTime(order) && answersAlike(order)) return true;
    }
  }
  return false;
}

function answersAlike(order: readonly Operation[]): boolean {
  const lists = new Map<number, number[]>();
  for (const { output } of order) {
    for (const [f, key, what] of output as Step[]) {
      const list = lists.get(key) ?? [];
      lists.set(key, list);
      if (f === 'append') list.push(what);
      else if (what !== null && what.join() !== list.join()) return false;
    }
  }
  return true;
}

/**
 * Generates a few transactions on two keys. Their reads return random prefixes of one order per key, so that some
 * histories are valid. A last transaction reads everything. That reveals every order, so the checker must agree exactly
 * with the reference.
 */
function randomHistory(seed: number): Given[] {
  const random = new Prng(seed);
  const count = 2 + random.below(3);
  const plans = Array.from({ length: count }, () =>
    Array.from({ length: 1 + random.below(3) }, () => ({ append: random.chance(1, 2), key: random.below(2) })),
  );
  const outcomes = plans.map((): 'ok' | 'info' => (random.chance(1, 6) ? 'info' : 'ok'));
  const happened = outcomes.map((outcome) => outcome === 'ok' || random.chance(1, 2));
  // Most histories use the order of a serial run. In the others the order is disturbed.
  const elements: [number[], number[]] = [[], []];
  let next = 1;
  const given: Given[] = [];
  const spread = random.chance(1, 2) ? 1000 : 15;
  for (const [i, plan] of plans.entries()) {
    const reads: (readonly number[])[] = [];
    const value = plan.map(({ append, key }): Step => {
      const list = elements[key]!;
      if (append) {
        if (happened[i]) list.push(next);
        return ['append', key, next++];
      }
      reads.push(list);
      const seen = random.chance(1, 4) ? list.slice(0, random.below(list.length + 1)) : [...list];
      return ['r', key, outcomes[i] === 'info' ? null : seen];
    });
    const begin = 10 * i + random.below(spread);
    given.push({ f: 'txn', value, outcome: outcomes[i]!, time: [begin, begin + 5 + random.below(spread)] });
  }
  if (random.chance(1, 3)) for (const list of elements) if (list.length > 1) list.push(...list.splice(0, 1));
  given.push({
    f: 'txn',
    value: [
      ['r', 0, elements[0]],
      ['r', 1, elements[1]],
    ],
    time: [10_000, 10_001],
  });
  return given;
}

describe('list-append and its reference checker', () => {
  it('agree on small histories', async () => {
    const answers = new Map<boolean, number>();
    await fc.assert(
      fc.property(fc.integer({ min: 0, max: 2 ** 31 }), (seed) => {
        const given = randomHistory(seed);
        const expected = serializable(operations(given));
        answers.set(expected, (answers.get(expected) ?? 0) + 1);
        const verdict = judge(new AppendChecker('test', 'serializable'), given);
        expect(verdict.valid, JSON.stringify({ given, verdict }, null, 1)).toBe(expected);
      }),
      { numRuns: count(20_000, 1500) },
    );
    // Both verdicts must be frequent, or the test shows little.
    expect(answers.get(true)).toBeGreaterThan(100);
    expect(answers.get(false)).toBeGreaterThan(100);
  });
});

/** Simulates InnoDB at REPEATABLE READ. The first read takes a snapshot, and written rows stay locked until commit. */
function innodb(seed: number): Given[] {
  const random = new Prng(seed);
  const committed = new Map<number, number[]>();
  const locks = new Map<number, number>();
  type Running = {
    plan: { append: boolean; key: number }[];
    did: Step[];
    snapshot: Map<number, number[]> | null;
    own: Map<number, number[]>;
    begin: number;
  };
  const running = new Map<number, Running>();
  const given: Given[] = [];
  let clock = 0;
  let next = 1;
  for (let started = 0; started < 40 || running.size > 0;) {
    clock += 1;
    if (started < 40 && (running.size < 4 || random.chance(1, 10))) {
      const writes = random.chance(2, 3);
      const plan = Array.from({ length: 1 + random.below(3) }, () => ({
        append: writes && random.chance(1, 2),
        key: random.below(3),
      }));
      // Writing transactions go in key order, which avoids deadlocks.
      if (writes) plan.sort((a, b) => a.key - b.key);
      running.set(started, { plan, did: [], snapshot: null, own: new Map(), begin: clock });
      started += 1;
      continue;
    }
    const id = random.pick([...running.keys()]);
    const txn = running.get(id)!;
    const step = txn.plan.shift();
    if (step === undefined) {
      const failed = random.chance(1, 10);
      if (!failed) for (const [key, list] of txn.own) committed.set(key, list);
      for (const [key, owner] of locks) if (owner === id) locks.delete(key);
      running.delete(id);
      const outcome = failed ? 'fail' : random.chance(1, 15) ? 'info' : 'ok';
      const value =
        outcome === 'ok' ? txn.did : txn.did.map((each): Step => (each[0] === 'r' ? ['r', each[1], null] : each));
      given.push({ f: 'txn', value, outcome, time: [txn.begin, clock] });
      continue;
    }
    const { key } = step;
    if (!step.append) {
      txn.snapshot ??= new Map(committed);
      txn.did.push(['r', key, txn.own.get(key) ?? txn.snapshot.get(key) ?? []]);
    } else if ((locks.get(key) ?? id) !== id) txn.plan.unshift(step);
    else {
      locks.set(key, id);
      txn.own.set(key, [...(txn.own.get(key) ?? committed.get(key) ?? []), next]);
      txn.did.push(['append', key, next]);
      next += 1;
    }
  }
  return given;
}

describe('list-append at repeatable read', () => {
  it('finds no anomaly in the behaviour of InnoDB', async () => {
    const allowed = new Set<string>();
    await fc.assert(
      fc.property(fc.integer({ min: 0, max: 2 ** 31 }), (seed) => {
        const verdict = judge(new AppendChecker('test', 'repeatable-read'), innodb(seed));
        for (const { kind } of verdict.anomalies) allowed.add(kind);
        expect(verdict.valid, JSON.stringify(verdict, null, 1)).toBe(true);
      }),
      { numRuns: count(5000, 150) },
    );
    for (const kind of ['lost-update', 'G-single', 'internal']) expect(allowed).toContain(kind);
  });
});
