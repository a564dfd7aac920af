import { expect, test } from 'vitest';
import { Recloner } from '../../agent/recovery/reclone.ts';
import { DEFAULT_RECLONE_POLICY } from '../../mysqld/clone/reclone-plan.ts';
import type { World } from '../unit/binlogsvr/log-world.ts';
import { agentOf, type ScriptedAgent } from './scripted-agent.ts';
import { ScriptedCloneHost } from './scripted-clone.ts';
import { logged, T } from './scripted-mysqld.ts';
import { mastered, without } from './steps.ts';

/*
 * 11c: the node that is to be re-cloned has the last copy of the data.
 *
 *      node 1: log T1, data lost      node 2: log T1, data lost      node 3: log T1, its MySQL holds T1 and T9
 *      (its mysqld does not run)      (MySQL of another series)      T9 is in no log: it is to be replaced
 *                                                                    no donor: keeps its data, retries later
 *      (a re-clone would erase its data with nothing to replace it)
 *
 * If `donor` is true, node 2 is healthy and holds T1 too.
 */
async function replace(world: World, agent: ScriptedAgent, donor: boolean) {
  const { mysqld, context } = agent;
  const host = new ScriptedCloneHost(mysqld, context.clock);
  host.offer(1, [T(1)], { role: 'recovering', servingReads: false, mysqldPid: 0 });
  host.offer(2, [T(1)], donor ? {} : { mysqlVersion: '8.4.1' });
  const policy = { ...DEFAULT_RECLONE_POLICY, divergedData: 'erase' } as const;
  const recloner = new Recloner({ host, policy });
  const ended = await world.done(
    recloner.run(context, { cause: { kind: 'errant', gtids: T(9).gtid }, reason: 'T9 is not in the log' }).then(
      () => 'copied',
      (error: Error) => error.name,
    ),
  );
  return { ended, holds: mysqld.committed.size, said: recloner.facts(context.clock.now()).said };
}

async function diverged() {
  const world = await mastered();
  const { epoch } = world.at(1).state;
  const value = { kind: 'append', epoch, follows: 0, items: [logged(T(1))] } as const;
  const { instance } = await world.done(world.at(1).propose(value, 'data', 2000));
  await world.until('all know T1', () => world.allApplied(instance));
  const agent = agentOf(world, 3);
  agent.mysqld.write(T(1));
  agent.mysqld.write(T(9));
  const { pid } = await agent.mysqld.start();
  agent.context.watch.begin(pid, 0);
  await world.done(agent.context.watch.probeNow());
  agent.context.become('failed', 'diverged');
  return { world, agent };
}

test('11c: with a healthy donor the node is re-cloned', async () => {
  const { world, agent } = await diverged();
  expect(await replace(world, agent, true)).toEqual({ ended: 'copied', holds: 1, said: '' });
});

test('11c: the data stays while no other node is known to have it', async () => {
  const { world, agent } = await diverged();
  const { ended, holds, said } = await replace(world, agent, false);
  expect({ ended, holds }).toEqual({ ended: 'RetryLaterError', holds: 2 });
  expect(said).toMatch(/node 1 is not healthy \(recovering\); node 2 runs MySQL 8.4.1/);
});

test('11c: without never-the-last-copy the data is erased and nothing replaces it', async () => {
  without('never-the-last-copy');
  const { world, agent } = await diverged();
  expect(await replace(world, agent, false)).toMatchObject({ ended: 'RetryLaterError', holds: 0 });
});
