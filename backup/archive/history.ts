/**
 * Tells two histories apart that have the same GTIDs. They arise when a cluster is copied, or rolled back to a snapshot.
 *
 * A transaction is recognised by its GTID and the microsecond of its commit. Two histories never meet again once they
 * have parted, so they are the same up to a position if they have the same transaction there.
 */
import { PhxError } from '../../base/errors.ts';
import { noteFromText } from '../../base/history/data-note.ts';
import { diverge } from '../../base/history/lineage.ts';
import { ruleHolds } from '../../base/rules.ts';
import { isGtidEvent, parseGtidEvent } from '../../mysql/binlog/binlog-event.ts';
import { typeOfEvent } from '../../mysql/binlog/row-transaction.ts';
import { formatGtid, type Gtid, parseGtid, sidOf } from '../../mysql/gtid/gtid.ts';
import { GtidSet } from '../../mysql/gtid/gtid-set.ts';
import { lineageIn } from '../../proto/view-history.ts';
import { type Archive, type ArchiveFile, fileNamed, forComparing, listFiles, withoutDuplicates } from './files.ts';
import type { Head, LogFacts } from './head.ts';
import { readFiles } from './read-files.ts';
import type { Transaction } from './transactions.ts';

/** A node's log. `eventsAfter` yields the events of the transactions that are not in a GTID set. */
export type Log = Readonly<{ view: LogFacts; eventsAfter: (has: GtidSet) => AsyncIterable<Buffer[]> }>;

/** The time of each commit in microseconds, by GTID. */
export type Commits = Readonly<Record<string, number>>;

/** Returns the last commit of each server in `held`, as far as the log still has them. */
export async function lastCommits(log: Log, held: GtidSet): Promise<Commits> {
  const commits: Record<string, number> = {};
  for (const sid of held.sids()) {
    const gtid = `${sid}:${held.intervalsOf(sid).at(-1)}`;
    const commitUs = await commitInLog(log, parseGtid(gtid));
    if (commitUs !== null) commits[gtid] = commitUs;
  }
  return commits;
}

/**
 * Compares the last transaction that both the archive and the log reach. If one of them no longer has it, this compares
 * the head's note with the log's marks, and returns false. @throws PhxError DIR_FOREIGN
 */
export async function requireHistoryOfArchive(
  archive: Archive,
  head: Head,
  log: Log,
  signal?: AbortSignal,
): Promise<boolean> {
  if (await requireLastTransaction(archive, head, log, signal)) return true;
  const note = noteFromText(head.note ?? '');
  if (note === null || !diverge(note, lineageIn(log.view)) || !ruleHolds('a-target-has-one-history')) return false;
  throw anotherHistory(archive.target.url, 'it was written by a cluster with other changes of master');
}

async function requireLastTransaction(archive: Archive, head: Head, log: Log, signal?: AbortSignal): Promise<boolean> {
  const logged = GtidSet.parse(log.view.gtidSet);
  const position = Math.min(GtidSet.parse(head.gtidSet).count(), logged.count());
  const newest = fileNamed(head.lastFile);
  if (newest === null) return false;
  const holds = ({ from, to }: ArchiveFile): boolean => from < position && position <= to;
  const file = position > newest.from ? newest : withoutDuplicates(await listFiles(archive)).find(holds);
  if (file === undefined || !holds(file)) return false;
  // A restore reports a file that is missing or damaged. That must not keep later transactions out of the archive.
  const archived = await transactionAt(archive, file, position, signal).catch(unlessDamaged);
  return archived !== null && (await requireCommit(archive, log, archived.gtid, archived.commitUs));
}

/**
 * A node may be behind the archive, but its cluster cannot be. `committed` returns the GTIDs of all commits until after
 * `head` was read, or null if there is no majority to confirm them. @throws PhxError DIR_FOREIGN
 */
