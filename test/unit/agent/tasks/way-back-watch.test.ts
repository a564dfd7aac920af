import { expect, test } from 'vitest';
import type { TaskContext } from '../../../../agent/shared/context.ts';
import { WayBackWatch } from '../../../../agent/tasks/watches/way-back-watch.ts';
import { silentLogger } from '../../../../base/ports.ts';
import { encodeSource, type Source } from '../../../../mysqld/standby-source.ts';
import { HandClock } from '../../../support/fakes/hand-clock.ts';

const SERVER: Source = {
  kind: 'mysql',
  addresses: [{ host: 'old', port: 3306 }],
  user: 'mover',
  sealedPassword: 'sealed',
  sslMode: 'DISABLED',
  sslCa: '',
  promoting: false,
};
const FOLLOWS = { isCurrent: true, executed: '', skipped: '', master: { follows: null, fault: '', lagMs: 0 } };

function start() {
  const clock = new HandClock();
  const world = { ownSettings: async (): Promise<unknown> => [[]], facts: FOLLOWS };
  const connection = { ask: async () => world.facts, query: async () => [], [Symbol.dispose]: () => {} };
  const watch = new WayBackWatch({
    clock,
    log: silentLogger,
    role: () => 'master',
    watch: { probe: { superReadOnly: false } },
    options: { self: { id: 1 }, client: { barrier: () => new Promise(() => {}) } },
    views: { view: { open: true, master: 1, epoch: 3, gtidSet: '', sites: { wayBack: encodeSource(SERVER) } } },
    admin: { runInBackground: () => world.ownSettings() },
    server: {
      standby: {
        unseal: () => ({ password: '', isCurrent: true }),
        connect: async () => connection,
      },
    },
  } as unknown as TaskContext);
  const running = new Set<unknown>();
  const pass = async (ms: number): Promise<void> => {
    for (let passed = 0; passed < ms; passed += 1000) {
      for (const task of [watch.ownSettings, watch]) {
        const work = running.has(task) ? null : task.due();
        if (work === null) continue;
        running.add(task);
        void work()
          .catch(() => {})
          .then(() => running.delete(task));
      }
      await clock.pass(1000);
    }
  };
  return { watch, world, pass };
}

test('a way back that the master cannot examine does not stay unknown', async () => {
  const { watch, world, pass } = start();
  world.ownSettings = () => Promise.reject(new Error('mysqld has no free connection'));
  await pass(20_000);
  expect([watch.report, watch.troubles]).toEqual([null, []]);
  await pass(20_000);
  const fault = 'the master has not been able to examine it for 30 s: mysqld has no free connection';
  expect(watch.report).toEqual({ fault, lagMs: 0 });
  expect(watch.troubles).toMatchObject([{ kind: 'wayBackLost', facts: { fault } }]);
  world.ownSettings = async () => [[]];
  await pass(5_000);
  expect([watch.report, watch.troubles]).toEqual([{ fault: '', lagMs: 0 }, []]);
});

test('an old server does not count as following on the strength of an old answer', async () => {
  const { watch, world, pass } = start();
  await pass(60_000);
  expect(watch.report).toEqual({ fault: '', lagMs: 0 });
  // It now seems to have a write of its own, and the barrier that would tell never ends.
  world.facts = { ...FOLLOWS, executed: '3e11fa47-71ca-11e1-9e33-c80aa9429562:1' };
  await pass(40_000);
  expect(watch.report?.fault).toBe('the master has not been able to examine it for 30 s');
});
