/**
 * The head of an archive is a small file that says how far the archive reaches and to which cluster it belongs. It is
 * written after the files that it names, so a reader can tell when the newest files are missing. A slow writer may set
 * it back, which only makes the next writer archive some transactions a second time.
 */

import * as z from 'zod';
import { PhxError } from '../../base/errors.ts';
import { ruleHolds } from '../../base/rules.ts';
import { GtidSet } from '../../mysql/gtid/gtid-set.ts';
import type { View } from '../../proto/binlogsvr-types.ts';
import { faultRecordSchema } from '../faults.ts';
import { changesSchema } from '../replay-settings.ts';
import { getPacked, putPacked } from '../target/packed.ts';
import { isMissingObject } from '../target/target.ts';
import { ARCHIVE_FOLDER, type Archive } from './files.ts';

export const ARCHIVE_FORMAT = 1;

/** The name does not depend on the key, so that a node with a missing or wrong key fails before it writes anything. */
const HEAD = `${ARCHIVE_FOLDER}head`;

const headSchema = z.object({
  format: z.literal(ARCHIVE_FORMAT),
  /** The store ids of the cluster's members. They identify the cluster: a restored one has none of them. */
  stores: z.array(z.string()),
  /** The log's GTID set at the end of the archive. */
  gtidSet: z.string(),
  /** The newest file, or '' if there is none yet. */
  lastFile: z.string(),
  /** The GTIDs that an operator has skipped. They may have been archived with their rows before that. */
  skipped: z.string(),
  /** The position at which the archive began, or went on after its last gap. An older backup cannot reach its end. */
  resumedAt: z.int().nonnegative(),
  /** Names the history as a data directory does (base/history/data-note.ts). Releases up to 0.4.0 leave it out. */
  note: z.string().optional(),
  /** The changes of the settings that the binlog does not record. Releases up to 0.4.0 leave them out. */
  settings: changesSchema.optional(),
  /** Where the nodes have differed. fault-files.ts keeps it too. Releases up to 0.5.0 leave it out. */
  faults: faultRecordSchema.optional(),
});

export type Head = Readonly<z.infer<typeof headSchema>>;

/** What the archive needs to know of a node's log. */
export type LogFacts = Pick<
  View,
  'gtidSet' | 'purged' | 'skipped' | 'members' | 'history' | 'appliedIndex' | 'faults'
> &
  Partial<Pick<View, 'agent'>>;

/** Returns null if the target has no archive. @throws PhxError STORE_CORRUPT, STORE_FORMAT, UNAVAILABLE */
export async function readHead({ target, key }: Archive, signal?: AbortSignal): Promise<Head | null> {
  let text: string;
  try {
    text = Buffer.concat(await Array.fromAsync(getPacked(target, HEAD, { key, signal }))).toString();
  } catch (error) {
    if (isMissingObject(error)) return null;
    throw error;
  }
  const { data } = headSchema.safeParse(JSON.parse(text));
  if (data !== undefined) return data;
  throw new PhxError('STORE_FORMAT', `The archive in ${target.url} does not have format ${ARCHIVE_FORMAT}.`, {
    hint: 'A newer release wrote it. Upgrade PhxSQL on this machine.',
  });
}

export async function writeHead({ target, key }: Archive, head: Head, signal?: AbortSignal): Promise<void> {
  await putPacked(target, HEAD, Buffer.from(`${JSON.stringify(head, null, 2)}\n`), { key, signal });
}

export const storesOf = ({ members = [] }: LogFacts): string[] => members.map(({ storeId }) => storeId).toSorted();

/**
 * Returns the archive's head, and creates it if the target has none.
 * @throws PhxError DIR_FOREIGN if the target belongs to another cluster
 */
export async function claimTarget(archive: Archive, log: LogFacts, signal?: AbortSignal): Promise<Head> {
  const stores = storesOf(log);
  if (stores.length === 0) throw new PhxError('UNAVAILABLE', 'The cluster has not finished its first start.');
  const head = await readHead(archive, signal);
  if (head === null) {
    const first: Head = { format: ARCHIVE_FORMAT, stores, gtidSet: '', lastFile: '', skipped: '', resumedAt: 0 };
    await writeHead(archive, first, signal);
    return first;
  }
  const [archived, logged] = [GtidSet.parse(head.gtidSet), GtidSet.parse(log.gtidSet)];
  const sameHistory = archived.isSubsetOf(logged) || logged.isSubsetOf(archived);
  const sameCluster = head.stores.some((store) => stores.includes(store));
  if ((sameHistory && sameCluster) || !ruleHolds('a-target-has-one-cluster')) return head;
  throw new PhxError('DIR_FOREIGN', `${archive.target.url} holds the backups of another cluster.`, {
    hint: 'Give this cluster a directory or prefix of its own. A restored cluster needs a new one too.',
  });
}
