import { expect, test } from 'vitest';
import { monoMs, nodeId } from '../../../../../base/brands.ts';
import { Twins } from '../../../../../binlogsvr/core/history/twins.ts';
import { helloOf } from './scene.ts';

const ROUND_TRIP_MS = 400;

/** Process 1 of node 2 is connected. The queries are numbered from 1. */
function watched() {
  const link = { incarnation: 1 as number | null, queries: 0 };
  const process = (incarnation: number) => helloOf(2, { incarnation });
  const twins = new Twins({
    connected: () => (link.incarnation === null ? undefined : process(link.incarnation)),
    ask: () => (link.queries += 1),
    roundTripMs: () => ROUND_TRIP_MS,
  });
  const verdict = (incarnation: number, ms = 0): string => {
    const objection = twins.objection(process(incarnation), monoMs(50_000 + ms));
    if (twins.isTwin(process(incarnation))) return objection === null ? 'admitted as a copy' : 'copy';
    return objection === null ? 'admitted' : 'waits';
  };
  const answer = (query = link.queries, from = 2): void => twins.answered(nodeId(from), query);
  return { link, twins, process, verdict, answer };
}

test('a process is admitted at once if it is the connected one, or if none is', () => {
  const { link, verdict } = watched();
  expect(verdict(1)).toBe('admitted');
  link.incarnation = null;
  expect([verdict(2), link.queries]).toEqual(['admitted', 0]);
});

test('a second process waits for a second and a round trip, and is no copy if the first stays silent', () => {
  const { verdict } = watched();
  const verdicts = [0, 999, 1000 + ROUND_TRIP_MS, 1001 + ROUND_TRIP_MS].map((ms) => verdict(2, ms));
  expect(verdicts).toEqual(['waits', 'waits', 'waits', 'admitted']);
});

test('it is a copy for good once the first has answered, which says nothing about any other process', () => {
  const { twins, process, verdict, answer } = watched();
  verdict(2);
  answer();
  expect([verdict(2), verdict(2, 60_000)]).toEqual(['copy', 'copy']);
  expect([1, 3].map((incarnation) => twins.isTwin(process(incarnation)))).toEqual([false, false]);
  expect(twins.isTwin(helloOf(3, { incarnation: 2 }))).toBe(false);
  expect(verdict(3, 60_000)).toBe('waits');
});

test('an answer to an earlier query, or from another node, does not show that both run', () => {
  const { link, verdict, answer } = watched();
  link.queries = 7;
  verdict(2);
  answer(7);
  answer(8, 3);
  expect(verdict(2)).toBe('waits');
});

test.each([2, 3, null])('nor does one that arrives when the connected process is %s', (incarnation) => {
  const { link, twins, process, verdict, answer } = watched();
  verdict(2);
  link.incarnation = incarnation;
  answer();
  expect(twins.isTwin(process(2))).toBe(false);
});

test.each([true, false])('a process that connects later is asked anew (the first has answered: %s)', (hasAnswered) => {
  const { link, verdict, answer } = watched();
  verdict(2);
  if (hasAnswered) answer();
  link.incarnation = 3;
  expect(verdict(2, 60_000)).toBe('waits');
  answer();
  expect(verdict(2, 60_000)).toBe('copy');
});
