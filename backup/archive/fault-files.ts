/**
 * Keeps each record of faults in a file of its own, besides the head. A slow writer can set the head back, and an older
 * release drops what it does not know from it. Neither touches these files, whose names give their order.
 */

import { PhxError } from '../../base/errors.ts';
import { type FaultRecord, faultRecordSchema, newestRecord } from '../faults.ts';
import { getPacked, packedSuffix, putPacked } from '../target/packed.ts';
import { ARCHIVE_FOLDER, type Archive, digits } from './files.ts';

const FOLDER = `${ARCHIVE_FOLDER}faults/`;
const NAME = /\/(\d{16})\.json\.zst(?:\.enc)?$/;

export async function writeFaults({ target, key }: Archive, record: FaultRecord, signal?: AbortSignal): Promise<void> {
  const name = `${FOLDER}${digits(record.index)}.json${packedSuffix(key)}`;
  await putPacked(target, name, Buffer.from(`${JSON.stringify(record, null, 2)}\n`), { key, signal });
}

/**
 * Returns the newest record among these files and `known`, which are those of the manifests and the head. It needs the
 * key only if a file is the newest. @throws PhxError STORE_CORRUPT, CONFIG_INVALID for a missing or wrong key
 */
export async function readFaults(
  { target, key }: Archive,
  known: readonly (FaultRecord | undefined)[],
  signal?: AbortSignal,
): Promise<FaultRecord | undefined> {
  const newest = newestRecord(known);
  const { name } = (await target.list(FOLDER, signal)).findLast((object) => NAME.test(object.name)) ?? {};
  if (name === undefined || Number(NAME.exec(name)?.[1]) <= (newest?.index ?? -1)) return newest;
  const text = Buffer.concat(await Array.fromAsync(getPacked(target, name, { key, signal }))).toString();
  const { data } = faultRecordSchema.safeParse(await Promise.try(JSON.parse, text).catch(() => null));
  if (data !== undefined) return data;
  throw new PhxError('STORE_CORRUPT', `${target.url}/${name} is damaged: it is not a list of faults.`);
}
