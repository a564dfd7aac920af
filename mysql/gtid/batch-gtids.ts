// Defines the shape of a batch, by which the holes that it leaves in a GTID set are recognised.

import { GtidSet } from './gtid-set.ts';

/*
 * This file recognises the holes that batched apply leaves in a GTID set.
 *
 * A replica commits a batch as one transaction, under the GTID of the last transaction in the batch. The other GTIDs
 * are a hole in its gtid_executed until the agent adds them, and a dump or a CLONE can copy that hole to another
 * server. Batches therefore have a fixed shape, so that their holes can be recognised from a GTID set alone:
 *
 *      a batch       one to eight blocks of one server's consecutive transactions
 *      block k       the numbers 17k + 1 to 17k + 17
 *      for example   uuid:1-34:68:85      holds the batches 35-68 and 69-85
 *
 * This shape is a stored format. Backups hold such sets, so every later release has to recognise it.
 */

/**
 * A server that commits out of order has at most one hole per applier worker. With up to 16 workers it can therefore
 * never show the 16 missing numbers of a block. The size is prime, so that the round numbers in a set that a person
 * wrote do not look like blocks.
 */
export const BLOCK_TRANSACTIONS = 17;
/** This is part of the shape by which every dump server recognises the hole of a batch, so all builds must agree on it. */
export const BATCH_TRANSACTIONS_MAX = 8 * BLOCK_TRANSACTIONS;

export const beginsBlock = (gno: number): boolean => gno % BLOCK_TRANSACTIONS === 1;
const endsBlock = (gno: number): boolean => gno % BLOCK_TRANSACTIONS === 0;

/**
 * Returns the holes in `set` that have the shape of a batch. It skips batches that committed under a GTID in `except`.
 */
export function batchHoles(set: GtidSet, except = GtidSet.EMPTY): GtidSet {
  const holes: string[] = [];
  for (const sid of set.sids().filter(isUntagged)) {
    const intervals = set.intervalsOf(sid);
    for (let i = 2; i < intervals.length; i += 2) {
      const first = (intervals[i - 1] as number) + 1;
      const last = intervals[i] as number;
      const isBatch = beginsBlock(first) && endsBlock(last) && last - first < BATCH_TRANSACTIONS_MAX;
      if (isBatch && !except.has(sid, last)) holes.push(`${sid}:${first}-${last - 1}`);
    }
  }
  return GtidSet.parse(holes.join(','));
}

/**
 * Returns the UUID that marks batches of the server `uuid`. On a replica outside the cluster, empty transactions close
 * a batch's hole, and the first of them destroys the hole's shape. So that replica first gets the empty transaction
 * `markerUuid(uuid):n`, which records that it holds the batch that committed as `uuid:n`.
 */
export function markerUuid(uuid: string): string {
  const shifted = (Number.parseInt(uuid.slice(0, 8), 16) + 0x3a7c_ba7c) >>> 0;
  return `${shifted.toString(16).padStart(8, '0')}${uuid.slice(8)}`;
}

/** Returns the GTIDs that `set` still lacks from the batches for which it has a marker. */
export function markedHoles(set: GtidSet): GtidSet {
  const batches: string[] = [];
  for (const uuid of set.sids().filter(isUntagged)) {
    for (const last of set.intervalsOf(markerUuid(uuid))) {
      if (!endsBlock(last) || !set.has(uuid, last)) continue;
      batches.push(`${uuid}:${Math.max(1, last - BATCH_TRANSACTIONS_MAX + 1)}-${last}`);
    }
  }
  return GtidSet.parse(batches.join(',')).subtract(set);
}

function isUntagged(sid: string): boolean {
  return !sid.includes(':');
}
