import { delay } from '../../base/async.ts';
import { PhxError, reasonOf } from '../../base/errors.ts';
import type { Clock } from '../../base/ports.ts';
import { GtidSet } from '../../mysql/gtid/gtid-set.ts';
import type { NodeToolClient } from '../../proto/binlogsvr-types.ts';
import type { NodeReader } from './node-reader.ts';

/** Clients' commits wait as long as the master comes to rest: some ms. Then the server ends it. */
const MASTER_MS_MAX = 800;
/** A slave may be a little behind. */
const REPLICA_MS_MAX = 12_000;
const CALL_MS = 3_000;
const POLL_MS = 2;

export type Held = Readonly<{ reader: NodeReader; client: NodeToolClient }>;
/** What a snapshot needs of them. */
type Holds = Readonly<{
  reader: Pick<NodeReader, 'node' | 'executed' | 'snapshot'>;
  client: Pick<NodeToolClient, 'hold' | 'endHold'>;
}>;

/**
 * Lets every reader see its node's tables as they are after exactly the same GTIDs. Resolves to these.
 *
 *   master    hold appends: sync ships nothing new, what it has shipped is acked
 *             ──► place N of the log, GTIDs G
 *   slaves    hold the dump at N
 *   master    gtid_executed = G ──► snapshot ──► gtid_executed = G still ──► end of the hold
 *   slaves    gtid_executed = G (each when it gets there) ──► snapshot ──► end of the hold
 *
 * It is exact on a master as no commit becomes visible before it is acked, and on a slave as it executes nothing it was not sent;
 * InnoDB makes a commit visible before MySQL counts its GTID as executed, so a set that equals G leaves nothing half done. No table is
 * locked, no replication stopped and nothing written: pt-table-checksum's way (a checksum statement that each replica executes in its
 * place) needs statement-based logging, which is off here, and START REPLICA UNTIL would stop what the agent starts again.
 * @throws PhxError BUSY if it did not come about this time
 */
export async function takeSnapshots(
  master: Holds,
  slaves: readonly Holds[],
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
      throw new PhxError('BUSY', `hold node ${reader.node}: it ended by itself`);
  };
  const atRest = async (reader: Holds['reader'], ms: number): Promise<void> => {
    const until = clock.now() + ms;
    for (;;) {
      const executed = GtidSet.parse(await reader.executed());
      if (executed.equals(gtids)) break;
      if (!executed.isSubsetOf(gtids)) throw new PhxError('BUSY', `hold node ${reader.node}: it has gone on`);
      if (clock.now() > until) throw new PhxError('BUSY', `hold node ${reader.node}: it is behind`);
      await delay(clock, POLL_MS);
    }
    await reader.snapshot();
    if (!GtidSet.parse(await reader.executed()).equals(gtids)) {
      throw new PhxError('BUSY', `hold node ${reader.node}: it has gone on`);
    }
  };
  try {
    try {
      const held = await Promise.allSettled(
        slaves.map(async (each) => {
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
