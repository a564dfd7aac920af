// Tests proxy/relay/known-exchanges.ts.

import { expect, it } from 'vitest';
import { KnownExchanges } from '../../../../proxy/relay/known-exchanges.ts';

type Exchange = readonly [request: number, answer: number, transaction: number];

/** Returns the positions of the exchanges after which mysqld was asked. */
function questionsIn(exchanges: readonly Exchange[]): readonly number[] {
  const known = new KnownExchanges();
  return exchanges.flatMap(([request, answer, transaction], i) => {
    known.sent(request);
    if (known.answered(answer)) return [];
    known.learn(transaction);
    return [i];
  });
}

const times = (count: number, exchange: Exchange): Exchange[] => Array.from({ length: count }, () => exchange);

it('asks after a new request, after a new short answer, and now and then', () => {
  expect(questionsIn([...times(3, [80, 33, 7]), [35, 33, 7], [80, 102, 7], [80, 33, 7]])).toEqual([0, 3, 4]);
  expect(questionsIn([200, 300, 4000].map((answer) => [80, answer, 7]))).toEqual([0]);
  expect(questionsIn(times(40, [80, 33, 7]))).toEqual([0, 17, 34]);
});

it('asks after every statement that only holds locks', () => {
  expect(questionsIn(times(3, [80, 33, 0]))).toEqual([0, 1, 2]);
});

it('asks after every statement once it has missed the end of a transaction', () => {
  expect(questionsIn([...times(2, [80, 33, 7]), ...times(19, [80, 33, 9])])).toEqual([0, 17, 18, 19, 20]);
});
