/**
 * The stored format of a backup. Every later release has to read it (test/fixtures/backup-format-1).
 *
 *      backups/ID/data-000000.zst …   the files of the data directory, joined and cut into pieces of one size
 *      backups/ID/contents.json.zst   the names and sizes of those files, and the checksum of each piece
 *      backups/ID/manifest.json       what the backup holds; it is written last and never encrypted
 *
 * The first two are packed files (target/packed.ts). A folder without a manifest is not a backup.
 */

import { createHash, randomBytes } from 'node:crypto';
import * as z from 'zod';
import { PhxError } from '../base/errors.ts';
import { faultRecordSchema } from './faults.ts';
import { replaySettingsShape } from './replay-settings.ts';
import { systemZoneSchema } from './system-zone.ts';

export const BACKUP_FORMAT = 1;
export const BACKUPS = 'backups/';
export const MANIFEST = 'manifest.json';

const size = z.int().nonnegative();
/** `name` is relative to the backup's folder. */
const packedFile = z.object({ name: z.string().regex(/^\w[\w.-]*$/), bytes: size, sha256: z.string() });
const innerPath = z.string().refine((path) => path.split('/').every((part) => !['', '.', '..'].includes(part)));

const manifestSchema = z.object({
  format: z.literal(BACKUP_FORMAT),
  id: z.string(),
  cluster: z.string(),
  /** The node whose data was copied. */
  node: z.int(),
  /** Names the data that this node had, as a fault does (base/check/fault.ts). Releases up to 0.5.0 do not say. */
  cloneId: z.number().optional(),
  mysqlVersion: z.string(),
  startedAt: z.iso.datetime(),
  finishedAt: z.iso.datetime(),
  /** Exactly the transactions that the copy holds. A restore takes all others from the archive. */
  gtidSet: z.string(),
  /** The last commits in the copy, by which its history is known (archive/history.ts). Release 0.1.0 wrote none. */
  history: z
    .object({ version: z.literal(1), commits: z.record(z.string(), z.int()) })
    .optional()
    .catch(undefined),
  /** The transactions that an operator had skipped when the copy began. */
  skipped: z.string().optional(),
  /** Where the nodes had differed when the copy ended. It is absent if they never had, and up to release 0.5.0. */
  faults: faultRecordSchema.optional(),
  /** The scheduled events that the administrator had disabled. A replica's data marks all events as disabled. */
  disabledEvents: z.array(z.string()).readonly(),
  /** The log's GTID set when that list was read, which is just after the copy ended. */
  disabledEventsAt: z.string().optional(),
  /** The settings without which mysqld cannot open the data. */
  settings: z.object({
    lower_case_table_names: z.string(),
    innodb_page_size: z.string(),
    innodb_data_file_path: z.string(),
  }),
  ...replaySettingsShape,
  /** The zone of the host that took the backup. Releases up to 0.5.0 do not say. */
  systemZone: systemZoneSchema.optional(),
  /** Whether InnoDB had encrypted a tablespace, so that a restore needs MySQL's keyring. Older releases do not say. */
  needsKeyring: z.boolean().optional(),
  /** Null if the backup is not encrypted. */
  keyId: z.string().nullable(),
  dataBytes: size,
  /** The size of all the backup's files in the target, except the manifest. */
  storedBytes: size,
  contents: packedFile,
});

/** What a manifest says of the data, as opposed to the files that hold it. */
export const factsSchema = manifestSchema.omit({
  format: true,
  finishedAt: true,
  keyId: true,
  dataBytes: true,
  storedBytes: true,
  contents: true,
});

export const contentsSchema = z.object({
  folders: z.array(innerPath),
  /** In the order in which they are joined. */
  files: z.array(z.object({ path: innerPath, bytes: size })),
  pieceBytes: z.int().positive(),
  pieces: z.array(packedFile),
  /** An encrypted backup repeats them here, where they cannot be forged. Releases up to 0.5.0 do not. */
  facts: factsSchema.optional(),
});

export type Manifest = Readonly<z.infer<typeof manifestSchema>>;
export type Contents = Readonly<z.infer<typeof contentsSchema>>;

export const folderOf = (id: string): string => `${BACKUPS}${id}/`;

/** The name of a piece in its backup's folder, without the suffix of a packed file. */
export const pieceName = (index: number): string => `data-${String(index).padStart(6, '0')}`;

/** Such as 20260131T140000Z-3fa9. Ids sort by the time at which the backup began. */
export function newBackupId(wallMs: number): string {
  return `${new Date(wallMs).toISOString().replace(/[-:]|\.\d+/g, '')}-${randomBytes(2).toString('hex')}`;
}

export const isBackupId = (text: string): boolean => /^\d{8}T\d{6}Z-[0-9a-f]{4}$/.test(text);

const checksumOf = (fields: object): string => createHash('sha256').update(JSON.stringify(fields)).digest('hex');

export function manifestText(manifest: Manifest): string {
  return `${JSON.stringify({ ...manifest, checksum: checksumOf(manifest) }, null, 2)}\n`;
}

/**
 * Fields that a later release adds are ignored. `where` names the file in messages.
 * @throws PhxError STORE_CORRUPT, or STORE_FORMAT for a newer format
 */
export function parseManifest(text: string, id: string, where: string): Manifest {
  const damaged = (why: string): PhxError => new PhxError('STORE_CORRUPT', `${where} is damaged: ${why}.`);
  let stored: Record<string, unknown>;
  try {
    stored = { ...JSON.parse(text) };
  } catch {
    throw damaged('it is not JSON');
  }
  const { checksum, ...fields } = stored;
  if (checksum !== checksumOf(fields)) throw damaged('its checksum is wrong');
  if (Number(fields['format']) > BACKUP_FORMAT) {
    const message = `${where} has format ${fields['format']}, but this release knows only format ${BACKUP_FORMAT}.`;
    throw new PhxError('STORE_FORMAT', message, { hint: 'Use the release of phxsql that wrote it, or a later one.' });
  }
  const { data } = manifestSchema.safeParse(fields);
  if (data === undefined) throw damaged('it is not a manifest');
  if (data.id !== id) throw damaged(`it belongs to backup ${data.id}`);
  return data;
}
