import { describe, expect, it } from 'vitest';
import { AppendChecker, type Isolation } from '../../../../chaos/checkers/append/checker.ts';
import { allowed, type Given, judge, violations } from './build.ts';

/** Parses a transaction. Keys are letters. `x1` appends 1 to x, `x[1 2]` reads x, and `x?` is a read with no result. */
function txn(text: string, more: Omit<Given, 'f' | 'value'> = {}): Given {
  const value = [...text.matchAll(/([a-z])(?:(\d+)|\[([\d ]*)\]|(\?))/g)].map(([, key, element, list]) => {
    const k = key!.charCodeAt(0);
    if (element !== undefined) return ['append', k, Number(element)];
    return [
      'r',
      k,
      list === undefined
        ? null
        : list
            .split(' ')
            .filter((each) => each !== '')
            .map(Number),
    ];
  });
  return { f: 'txn', value, ...more };
}

const check = (given: readonly Given[], isolation: Isolation = 'serializable') =>
  judge(new AppendChecker('test', isolation), given);

/** Transactions with this interval all overlap, so real time implies no order. */
const together: readonly [number, number] = [0, 1000];

const histories: readonly (readonly [name: string, history: readonly Given[], strict: string[], relaxed: string[]])[] =
  [
    ['nothing', [], [], []],
    ['one after the other', [txn('x1'), txn('x[1] x2'), txn('x[1 2] y1'), txn('y[1] x[1 2]')], [], []],
    ['unknown, and never seen', [txn('x1'), txn('x2', { outcome: 'info' }), txn('x[1]')], [], []],
    ['unknown, and seen', [txn('x1'), txn('x2', { outcome: 'info' }), txn('x[1 2]'), txn('x[1 2]')], [], []],
    ['failed, and not seen', [txn('x1 y1', { outcome: 'fail' }), txn('x[]')], [], []],
    ['G1a: an aborted read', [txn('x1', { outcome: 'fail' }), txn('x[1]')], ['G1a'], ['G1a']],
    [
      'G1b: an intermediate read',
      [txn('x1 x2'), txn('x[1]', { time: together }), txn('x[1 2]')],
      ['G1b', 'G-single'],
      ['G1b', 'G-single'],
    ],
    [
      'G0: two write in different orders',
      [txn('x1 y1', { time: together }), txn('x2 y2', { time: together }), txn('x[1 2] y[2 1]')],
      ['G0'],
      ['G0'],
    ],
    [
      'G1c: each has read what the other wrote',
      [txn('x1 y[1]', { time: together }), txn('y1 x[1]', { time: together })],
      ['G1c'],
      ['G1c'],
    ],
    [
      'G-single: read skew of a transaction that only reads',
      [txn('x1 y1', { time: together }), txn('x[] y[1]', { time: together })],
      ['G-single'],
      ['G-single'],
    ],
    [
      'G-single: read skew of one that writes too, which InnoDB allows',
      [txn('x1 y1', { time: together }), txn('x[] y2', { time: together }), txn('y[1 2] x[1]')],
      ['G-single'],
      [],
    ],
    [
      'G2: write skew, which InnoDB allows',
      [txn('x[] y1', { time: together }), txn('y[] x1', { time: together }), txn('x[1] y[1]')],
      ['G2-item'],
      [],
    ],
    [
      'lost update, which InnoDB allows',
      [txn('x[] x1', { time: together }), txn('x[] x2', { time: together }), txn('x[1 2]')],
      ['lost-update', 'G-single'],
      [],
    ],
    ['a stale read', [txn('x1'), txn('x[]'), txn('x[1]')], ['stale-read'], ['stale-read']],
    [
      'a stale read of a writer: its snapshot is old',
      [txn('x1'), txn('x[] y1'), txn('x[1] y[1]')],
      ['stale-read'],
      ['stale-read'],
    ],
    [
      'a stale read through a statement-aware port',
      [txn('x1'), txn('x[]', { port: 'third:2' }), txn('x[1]')],
      ['stale-read'],
      ['stale-read'],
    ],
    [
      'a stale read through a read-only port, which nobody forbids',
      [txn('x1'), txn('x[]', { port: 'ro:2' }), txn('x[1]')],
      [],
      [],
    ],
    [
      'a read-only port goes back behind what it showed of another key',
      [txn('x1 y1'), txn('x[1] y[]', { port: 'ro:2' })],
      ['G-single'],
      ['G-single'],
    ],
    ['an append that is gone', [txn('x1'), txn('x2'), txn('x[1]'), txn('x[1]')], ['lost-append'], ['lost-append']],
    ['written before, and ordered after', [txn('x1'), txn('x2'), txn('x[2 1]')], ['G0-realtime'], ['G0-realtime']],
    ['nobody appended it', [txn('x[7]')], ['phantom-element'], ['phantom-element']],
    ['twice in a list', [txn('x1'), txn('x[1 1]')], ['duplicate-elements'], ['duplicate-elements']],
    [
      'two orders',
      [
        txn('x1', { time: together }),
        txn('x2', { time: together }),
        txn('x[1 2]', { time: together }),
        txn('x[2 1]', { time: together }),
      ],
      ['incompatible-order'],
      ['incompatible-order'],
    ],
    ['does not see its own append', [txn('x1 x[]', { time: together }), txn('x[1]')], ['internal'], ['internal']],
    [
      'sees two versions',
      [txn('x1', { time: together }), txn('x[] x[1]', { time: together })],
      ['internal', 'G-single'],
      ['internal', 'G-single'],
    ],
    [
      'sees what came before its own append, which InnoDB allows',
      [txn('x1', { time: together }), txn('x[] x2 x[1 2]', { time: together })],
      ['internal', 'G-single'],
      [],
    ],
    ['appended twice', [txn('x1'), txn('x1')], ['duplicate-appends'], ['duplicate-appends']],
  ];

