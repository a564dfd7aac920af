import { expect, test } from 'vitest';
import { recover } from '../../agent/recovery/recovery.ts';
import { agentOf } from './scripted-agent.ts';
import { logged, T } from './scripted-mysqld.ts';
import { mastered, takeOver, without } from './steps.ts';

/*
 * binlogsvr dies between the read barrier and the comparison that relies on it.
 *
 *      node 1 (master)                              log
 *      T1 T2 acked                                  T1 T2
 *      power off                                    node 2 is elected
 *      comes back, recovers:
 *      T1 is not in the store yet
 *      barrier: T1 T2 are applied
 *      binlogsvr is started again: T1 T2 are on disk,
 *      but not applied until a peer says they are chosen
 *      the binlog must not be truncated by this state of the store
 */
async function schedule() {
  const world = await mastered();
  const { epoch } = world.at(1).state;
  const value = { kind: 'append', epoch, follows: 0, items: [T(1), T(2)].map(logged) } as const;
  await world.done(world.at(1).propose(value, 'data', 1000));
  world.kill(1);
  await takeOver(world, 2, 1);
  await world.elect(2);
  const boot = async (): Promise<void> => {
    for (const other of [2, 3]) world.network.cut(1, other);
    await world.boot(1);
  };
  await boot();
  const { context, mysqld } = agentOf(world, 1);
  for (const n of [1, 2]) mysqld.write(T(n));
  const { client } = context.options;
  const barrier = client.barrier.bind(client);
  let barriers = 0;
  Object.assign(client, {
    barrier: async (ms: number) => {
      world.network.heal();
      const view = await barrier(ms);
      barriers += 1;
      world.kill(1);
      await boot();
      return view;
    },
  });
  const outcome = await world.done(recover(context, 'the agent began', false).then(() => 'recovered', String));
  return { outcome, barriers, cut: mysqld.journal.filter((line) => line.startsWith('cuts')).length };
}

test('the binlog is not truncated against a log that has not yet been applied up to the barrier', async () => {
  expect(await schedule()).toMatchObject({ barriers: 1, cut: 0, outcome: expect.stringContaining('was restarted') });
});

test('without truncation-by-the-settled-log what was acknowledged is truncated from the binlog', async () => {
  without('truncation-by-the-settled-log');
  expect(await schedule()).toMatchObject({ barriers: 1, cut: 2 });
});
