import { crc32 } from 'node:zlib';
import { expect, test } from 'vitest';
import { becomeReplica } from '../../agent/recovery/recovery.ts';
import { promote } from '../../agent/roles/promotion.ts';
import type { AppendItem } from '../../binlogsvr/core/state/values.ts';
import { agentOf } from './scripted-agent.ts';
import { mastered, without } from './steps.ts';

const UUID = 'aaaaaaaa-0000-0000-0000-000000000001';

/*
 * A replica is elected while a batch has left a hole in its GTID set.
 *
 *      node 2 (replica)                                                      log
 *      has 1-17 and is attached                                              1-34
 *      commits 18-34 as one batch, under the GTID 34
 *      the master is gone: it is elected before it has closed the hole
 */
async function electedWithHole(): Promise<string> {
  const world = await mastered();
  const events = new Uint8Array(1);
  const items: AppendItem[] = [{ kind: 'file', name: 'binlog.000001', formatDescription: events, tellsXa: true }];
  for (let n = 1; n <= 34; n += 1) {
    items.push({ kind: 'part', gtid: `${UUID}:${n}`, first: true, last: true, crc: crc32(events), events });
  }
  const { epoch } = world.at(1).state;
  await world.done(world.at(1).propose({ kind: 'append', epoch, follows: 0, items }, 'data', 1000));
  await world.done(world.lease(1).fence(epoch, true, 1000));
  await world.until('all know', () => world.allApplied(world.at(1).state.appliedIndex));
  const { context, mysqld } = agentOf(world, 2);
  for (let n = 1; n <= 17; n += 1) mysqld.committed.add(`${UUID}:${n}`);
  mysqld.child = { pid: 9, startedAt: 0 };
  context.watch.begin(9, 0);
  await world.done(becomeReplica(context, "comparing mysqld's transactions with the log"));
  mysqld.committed.add(`${UUID}:34`);
  const executed = (await world.done(context.watch.probeNow()))?.gtidExecuted ?? '';
  expect(await world.done(world.lease(2).campaign(executed, epoch, 3000))).toMatchObject({ accepted: true });
  await world.done(context.views.refresh());
  await world.done(promote(context, epoch + 1, `${UUID}:1-34`, new AbortController().signal));
  expect(mysqld.writable).toBe(true);
  return mysqld.gtidExecuted;
}

test('a replica is elected with the holes of its batches open, and closes them before it takes writes', async () => {
  expect(await electedWithHole()).toBe(`${UUID}:1-34`);
});

test('without holes-are-closed-before-promotion the master never lists those transactions', async () => {
  without('holes-are-closed-before-promotion');
  expect(await electedWithHole()).toBe(`${UUID}:1-17:34`);
});