describe('list-append', () => {
  it.each(histories)('serializable: %s', (_, history, strict) => {
    expect(violations(check(history)).sort()).toEqual([...strict].sort());
  });

  it.each(histories)('repeatable read: %s', (_, history, __, relaxed) => {
    const verdict = check(history, 'repeatable-read');
    expect(violations(verdict).sort()).toEqual([...relaxed].sort());
    expect(verdict.valid).toBe(relaxed.length === 0);
  });

  it('tells what it allows', () => {
    const skew = [txn('x[] y1', { time: together }), txn('y[] x1', { time: together }), txn('x[1] y[1]')];
    expect(allowed(check(skew, 'repeatable-read'))).toEqual(['G2-item']);
    const lost = [txn('x[] x1', { time: together }), txn('x[] x2', { time: together }), txn('x[1 2]')];
    expect(allowed(check(lost, 'repeatable-read')).sort()).toEqual(['G-single', 'lost-update']);
  });

  it('explains a cycle', () => {
    const [anomaly] = check([txn('x1'), txn('x[]'), txn('x[1]')]).anomalies;
    expect(anomaly?.message).toMatch(
      /read key 120 without the next append, of T\d, T\d ended before the beginning of T\d; T1 = \{/,
    );
  });

  it('judges long chains without recursion', () => {
    const checker = new AppendChecker('test', 'serializable');
    const n = 50_000;
    const given = Array.from({ length: n }, (_, i) => txn(`x${i + 1}`));
    given.push(txn(`x[${Array.from({ length: n }, (_, i) => i + 1).join(' ')}]`));
    expect(judge(checker, given).valid).toBe(true);
  });

  it.each([[[['append', 1]]], [[['r', 1, null]]], [[['r', 1, 'x']]], [[['cas', 1, 2]]], [null]])(
    'refuses %j',
    (value) => {
      expect(() => check([{ f: 'txn', value }])).toThrow(/judge history: test txn of process 0/);
    },
  );
});
