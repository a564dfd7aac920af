import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { Prng } from '../../../../base/prng.ts';
import { RegisterChecker } from '../../../../chaos/checkers/register.ts';
import type { Operation } from '../../../../chaos/history/event.ts';
import { count } from '../../../support/tier.ts';
import { type Given, judge, operations, permutations, respectsTime, subsets, violations } from './build.ts';

const read = (value: number | null, more: Partial<Given> = {}): Given => ({ f: 'read', value: [1, value], ...more });
const write = (value: number, more: Partial<Given> = {}): Given => ({ f: 'write', value: [1, value], ...more });
const cas = (from: number | null, to: number, more: Partial<Given> = {}): Given => ({
  f: 'cas',
  value: [1, from, to],
  ...more,
});
const during = (a: number, b: number): Partial<Given> => ({ time: [a, b] });
const info: Partial<Given> = { outcome: 'info' };

const check = (given: readonly Given[]) => judge(new RegisterChecker('test'), given);

describe('a register', () => {
  it.each<readonly [string, readonly Given[], readonly string[]]>([
    ['nothing', [], []],
    ['written and read', [read(null), write(1), read(1), cas(1, 2), read(2)], []],
    [
      'a write under way may be seen or not',
      [write(1, during(0, 100)), read(null, during(10, 20)), read(1, during(30, 40))],
      [],
    ],
    [
      'once seen it stays',
      [write(1, during(0, 100)), read(1, during(10, 20)), read(null, during(30, 40))],
      ['not-linearizable'],
    ],
    ['a stale read', [write(1), write(2), read(1)], ['not-linearizable']],
    ['an unknown write that came much later', [write(1, info), read(null), read(1)], []],
    ['an unknown write cannot come twice', [write(1, info), read(1), write(2), read(2), read(1)], ['not-linearizable']],
    ['an unknown cas that took effect', [write(1), cas(1, 2, info), read(1), read(2)], []],
    ['an unknown cas that did not find what it needs', [write(1), cas(7, 2, info), read(2)], ['not-linearizable']],
    ['a cas on an old value', [write(1), write(2), cas(1, 3), read(3)], ['not-linearizable']],
    ['a failed write that was read', [write(1, { outcome: 'fail' }), read(1)], ['aborted-read']],
    ['nobody wrote it', [read(9)], ['phantom-read']],
    ['read before it was asked for', [read(1, during(0, 5)), write(1, during(10, 20))], ['not-linearizable']],
    [
      'two readers who do not agree',
      [write(1, during(0, 50)), write(2, during(0, 50)), read(1, during(60, 70)), read(2, during(60, 70))],
      ['not-linearizable'],
    ],
  ])('%s', (_, given, expected) => {
    expect(violations(check(given))).toEqual(expected);
  });

  it('names the operation that fits no order', () => {
    const [anomaly] = check([write(1), write(2), read(1)]).anomalies;
    expect(anomaly?.message).toMatch(/key 1: no valid order of operations includes read 1 \(process 2/);
  });

  it('gives up within its bounds and says so', () => {
    const many = Array.from({ length: 14 }, (_, i) => write(i + 1, during(i, 1000)));
    const reads = [read(3, during(2000, 2001)), read(4, during(2002, 2003))];
    const verdict = judge(new RegisterChecker('test', 1000), [...many, ...reads]);
    expect(verdict.valid).toBe(null);
    expect(verdict.notes['keysGivenUp']).toBe(1);
  });

  it('each key is checked separately', () => {
    expect(
      check([write(1), { f: 'write', value: [2, 5] }, { f: 'read', value: [2, null] }, read(1)]).anomalies[0]?.message,
    ).toContain('key 2');
  });

  it.each([[null], [[1]], [[1, 'x']], [['k', 1]]])('refuses write %j', (value) => {
    expect(() => check([{ f: 'write', value }])).toThrow(/judge history/);
  });
});

/** A slow but obvious reference checker, which tries every order. */
function linearizable(all: readonly Operation[]): boolean {
  const known = all.filter(({ outcome }) => outcome === 'ok');
  const unknown = all.filter(({ outcome, f }) => outcome === 'info' && f !== 'read');
  for (const happened of subsets(unknown)) {
    for (const order of permutations([...known, ...happened]))
      if (respectsTime(order) && answersAlike(order)) return true;
  }
  return false;
}

function answersAlike(order: readonly Operation[]): boolean {
  let state: number | null = null;
  for (const { f, output } of order) {
    const [, first, second] = output as [number, number | null, number];
    if (f !== 'write' && first !== state) return false;
    state = f === 'write' ? first : f === 'cas' ? second : state;
  }
  return true;
}

function randomHistory(seed: number): Given[] {
  const random = new Prng(seed);
  const spread = 5 + random.below(40);
  const values = 1 + random.below(4); // Sometimes the same value is written twice.
  let state: number | null = null;
  return Array.from({ length: 2 + random.below(4) }, (_, i): Given => {
    const begin = 10 * i + random.below(spread);
    const more: Partial<Given> = {
      time: [begin, begin + 1 + random.below(spread)],
      outcome: random.chance(1, 5) ? 'info' : random.chance(1, 10) ? 'fail' : 'ok',
    };
    const fresh = random.chance(1, 6) ? 1 + random.below(values) : 10 + i;
    const now = random.chance(1, 5) ? 10 + random.below(i + 1) : state;
    const kind = random.below(3);
    if (kind === 0) return read(now, more);
    state = fresh;
    return kind === 1 ? write(fresh, more) : cas(now, fresh, more);
  });
}

describe('the register checker and its reference checker', () => {
  it('agree on small histories', async () => {
    const answers = new Map<boolean, number>();
    await fc.assert(
      fc.property(fc.integer({ min: 0, max: 2 ** 31 }), (seed) => {
        const given = randomHistory(seed);
        const expected = linearizable(operations(given));
        answers.set(expected, (answers.get(expected) ?? 0) + 1);
        const verdict = check(given);
        expect(verdict.valid, JSON.stringify({ given, verdict }, null, 1)).toBe(expected);
      }),
      { numRuns: count(50_000, 2000) },
    );
    expect(answers.get(true)).toBeGreaterThan(200);
    expect(answers.get(false)).toBeGreaterThan(200);
  });
});
