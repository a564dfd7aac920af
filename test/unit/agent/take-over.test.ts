import { expect, test } from 'vitest';
import type { Observation } from '../../../agent/decide.ts';
import { TakeOver } from '../../../agent/take-over.ts';
import { monoMs } from '../../../base/brands.ts';
import { asMaster, membership, mine, observe, probe, type Running, running, table, view } from './decide-cases.ts';

/** The master asks, and mysqld was last probed at `probedAt`. */
const asked = (probedAt: number, change: Partial<Running> = {}): Observation =>
  observe({
    view: view(membership({ takesOver: 5 })),
    mysqld: running({ probe: probe({ askedAt: monoMs(probedAt), answeredAt: monoMs(probedAt + 1) }), ...change }),
  });

function answers(...steps: readonly (readonly [number, Observation])[]): readonly (string | number)[] {
  const takeOver = new TakeOver();
  return steps.map(([now, observation]) => {
    takeOver.update(observation, now);
    return takeOver.epoch || takeOver.objection;
  });
}

test('a node agrees only after a probe that follows the question, and only while mysqld goes on answering', () => {
  expect(answers([100, asked(90)], [110, asked(105)], [400, asked(105)], [410, asked(405)])).toEqual([
    'mysqld has not answered since the master asked',
    5,
    'mysqld has stopped answering',
    5,
  ]);
});

test('a probe that is ahead of the view ends an agreement only if a later view confirms it', () => {
  const ahead = (judged: boolean): Observation => asked(100, { relation: 'extra', judged });
  expect(answers([100, ahead(false)], [101, asked(100)], [102, ahead(false)], [103, ahead(true)])).toEqual([
    expect.stringMatching(/being compared/),
    5,
    5,
    expect.stringMatching(/has not stored/),
  ]);
});

const draining = mine({ drain: { id: 7, to: 2, overdue: false } });

table('the event scheduler of the master', [
  ['a drain begins', asMaster({ view: draining }), 'stopEvents', null],
  ['the drain goes on', asMaster({ view: draining, eventsAreStopped: true }), 'wait', null],
  ['the drain is called off', asMaster({ eventsAreStopped: true }), 'resumeEvents', null],
]);
