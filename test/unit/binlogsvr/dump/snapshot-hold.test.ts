// Holding the stream of a node's own mysqld for a snapshot.

import { expect, test } from 'vitest';
import { silentLogger } from '../../../../base/ports.ts';
import { switchOff } from '../../../../base/rules.ts';
import { DumpFeed } from '../../../../binlogsvr/dump/feed.ts';
import { SnapshotHold } from '../../../../binlogsvr/dump/snapshot-hold.ts';
import { GtidSet } from '../../../../mysql/gtid/gtid-set.ts';
import { SNAPSHOT_HOLD_MS } from '../../../../mysql/source/relay-interface.ts';
import { RowLog, range, unitsOf } from './row-log.ts';

const LAST_CANDIDATE_MS = 1000;

/** A replica whose mysqld gets batches. It is held after 40 transactions, and the log has 20 more. */
async function heldReplica() {
  const log = await RowLog.make();
  const cluster = { hasMaster: true, hasOtherCandidate: true };
  const { clock } = log;
  const hold = new SnapshotHold({
    self: 2,
    source: log,
    cluster: () => cluster,
    lastCandidateMs: LAST_CANDIDATE_MS,
    clock,
  });
  const options = { serverId: 9, crc: true, clock, log: silentLogger, batches: { waiting: () => 'nobody' as const } };
  const feed = await DumpFeed.open(hold.source, { kind: 'gtid', has: GtidSet.EMPTY }, options);
  const ask = (step: string, id = 1): Promise<number> => hold.request({ step, id, instance: 0 });
  await log.commit(40);
  expect(await ask('take')).toBe(log.state.appliedIndex);
  await log.commit(20);
  /** Reads twice, because an incomplete block is sent only after a silence. */
  const sent = async (): Promise<number[]> => {
    const units = await unitsOf(feed);
    await clock.pass(200);
    return [...units, ...(await unitsOf(feed))].flatMap(({ rows }) => rows);
  };
  return { clock, cluster, ask, sent };
}

test('the mysqld gets everything up to the position, and the rest after the release', async () => {
  const { ask, sent } = await heldReplica();
  expect(await sent()).toEqual(range(1, 40));
  await expect(ask('take', 2)).rejects.toMatchObject({ code: 'BUSY' });
  await ask('end');
  expect(await sent()).toEqual(range(41, 60));
});

test('without the rule read-lock-holds-the-replica, it runs past the position', async () => {
  const on = switchOff('read-lock-holds-the-replica');
  try {
    expect(await (await heldReplica()).sent()).toEqual(range(1, 60));
  } finally {
    on();
  }
});

test('a hold lasts while it is renewed, also without a master, and then ends by itself', async () => {
  const { clock, cluster, ask, sent } = await heldReplica();
  cluster.hasMaster = false;
  for (let i = 0; i < 3; i += 1) {
    await clock.pass(SNAPSHOT_HOLD_MS - 100);
    await ask('renew');
  }
  await clock.pass(SNAPSHOT_HOLD_MS + 100);
  expect(await sent()).toEqual(range(1, 60));
  await expect(ask('end')).rejects.toThrow('not renewed');
});

test('the last candidate is held for a short time only, and not at all while there is no master', async () => {
  const first = await heldReplica();
  first.cluster.hasOtherCandidate = false;
  await first.clock.pass(LAST_CANDIDATE_MS - 100);
  await first.ask('renew');
  await first.clock.pass(200);
  await expect(first.ask('renew')).rejects.toThrow(
    /the last node that could become master.* start any node that is down, or raise kill_blockers_after_ms/,
  );
  const second = await heldReplica();
  Object.assign(second.cluster, { hasMaster: false, hasOtherCandidate: false });
  await expect(second.ask('end')).rejects.toMatchObject({
    code: 'CANCELLED',
    message: expect.stringContaining('try again when the cluster has a master'),
  });
});
