import { expect, test } from 'vitest';
import { instanceId } from '../../../../../base/brands.ts';
import { silentLogger } from '../../../../../base/ports.ts';
import { CloneHold } from '../../../../../binlogsvr/core/log/clone-hold.ts';
import { HandClock } from '../../../../support/fakes/hand-clock.ts';

/** The GTIDs at which the copy began, MySQL's position, the end of the log, and what the purger is then told. */
type Step = readonly [base: string, index: number, end: number, told: string];

test.each<[string, readonly Step[]]>([
  [
    'is held from the start of a copy until MySQL has executed what was logged during it',
    [
      ['', 20, 20, ''],
      ['a', 20, 25, 'hold 21'],
      ['a', 30, 30, 'renew 21'],
      ['a', 30, 35, 'renew 21'],
      ['', 21, 40, 'renew 21'],
      ['', 39, 50, 'renew 21'],
      ['', 40, 60, 'release 21'],
      ['', 41, 70, ''],
    ],
  ],
  [
    'is not held again while MySQL makes no progress after the copy',
    [
      ['a', 20, 25, 'hold 21'],
      ['', 22, 40, 'renew 21'],
      ['', 22, 41, ''],
      ['', 23, 42, 'renew 21'],
    ],
  ],
  [
    'is held anew for another copy, as far back as it goes',
    [
      ['a', 20, 25, 'hold 21'],
      ['', 28, 30, 'renew 21'],
      ['b', 3, 35, 'release 21, hold 10'],
      ['', 12, 50, 'renew 10'],
      ['', 30, 55, 'renew 10'],
      ['', 50, 60, 'release 10'],
    ],
  ],
  [
    'is held at the next report if the purger has refused',
    [
      ['a', 99, 99, ''],
      ['a', 20, 99, 'hold 21'],
    ],
  ],
])('The log %s.', (_, steps) => {
  const told: string[] = [];
  const hold = (_name: string, from: number) => {
    if (from === 100) throw new Error('there are too many holds');
    told.push(`hold ${from}`);
    return { renew: () => told.push(`renew ${from}`), release: () => told.push(`release ${from}`) };
  };
  const clone = new CloneHold({ hold, firstRetained: instanceId(10) }, { clock: new HandClock(), log: silentLogger });
  const seen = steps.map(([base, index, end]) => {
    clone.report(base, instanceId(index), instanceId(end));
    return [base, index, end, told.splice(0).join(', ')];
  });
  expect(seen).toEqual(steps);
});
