/** Follows how far each node is proved while the nodes restart, are cloned, join and leave. It does no I/O. */
import type { NodeProof } from '../../base/check/check-state.ts';
import { type Attached, hasOtherData, recordedUpTo } from '../../base/check/proof.ts';

export type Records = Readonly<Record<string, NodeProof>>;

const NO_PROOF: NodeProof = { upTo: 0, attachId: 0, clonedAt: 0 };

/** The records of an earlier master hold only as far as this master was proved itself. */
export function takenOver(records: Records, self: number): Records {
  const own = records[self] ?? NO_PROOF;
  const others = Object.entries(records).map(([id, each]) => [id, { ...each, upTo: Math.min(each.upTo, own.upTo) }]);
  return { ...Object.fromEntries(others), [self]: own };
}

/**
 * A clone is proved as far as its donor. Its mysqld then says from where it applies the log by itself, which also shows
 * if the copy is older than the donor's present data. `end` is the end of the log.
 */
export function withClone(records: Records, node: number, donor: number, end: number): Records {
  const { upTo, clonedAt } = records[donor] ?? NO_PROOF;
  return { ...records, [node]: { upTo, attachId: 0, clonedAt: end, beganAt: clonedAt } };
}

/** What a start shows about a node's data: it has lost nothing, or some statements, or it is other data altogether. */
export type Loss = 'none' | 'some' | 'all';

export function lossOf(record: NodeProof | undefined, attached: Attached): Loss {
  if (record === undefined || record.attachId === attached.id) return 'none';
  if (hasOtherData(record, attached)) return 'all';
  return recordedUpTo(record, attached) < record.upTo ? 'some' : 'none';
}

/** A former master applies what it has lost as any replica does, so it no longer stands for what it wrote. */
export function withStart(records: Records, node: number, attached: Attached, loss: Loss, end: number): Records {
  const record = records[node] ?? NO_PROOF;
  if (record.attachId === attached.id) return records;
  const isFirst = record.attachId === 0 || loss === 'all';
  // A clone has ended before its first start. The node may have written as master since.
  const lostUpTo = attached.ledFrom || end;
  const clonedAt = record.attachId === 0 ? Math.min(record.clonedAt, lostUpTo) : record.clonedAt;
  // Data that begins empty replays the log, so only the end of the log tells it from an older data directory.
  const beganAt = attached.position || lostUpTo;
  const started: NodeProof = {
    upTo: loss === 'all' ? 0 : recordedUpTo(record, attached),
    attachId: attached.id,
    clonedAt: loss === 'none' ? clonedAt : lostUpTo,
    beganAt: isFirst ? beganAt : record.beganAt,
  };
  return { ...records, [node]: started };
}

export const withMembers = (records: Records, members: readonly number[]): Records =>
  Object.fromEntries(Object.entries(records).filter(([id]) => members.includes(Number(id))));
