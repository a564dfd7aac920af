/** Follows how far each node is proved while the nodes restart, are cloned, join and leave. It does no I/O. */
import type { NodeProof, ProofState } from '../../base/check/check-state.ts';
import { type Attached, recordedUpTo } from '../../base/check/proof.ts';

export type Records = Readonly<Record<string, NodeProof>>;

const NO_PROOF: NodeProof = { upTo: 0, attachId: 0, clonedAt: 0 };

/** The records of an earlier master hold only as far as this master was proved itself. */
export function takenOver(proof: ProofState | undefined, self: number, attached?: Attached | null): Records {
  const own = recordedUpTo(proof, self, attached);
  const others = Object.entries(proof?.nodes ?? {}).map(([id, each]) => [
    id,
    { ...each, upTo: Math.min(each.upTo, own) },
  ]);
  return { ...Object.fromEntries(others), [self]: { ...NO_PROOF, ...proof?.nodes[self], attachId: attached?.id ?? 0 } };
}

/** A clone is proved as far as its donor. Its mysqld then says from where it applies the log by itself. */
export const withClone = (records: Records, node: number, donor: number, position: number): Records => ({
  ...records,
  [node]: { upTo: records[donor]?.upTo ?? 0, attachId: 0, clonedAt: position },
});

export function withStart(records: Records, node: number, attached: Attached): Records {
  if (records[node]?.attachId === attached.id) return records;
  const upTo = recordedUpTo({ nodes: records }, node, attached);
  return { ...records, [node]: { ...NO_PROOF, ...records[node], upTo, attachId: attached.id } };
}

export const withMembers = (records: Records, members: readonly number[]): Records =>
  Object.fromEntries(Object.entries(records).filter(([id]) => members.includes(Number(id))));