export async function requireArchiveCommitted(
  { target }: Archive,
  head: Pick<Head, 'gtidSet'>,
  view: LogFacts,
  committed: () => Promise<Pick<LogFacts, 'gtidSet'> | null>,
): Promise<void> {
  const archived = GtidSet.parse(head.gtidSet);
  if (archived.isSubsetOf(GtidSet.parse(view.gtidSet)) || !ruleHolds('a-target-has-one-history')) return;
  const lacking = archived.subtract(GtidSet.parse((await committed())?.gtidSet ?? head.gtidSet));
  if (!lacking.isEmpty) throw anotherHistory(target.url, `its ${lacking} is not in this cluster`);
}

/**
 * Compares a backup's commits that lie beyond the archive, which decides for all others. `isCurrent` says that the log
 * holds all that the cluster has committed. @throws PhxError DIR_FOREIGN
 */
export async function requireHistoryOfBackup(
  archive: Archive,
  head: Pick<Head, 'gtidSet'>,
  commits: Commits,
  log: Log,
  isCurrent: boolean,
): Promise<void> {
  const logged = GtidSet.parse(log.view.gtidSet);
  for (const [gtid, commitUs] of Object.entries(commits)) {
    if (GtidSet.parse(head.gtidSet).contains(gtid)) continue;
    if (isCurrent || logged.contains(gtid)) await requireCommit(archive, log, parseGtid(gtid), commitUs);
  }
}

/** Returns false if the log has purged the transaction. */
async function requireCommit({ target }: Archive, log: Log, gtid: Gtid, commitUs: number): Promise<boolean> {
  const isLogged = GtidSet.parse(log.view.gtidSet).contains(gtid);
  const loggedUs = await commitInLog(log, gtid);
  const isSame = isLogged && (loggedUs ?? commitUs) === commitUs;
  if (isSame || !ruleHolds('a-target-has-one-history')) return loggedUs !== null;
  const how = isLogged ? 'is another transaction in this cluster' : 'is not in this cluster';
  throw anotherHistory(target.url, `its ${formatGtid(gtid)} ${how}`);
}

export function anotherHistory(url: string, evidence: string): PhxError {
  return new PhxError('DIR_FOREIGN', `${url} holds another history: ${evidence}.`, {
    hint: 'This cluster was copied or rolled back, or a copy of it writes there too. Give it a new directory or prefix, with `phxsql config set backup.target=NEW` or --to NEW.',
  });
}

/** Returns null if the log does not have the transaction, or has purged it. */
async function commitInLog({ view, eventsAfter }: Log, gtid: Gtid): Promise<number | null> {
  const logged = GtidSet.parse(view.gtidSet);
  if (!logged.contains(gtid) || GtidSet.parse(view.purged).contains(gtid)) return null;
  const sid = sidOf(gtid);
  const fromThere = GtidSet.EMPTY.addRange(sid, gtid.gno, logged.intervalsOf(sid).at(-1) ?? gtid.gno);
  for await (const events of eventsAfter(logged.subtract(fromThere).union(GtidSet.parse(view.purged)))) {
    for (const event of events) {
      const found = isGtidEvent(typeOfEvent(event) ?? 0) ? parseGtidEvent(event) : null;
      if (found?.gtid != null && formatGtid(found.gtid) === formatGtid(gtid)) return found.immediateCommitUs;
    }
  }
  return null;
}

/** It reads the file only as far as that position. */
export async function transactionAt(
  archive: Archive,
  file: ArchiveFile,
  position: number,
  signal?: AbortSignal,
): Promise<Transaction | null> {
  for await (const { parts } of readFiles(forComparing(archive), [file], signal)) {
    const found = parts.find(({ transaction }) => transaction.position === position);
    if (found !== undefined) return found.transaction;
  }
  return null;
}

export function unlessDamaged(error: unknown): null {
  if (error instanceof PhxError && error.code === 'STORE_CORRUPT') return null;
  throw error;
}
