/** Opens a snapshot on every node at exactly the same GTID set. */

import { delay } from '../base/async.ts';
import type { Subject } from '../base/check/check-state.ts';
import type { Damage } from '../base/check/damage.ts';
import { PhxError, reasonOf } from '../base/errors.ts';
import type { Clock } from '../base/ports.ts';
import { batchHoles } from '../mysql/gtid/batch-gtids.ts';
import { GtidSet } from '../mysql/gtid/gtid-set.ts';
import type { AdminClient, HoldReply } from '../proto/binlogsvr-types.ts';
import type { NodeReader } from './node-reader.ts';

const CALL_MS = 3_000;
/** The other replicas stand still while one is slow to answer. */
const FIRST_CALL_MS = 500;
const POLL_MS = { master: 1, replica: 20 } as const;

/** The part of a node that a snapshot needs. */
export type Holds = Readonly<{
  reader: Pick<NodeReader, 'node' | 'executed' | 'snapshot'>;
  client: Pick<AdminClient, 'hold' | 'endHold'>;
}>;

/** Each node ends its hold by itself after this time, whatever becomes of the caller. */
export type HoldLimits = Readonly<{ masterMs: number; replicaMs: number }>;

export type Taken = Readonly<{
  gtids: GtidSet;
  /** Commits have waited for at most this long. */
  masterHeldMs: number;
  /** The replicas that have no snapshot, with the reason. */
  missed: ReadonlyMap<number, string>;
}>;

/**
 * Lets every reader see its node's data as it is after the same GTIDs.
 *
 *   replicas  the dump server stops where it is
 *   master    sync sends nothing new, and what it has sent is acknowledged ──► log position N, GTID set G
 *   master    gtid_executed = G ──► snapshot ──► gtid_executed is still G ──► end of the hold
 *   replicas  the dump server goes on to N ──► each reaches G ──► snapshot ──► end of the hold
 *
 * So commits wait only for the master's own mysqld, however far away a replica is. This is exact on the master because
 * no commit is visible before its acknowledgement, and on a replica because it executes only what it was sent. InnoDB
 * makes a commit visible before MySQL lists its GTID, so nothing is half done at G. Nothing is written.
 * pt-table-checksum's method would need statement-based logging, and START REPLICA UNTIL would stop an applier that the
 * agent starts again.
 * @throws PhxError BUSY if the master has no snapshot, and whatever its reader throws
 */
export async function takeSnapshots(
  master: Holds,
  replicas: readonly Holds[],
  options: HoldLimits & Readonly<{ epoch: number; clock: Clock; pinned?: Subject | null }>,
): Promise<Taken> {
  const { epoch, clock, masterMs, replicaMs, pinned = null } = options;
  const ids = new Map<Holds, number>();
  const missed = new Map<number, string>();
  const onEach = (nodes: readonly Holds[], work: (node: Holds) => Promise<void>): Promise<unknown> =>
    Promise.all(
      nodes
        .filter(({ reader }) => !missed.has(reader.node))
        .map((node) => work(node).catch((error: unknown) => missed.set(node.reader.node, reasonOf(error)))),
    );
  const holdAt = async (node: Holds, { index, appendSeq }: Pick<HoldReply, 'index' | 'appendSeq'>): Promise<void> => {
    const request = { what: 'dump', epoch, index, appendSeq, ms: replicaMs, replaces: ids.get(node) ?? 0 } as const;
    ids.set(node, (await node.client.hold(request, index === 0 ? FIRST_CALL_MS : CALL_MS)).id);
  };
  const snapshotAt = async (node: Holds, gtids: GtidSet, until: number): Promise<void> => {
    const { reader, client } = node;
    const busy = (why: string): PhxError => new PhxError('BUSY', `hold node ${reader.node}: ${why}`);
    const isThere = (text: string): boolean => {
      const executed = GtidSet.parse(text);
      if (!executed.isSubsetOf(gtids)) throw busy('it is past the snapshot');
      // A replica has the members of a batch before its agent adds their GTIDs.
      return gtids.subtract(executed).isSubsetOf(node === master ? GtidSet.EMPTY : batchHoles(executed));
    };
    while (!isThere(await reader.executed())) {
      if (clock.now() > until) throw busy(node === master ? 'its commits did not finish in time' : 'it is behind');
      await delay(clock, node === master ? POLL_MS.master : POLL_MS.replica);
    }
    isThere(await reader.snapshot(pinned));
    const id = ids.get(node) ?? 0;
    ids.delete(node);
    if (!(await client.endHold({ id }, CALL_MS)).held) throw busy('the hold ended before the snapshot was taken');
  };
  try {
    await onEach(replicas, (node) => holdAt(node, { index: 0, appendSeq: 0 }));
    const began = clock.now();
    const place = await master.client.hold({ what: 'appends', ms: masterMs }, CALL_MS);
    ids.set(master, place.id);
    if (place.epoch !== epoch) throw new PhxError('BUSY', `hold node ${master.reader.node}: the master has changed`);
    const gtids = GtidSet.parse(place.gtidSet);
    // mysqld commits in groups. One that has missed the last append waits for the hold itself, so waiting on is useless.
    await snapshotAt(master, gtids, clock.now() + masterMs / 4);
    const masterHeldMs = clock.now() - began;
    await onEach(replicas, async (node) => {
      await holdAt(node, place);
      await snapshotAt(node, gtids, began + replicaMs);
    });
    return { gtids, masterHeldMs, missed };
  } finally {
    await Promise.allSettled([...ids].map(([{ client }, id]) => client.endHold({ id }, CALL_MS)));
  }
}

export type Limits = HoldLimits &
  Readonly<{
    /** The time limit of a statement that reads a table. */
    chunkMs: number;
    /** A node that is down, behind or hard to hold is waited for this long. Then the others are compared without it. */
    patienceMs: number;
    /** Only a command may set it. Such sessions count against max_connections, and could keep the agent and sync out. */
    triesAdminPort?: boolean;
  }>;

/** The limits of `phxsql verify`, which may run far from the master and reads a table without a key in one piece. */
export const COMMAND_LIMITS: Limits = {
  masterMs: 800,
  replicaMs: 12_000,
  chunkMs: 3_600_000,
  patienceMs: 60_000,
  triesAdminPort: true,
};

/** The sessions on the nodes that take part, with the master's first, and the reason for each node that does not. */
export type Opened = Readonly<{
  epoch: number;
  readers: readonly [NodeReader, ...NodeReader[]];
  leftOut: ReadonlyMap<number, string>;
  /** What each node reports that it cannot read. Reading that again could crash its mysqld. */
  damage?: ReadonlyMap<number, readonly Damage[]>;
}>;

/** All readers see the data after `gtids`. `beganAt` is a moment before any of them opened its snapshot. */
export type Snapshot = Opened & Readonly<{ gtids: GtidSet; beganAt: number; masterHeldMs: number }>;
