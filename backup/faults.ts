/** Says which of the cluster's faults (base/check/fault.ts) spoil a backup or a restore. It does no I/O. */

import { isDeepStrictEqual } from 'node:util';
import * as z from 'zod';
import { type Fault, holdsWrongData, replaysFault } from '../base/check/fault.ts';
import { GtidSet } from '../mysql/gtid/gtid-set.ts';
import type { View } from '../proto/binlogsvr-types.ts';

const faultSchema = z.object({
  tables: z.array(z.string()).readonly(),
  after: z.number(),
  upTo: z.number(),
  wrong: z.array(z.object({ node: z.int(), cloneId: z.number(), until: z.number() })).readonly(),
  isActive: z.boolean(),
});

/**
 * A stored format. It holds all faults that the cluster knew of when it had applied its log up to `index`. The cluster
 * forgets none, but it does narrow one that has ended, so a later record replaces an earlier one.
 */
export const faultRecordSchema = z.object({ index: z.int().nonnegative(), list: z.array(faultSchema).readonly() });

export type FaultRecord = Readonly<z.infer<typeof faultRecordSchema>>;
export type FaultView = Pick<View, 'appliedIndex' | 'faults'>;

/** Returns undefined if the nodes have never differed. */
export const faultRecordOf = ({ appliedIndex: index, faults }: FaultView): FaultRecord | undefined =>
  faults?.list.length ? faultRecordSchema.parse({ index, list: faults.list }) : undefined;

export const newestRecord = (records: readonly (FaultRecord | undefined)[]): FaultRecord | undefined =>
  records
    .filter((record) => record !== undefined)
    .sort((a, b) => a.index - b.index)
    .at(-1);

/** Returns the node's record if it is later than `stored`, and says something else. */
export function newFaults(stored: FaultRecord | undefined, view: FaultView): FaultRecord | undefined {
  const own = faultRecordOf(view);
  return own && own.index > (stored?.index ?? -1) && !isDeepStrictEqual(own.list, stored?.list) ? own : undefined;
}

/** What a manifest says of the data that was copied. */
export type Copied = Readonly<{ node: number; cloneId?: number | undefined; gtidSet: string }>;

/** It is too low by the XA transactions that were prepared. A fault that is missed for that counts as replayed instead. */
export const positionOfBackup = ({ gtidSet }: Pick<Copied, 'gtidSet'>): number => GtidSet.parse(gtidSet).count();

/** The faults whose wrong data the backup may hold. */
export const faultsInBackup = (faults: readonly Fault[], backup: Copied): readonly Fault[] =>
  faults.filter((fault) => holdsWrongData(fault, { ...backup, position: positionOfBackup(backup) }));

/** The faults that a restore from this backup up to the position `to` may have. */
export const faultsInRestore = (faults: readonly Fault[], backup: Copied, to: number): readonly Fault[] =>
  faults.filter(
    (fault) => faultsInBackup([fault], backup).length > 0 || replaysFault(fault, positionOfBackup(backup), to),
  );
