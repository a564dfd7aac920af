// Checks that the backup and the files of a restore belong to one history (history.ts).

import { PhxError } from '../../base/errors.ts';
import { ruleHolds } from '../../base/rules.ts';
import { formatGtid } from '../../mysql/gtid/gtid.ts';
import type { Archive, ArchiveFile } from './files.ts';
import { type Commits, transactionAt, unlessDamaged } from './history.ts';
import { isSameCommit, type Transaction } from './transactions.ts';

type Overlap = Readonly<{ file: ArchiveFile; other: ArchiveFile; transaction: Transaction }>;

/**
 * Two histories can get into one archive only if both clusters write at the same moment, and their files then overlap.
 * So wherever a file ends, all other files that have this position must have the same transaction there.
 */
export class OneHistory {
  readonly #archive: Archive;
  readonly #commits: Commits;
  /** For the end of each file that overlaps another, the files that have that position. */
  readonly #sharing = new Map<number, readonly ArchiveFile[]>();
  readonly #overlaps: Overlap[] = [];

  /** `files` are all files of the archive, sorted by their start. `commits` are those of the backup. */
  constructor(archive: Archive, files: readonly ArchiveFile[], commits: Commits) {
    this.#archive = archive;
    this.#commits = commits;
    let open: readonly ArchiveFile[] = [];
    for (const file of files) {
      open = [...open.filter(({ to }) => to > file.from), file];
      if (open.length === 1) continue;
      for (const end of open.map(({ to }) => to)) {
        this.#sharing.set(
          end,
          open.filter(({ to }) => to >= end),
        );
      }
    }
  }

  /** Takes each transaction that the restore reads. @throws PhxError DIVERGED */
  see(file: ArchiveFile, transaction: Transaction): void {
    const { gtid, position, commitUs } = transaction;
    for (const other of this.#sharing.get(position) ?? []) {
      if (other !== file) this.#overlaps.push({ file, other, transaction });
    }
    if ((this.#commits[formatGtid(gtid)] ?? commitUs) === commitUs) return;
    const hint = 'Choose a backup of the history that the archive holds, with --backup ID.';
    this.#refuse(`The backup and ${file.name}`, transaction, hint);
  }

  /** Looks at the last transaction of a file that the restore does not need, unless that file is damaged. */
  async seeEndOf(file: ArchiveFile, signal?: AbortSignal): Promise<void> {
    const last = await transactionAt(this.#archive, file, file.to, signal).catch(unlessDamaged);
    if (last !== null) this.see(file, last);
  }

  /** A damaged file that the restore does not need is ignored. @throws PhxError DIVERGED */
  async compareOverlaps(signal?: AbortSignal): Promise<void> {
    for (const { file, other, transaction } of this.#overlaps) {
      const found = await transactionAt(this.#archive, other, transaction.position, signal).catch(unlessDamaged);
      if (found === null || isSameCommit(found, transaction)) continue;
      const hint = 'Move the files of the unwanted cluster away, or restore to a point before these files.';
      this.#refuse(`${file.name} and ${other.name}`, transaction, hint);
    }
  }

  #refuse(pieces: string, { gtid }: Transaction, hint: string): void {
    if (!ruleHolds('a-restore-has-one-history')) return;
    const { url } = this.#archive.target;
    throw new PhxError(
      'DIVERGED',
      `${pieces} in ${url} belong to two histories, which differ in ${formatGtid(gtid)}.`,
      {
        hint: `A cluster and a copy of it, or one that was rolled back, have both written there. ${hint}`,
      },
    );
  }
}
