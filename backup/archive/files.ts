/**
 * Names and lists the files of the log archive.
 *
 * The log is one sequence of transactions, so the number of GTIDs before a transaction is the same on every node and
 * under every master. That number is a *position*. A file's name gives the positions at its start and at its end, and
 * the latest commit time in it:
 *
 *      archive/0000000000001200-0000000000001450-20260131T140005Z.binlog.zst
 *
 * Two nodes may archive the same transactions. Their files then overlap, and a reader skips what it has already seen.
 */
import { allowingUnencrypted, type BackupKey } from '../target/encryption.ts';
import { packedSuffix } from '../target/packed.ts';
import type { Target } from '../target/target.ts';

/** A target, and the key with which its files are encrypted. */
export type Archive = Readonly<{ target: Target; key: BackupKey | null }>;

/** For a reader that only compares or prunes files, and passes nothing of them on. */
export const forComparing = (archive: Archive): Archive => ({ ...archive, key: allowingUnencrypted(archive.key) });

/** A file holds the transactions after position `from`, up to position `to`. None committed after `untilMs`. */
export type ArchiveFile = Readonly<{ name: string; from: number; to: number; untilMs: number; bytes: number }>;

export const ARCHIVE_FOLDER = 'archive/';

const NAME = /^archive\/(\d{16})-(\d{16})-(\d{4})(\d\d)(\d\d)T(\d\d)(\d\d)(\d\d)Z\.binlog\.zst(?:\.enc)?$/;

export const digits = (position: number): string => String(position).padStart(16, '0');

/** The beginning of the name of a file that starts at `from`. */
export const namePrefix = (from: number): string => `${ARCHIVE_FOLDER}${digits(from)}-`;

export function fileName({ key }: Pick<Archive, 'key'>, from: number, to: number, commitMs: number): string {
  const time = new Date(commitMs).toISOString().replaceAll(/[-:]|\.\d+/g, '');
  return `${namePrefix(from)}${digits(to)}-${time}.binlog${packedSuffix(key)}`;
}

/** Returns null if no file of the archive can have this name. */
export function fileNamed(name: string, bytes = 0): ArchiveFile | null {
  const [, from, to, year, month, day, hour, minute, second] = NAME.exec(name) ?? [];
  if (from === undefined) return null;
  const untilMs = Date.parse(`${year}-${month}-${day}T${hour}:${minute}:${second}.999Z`);
  return { name, from: Number(from), to: Number(to), untilMs, bytes };
}

/** Returns the archive's files in the order of their names, and ignores any other object. */
export async function listFiles({ target }: Pick<Archive, 'target'>): Promise<readonly ArchiveFile[]> {
  return (await target.list(ARCHIVE_FOLDER)).flatMap(({ name, bytes }) => fileNamed(name, bytes) ?? []);
}

/** Leaves out every file whose transactions are all in other files. In the result, `from` and `to` both increase. */
export function withoutDuplicates(files: readonly ArchiveFile[]): readonly ArchiveFile[] {
  const kept: ArchiveFile[] = [];
  for (const file of files.toSorted((a, b) => a.from - b.from || b.to - a.to)) {
    if (file.to <= (kept.at(-1)?.to ?? -1)) continue;
    if (file.from <= (kept.at(-2)?.to ?? -1)) kept.pop();
    kept.push(file);
  }
  return kept;
}
