// Goes through the reasons for a re-clone and what is known of the data, and checks what becomes of that data (I9).

import { expect, test, vi } from 'vitest';
import { Recloner } from '../../../../agent/recovery/reclone.ts';
import type { RecloneCause } from '../../../../agent/shared/reclone-cause.ts';
import { FULL_TRUST } from '../../../../base/check/trust.ts';
import { DEFAULT_RECLONE_POLICY } from '../../../../mysqld/clone/reclone-plan.ts';
import type { View } from '../../../../proto/binlogsvr-types.ts';
import { agentOf } from '../../../script/scripted-agent.ts';
import { ScriptedCloneHost } from '../../../script/scripted-clone.ts';
import { T } from '../../../script/scripted-mysqld.ts';
import { mastered } from '../../../script/steps.ts';

const CAUSES: Readonly<Record<string, RecloneCause>> = {
  behind: { kind: 'behind' },
  errant: { kind: 'errant', gtids: T(9).gtid },
  foreign: { kind: 'foreignData' },
  damaged: { kind: 'damaged' },
  conflict: { kind: 'applierError', errno: 1032, table: 's.t' },
  'other error': { kind: 'applierError', errno: 1146, table: 's.t' },
};

/** The disk holds an earlier copy already, so data that nobody needs is erased. */
async function scene(shown: Partial<View>, divergedData: 'set-aside' | 'erase', executed = [T(1)]) {
  const world = await mastered();
  const { context, mysqld } = agentOf(world, 3, shown);
  for (const transaction of executed) mysqld.write(transaction);
  context.watch.begin((await mysqld.start()).pid, 0);
  await world.done(Promise.all([context.watch.probeNow(), context.views.refresh()]));
  const host = new ScriptedCloneHost(mysqld, context.clock);
  host.facts = { ...host.facts, asides: [{ name: 'earlier', bytes: 1, isDisposable: true }] as never };
  host.offer(1, [T(1), T(2)], { role: 'master', servingWrites: true });
  host.offer(2, [T(1), T(2)]);
  const recloner = new Recloner({ host, policy: { ...DEFAULT_RECLONE_POLICY, divergedData } });
  const fateOf = async (cause: RecloneCause): Promise<string> => {
    const blockedAt = cause.kind === 'applierError' ? T(2).gtid : '';
    await world.done(recloner.run(context, { cause, reason: 'a reason' }, blockedAt).catch(() => {}));
    if (host.aside.size > 0) return JSON.parse(host.journal ?? '{}').isDisposable ? 'spare' : 'aside';
    return host.done.includes('erased') ? 'erased' : 'kept';
  };
  return { world, context, mysqld, host, recloner, fateOf };
}

const suspect = { suspects: [{ node: 3, why: 'it differs' }] };

test.each<[string, object, 'set-aside' | 'erase', string]>([
  // The last column has the fates in the order of CAUSES.
  ['is trusted', {}, 'set-aside', 'erased aside aside aside aside aside'],
  ['is trusted', {}, 'erase', 'erased aside aside erased erased erased'],
  ['is suspect', suspect, 'set-aside', 'aside aside aside aside aside aside'],
  ['differs from all others', { unlike: [1, 2] }, 'erase', 'kept kept kept kept kept kept'],
  ['has run DDL that is unproved', { unlikeIfStopped: [1, 2] }, 'set-aside', 'aside aside aside aside kept kept'],
  ['has written rows', { ownWrites: { redefined: [] } }, 'set-aside', 'erased aside aside aside kept aside'],
  [
    'has a table that was redefined',
    { ownWrites: { redefined: ['s.t'] } },
    'set-aside',
    'erased aside aside aside aside aside',
  ],
])('the data of a node that %s (%j, diverged_data = %s)', async (_, trust, setting, fates) => {
  const found = [];
  for (const cause of Object.values(CAUSES))
    found.push(await (await scene({ trust: { ...FULL_TRUST, ...trust } }, setting)).fateOf(cause));
  expect(found.join(' ')).toBe(fates);
});

test.each([
  [[], 0, 'erased'],
  [[], 1, 'kept'],
  [[T(1)], 0, 'kept'],
])('data counts as empty only without transactions and schemas: %#', async (executed, schemas, fate) => {
  const { mysqld, fateOf } = await scene({ trust: { ...FULL_TRUST, unlike: [1, 2] } }, 'set-aside', executed);
  vi.spyOn(mysqld.admin, 'work').mockResolvedValue([[{ schemas }]]);
  expect(await fateOf({ kind: 'behind' })).toBe(fate);
});

test.each([
  [false, 'aside'],
  [true, 'kept'],
])('errant transactions are named for the alarm (unlogged writes: %s)', async (isMarked, fate) => {
  const { mysqld, fateOf } = await scene({}, 'set-aside');
  if (isMarked) await mysqld.unlogged.write('a dump');
  const noted = vi.spyOn(mysqld.unlogged, 'noteErrant');
  expect([await fateOf({ kind: 'errant', gtids: T(9).gtid }), noted.mock.calls]).toEqual([fate, [[T(9).gtid]]]);
});

test('the data of a history that an operator gives up is set aside, and not as a spare', async () => {
  const { world, context, mysqld, host, recloner } = await scene({}, 'erase');
  const setAside = vi.spyOn(host, 'setAside');
  mysqld.child = null;
  await world.done(recloner.setHistoryAside(context));
  expect([[...host.aside.values()], setAside.mock.calls[0]?.at(-1)]).toEqual([[[T(1).gtid]], false]);
});

test('no copy is made of a donor that lacks what the log has purged meanwhile', async () => {
  const shown = { purged: '' };
  const { host, fateOf } = await scene(shown, 'set-aside');
  const write = host.writeJournal.bind(host);
  vi.spyOn(host, 'writeJournal').mockImplementation((journal) => {
    if (journal.donor !== 0) shown.purged = T(3).gtid;
    return write(journal);
  });
  expect([await fateOf({ kind: 'damaged' }), shown.purged, host.done.includes('clone')]).toEqual([
    'aside',
    T(3).gtid,
    false,
  ]);
});
