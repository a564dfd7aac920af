import { expect, test } from 'vitest';
import { StatusChanges } from '../../../cli/status-changes.ts';
import { DOWN, master, merge, up } from '../../support/fakes/status-replies.ts';

test('nodes that alternate between two reasons show each of them once', () => {
  const changes = new StatusChanges();
  const retrying = (id: number, step: number): ReturnType<typeof up> =>
    up(
      id,
      {},
      step % 2 === 0
        ? { role: 'recovering', reason: 'looking for a donor' }
        : { role: 'failed', reason: `no donor; again in ${step} s` },
    );
  const lines = Array.from({ length: 40 }, (_, i) => changes.next(merge(retrying(1, i), retrying(2, i >> 1), DOWN)));
  expect(lines.filter((line) => line !== null)).toHaveLength(3);
});

test('a node that goes down a second time is shown again', () => {
  const changes = new StatusChanges();
  for (const third of [up(3), DOWN, up(3), DOWN]) expect(changes.next(merge(master(), up(2), third))).not.toBeNull();
});
