/** Opens a snapshot on every node at exactly the same GTID set. */
import { delay } from '../../base/async.ts';
import { PhxError, reasonOf } from '../../base/errors.ts';
import type { Clock } from '../../base/ports.ts';
import { GtidSet } from '../../mysql/gtid/gtid-set.ts';
import type { NodeToolClient } from '../../proto/binlogsvr-types.ts';
import type { NodeReader } from './node-reader.ts';

/** Commits wait while the master is held, usually for a few milliseconds. After this time the server ends the hold. */
const MASTER_MS_MAX = 800;
/** A replica may need some time to catch up. */
const REPLICA_MS_MAX = 12_000;
const CALL_MS = 3_000;
const POLL_MS = 2;

export type Held = Readonly<{ reader: NodeReader; client: NodeToolClient }>;
/** The part of `Held` that a snapshot needs. */
type Holds = Readonly<{
  reader: Pick<NodeReader, 'node' | 'executed' | 'snapshot'>;
  client: Pick<NodeToolClient, 'hold' | 'endHold'>;
}>;

/**
 * Lets every reader see its node's tables as they are after the same GTIDs, and returns that set.
 *
 *   master    sync sends nothing new, and what it has sent is acknowledged ──► log position N, GTID set G
 *   replicas  the dump server stops at N
 *   master    gtid_executed = G ──► snapshot ──► gtid_executed is still G ──► end of the hold
 *   replicas  each reaches G ──► snapshot ──► end of the hold
 *
 * This is exact on the master because no commit is visible before its acknowledgement, and on a replica because it
 * executes only what it was sent. InnoDB makes a commit visible before MySQL lists its GTID, so nothing is half done at
 * G. No table is locked and nothing is written. pt-table-checksum's method would need statement-based logging, and
 * START REPLICA UNTIL would stop an applier that the agent starts again.
 * @throws PhxError BUSY if this attempt failed
 */
export async function takeSnapshots(
  master: Holds,
  replicas: readonly Holds[],
  clock: Clock,
): Promise<Readonly<{ gtids: string; masterHeldMs: number }>> {
  const began = clock.now();
  const place = await master.client.hold({ what: 'appends', ms: MASTER_MS_MAX }, CALL_MS);
  const { epoch, index, appendSeq } = place;
  const gtids = GtidSet.parse(place.gtidSet);
  const holds: { held: Holds; id: number }[] = [];
  let masterHeldMs = 0;
  const end = async ({ reader, client }: Holds, id: number): Promise<void> => {
    if (!(await client.endHold(id, CALL_MS)))
      throw new PhxError('BUSY', `hold node ${reader.node}: the hold ended before the snapshot was taken`);
  };
  const atRest = async (reader: Holds['reader'], ms: number): Promise<void> => {
    const until = clock.now() + ms;
    for (;;) {
      const executed = GtidSet.parse(await reader.executed());
      if (executed.equals(gtids)) break;
      if (!executed.isSubsetOf(gtids)) throw new PhxError('BUSY', `hold node ${reader.node}: it is past the snapshot`);
      if (clock.now() > until) throw new PhxError('BUSY', `hold node ${reader.node}: it is behind`);
      await delay(clock, POLL_MS);
    }
    await reader.snapshot();
    if (!GtidSet.parse(await reader.executed()).equals(gtids)) {
      throw new PhxError('BUSY', `hold node ${reader.node}: it is past the snapshot`);
    }
  };
  try {
    try {
      const held = await Promise.allSettled(
        replicas.map(async (each) => {
          const { id } = await each.client.hold({ what: 'dump', epoch, index, appendSeq, ms: REPLICA_MS_MAX }, CALL_MS);
          holds.push({ held: each, id });
        }),
      );
      for (const each of held) if (each.status === 'rejected') throw each.reason;
      await atRest(master.reader, MASTER_MS_MAX);
    } finally {
      masterHeldMs = clock.now() - began;
      await end(master, place.id);
    }
    const seen = await Promise.allSettled(
      [...holds].map(async (hold) => {
        await atRest(hold.held.reader, REPLICA_MS_MAX);
        holds.splice(holds.indexOf(hold), 1);
        await end(hold.held, hold.id);
      }),
    );
    for (const each of seen) if (each.status === 'rejected') throw each.reason;
  } catch (error) {
    if (error instanceof PhxError && error.code !== 'BUSY') throw new PhxError('BUSY', reasonOf(error));
    throw error;
  } finally {
    await Promise.allSettled(holds.map(({ held, id }) => held.client.endHold(id, CALL_MS)));
  }
  return { gtids: place.gtidSet, masterHeldMs };
}
