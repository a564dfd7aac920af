// Chooses the backup for a restore, and checks every archived file that the restore will need. It changes nothing.

import { PhxError } from '../../base/errors.ts';
import { ruleHolds } from '../../base/rules.ts';
import { afterDefinition, type DisabledEvents } from '../../binlogsvr/core/state/disabled-events.ts';
import { EVENT_TYPE, parseFormatDescription } from '../../mysql/binlog/binlog-event.ts';
import { typeOfEvent } from '../../mysql/binlog/row-transaction.ts';
import { xaStepOf } from '../../mysql/binlog/xa.ts';
import { formatGtid, type Gtid, sidOf } from '../../mysql/gtid/gtid.ts';
import { GtidSet } from '../../mysql/gtid/gtid-set.ts';
import { seriesOf } from '../../mysql/series.ts';
import type { SettingsAt } from '../../mysqld/settings/statement-settings.ts';
import type { FaultRecord } from '../faults.ts';
import type { ReplaySettings } from '../replay-settings.ts';
import { type Archive, type ArchiveFile, listFiles, namePrefix, withoutDuplicates } from './files.ts';
import { type Head, readHead } from './head.ts';
import type { Commits } from './history.ts';
import { LoggedStatements } from './logged-statements.ts';
import { OneHistory } from './one-history.ts';
import { damaged, previousGtids, readFiles, startingFile } from './read-files.ts';
import { type StopPoint, stopText } from './stop-point.ts';
import type { Part, Transaction } from './transactions.ts';
import { exactTime } from './typed-time.ts';

/**
 * `gtidSet` is exactly what the backup holds. It lacks the XA PREPAREs that were unresolved, because a copy loses them.
 * So the replay applies every archived transaction that is not in it.
 */
export type BackupFacts = Readonly<{
  gtidSet: string;
  finishedAt: string;
  disabledEvents?: DisabledEvents;
  disabledEventsAt?: string | undefined;
  skipped?: string | undefined;
  history?: Readonly<{ commits: Commits }> | undefined;
}> &
  ReplaySettings;

/** Whether the backup holds the changes of a transaction that an operator skipped after the copy began. */
export function holdsSkippedChanges({ gtidSet, skipped = '' }: BackupFacts, head: Head | null): boolean {
  const skippedLater = GtidSet.parse(head?.skipped ?? '').subtract(GtidSet.parse(skipped));
  return !skippedLater.intersect(GtidSet.parse(gtidSet)).isEmpty;
}

/** Transactions that were logged by one series of MySQL, such as 8.4, and the first of them. */
export type Stretch = Readonly<{ series: string; first: Gtid }>;

export type ReplayPlan<Backup extends BackupFacts = BackupFacts> = Readonly<{
  archive: Archive;
  backup: Backup;
  stop: StopPoint;
  files: readonly ArchiveFile[];
  /** The number and the size of the transactions to replay, and the last of them. */
  transactions: number;
  bytes: number;
  last: Transaction | null;
  /** What the restored server will have executed. */
  gtidSet: GtidSet;
  /** The replayed transactions, divided where the master's MySQL series changes. */
  stretches: readonly Stretch[];
  /** The DDL among the replayed transactions. */
  statements: Pick<LoggedStatements, 'doubtAbout'>;
  skipped: string;
  /** What the archive's head says of the faults. */
  faultRecord: FaultRecord | undefined;
  /** The changes of settings between the backup and the stop point. */
  settings: readonly SettingsAt[];
  /** The scheduled events that were disabled at the stop point. */
  disabledEvents: DisabledEvents;
  /** Sentences for the operator. */
  notes: readonly string[];
}>;

/**
 * Uses the newest of `backups`, which are sorted oldest first, that lies before the stop point.
 * @throws PhxError STORE_CORRUPT if a file is missing or damaged; CONFIG_INVALID if the stop point cannot be reached
 */
export async function planReplay<Backup extends BackupFacts>(
  archive: Archive,
  backups: readonly Backup[],
  stop: StopPoint,
  { signal }: Readonly<{ signal?: AbortSignal | undefined }> = {},
): Promise<ReplayPlan<Backup>> {
  // The head is read first, so that every file which it names is in the list.
  const head = await readHead(archive, signal);
  const files = await listFiles(archive);
  const usable = backups.filter((backup) => !holdsSkippedChanges(backup, head));
  for (const backup of usable.toReversed()) {
    if (isClearlyAfter(backup, stop)) continue;
    const plan = await new Planner(archive, head, backup, stop).plan(files, signal);
    if (plan !== null) return plan;
  }
  if (usable.length === 0 && backups.length > 0) {
    throw new PhxError('DIVERGED', `The backup holds changes that were skipped later, among ${head?.skipped}.`, {
      hint: 'Use a backup from before those transactions, or one that was taken after the skip.',
    });
  }
  const [oldest] = usable;
  throw new PhxError('CONFIG_INVALID', `No backup is old enough for a restore that stops ${stopText(stop)}.`, {
    hint:
      oldest === undefined
        ? `${archive.target.url} holds no complete backup.`
        : `The oldest one was finished at ${exactTime(Date.parse(oldest.finishedAt))}.`,
  });
}

function isClearlyAfter({ gtidSet, finishedAt }: BackupFacts, stop: StopPoint): boolean {
  if (stop.kind === 'end' || stop.kind === 'backup') return false;
  if (stop.kind === 'time') return Date.parse(finishedAt) > stop.ms;
  return GtidSet.parse(gtidSet).has(sidOf(stop.gtid), stop.gtid.gno + (stop.kind === 'to-gtid' ? 1 : 0));
}

const sameGtid = (a: Gtid, b: Gtid): boolean => a.gno === b.gno && a.uuid === b.uuid && a.tag === b.tag;

const preparesXa = ({ events }: Part): boolean =>
  events.some((event) => ['prepare', 'unclear'].includes(xaStepOf(event)?.kind ?? ''));

/** Follows the archive from one backup to the stop point. */
class Planner<Backup extends BackupFacts> {
  readonly #archive: Archive;
  readonly #head: Head | null;
  readonly #backup: Backup;
  readonly #held: GtidSet;
  readonly #stop: StopPoint;
  readonly #files: ArchiveFile[] = [];
  /** The log's GTID set at the place that has been read. */
  #reached = GtidSet.EMPTY;
  #pastBackup = false;
  #stopped = false;
  #transactions = 0;
  #bytes = 0;
  #last: Transaction | null = null;
  readonly #stretches: Stretch[] = [];
  readonly #statements = new LoggedStatements();
  #disabledEvents: DisabledEvents;
  /** The transactions that the backup's list of disabled events already follows from. */
  readonly #listed: GtidSet;

  constructor(archive: Archive, head: Head | null, backup: Backup, stop: StopPoint) {
    this.#archive = archive;
    this.#head = head;
    this.#backup = backup;
    this.#held = GtidSet.parse(backup.gtidSet);
    this.#stop = stop;
    this.#disabledEvents = backup.disabledEvents ?? [];
    this.#listed = GtidSet.parse(backup.disabledEventsAt ?? '');
  }

  /** Returns null if the backup holds transactions from after the stop point. */
  async plan(all: readonly ArchiveFile[], signal?: AbortSignal): Promise<ReplayPlan<Backup> | null> {
    const files = withoutDuplicates(all);
    const stop = this.#stop;
    // If the backup holds the last transaction wanted, only the archive can show that it holds no later one.
    const holdsStop = stop.kind === 'to-gtid' && this.#held.contains(stop.gtid);
    const executed = holdsStop ? this.#held.subtract(GtidSet.of(stop.gtid)) : this.#held;
    const start = await startingFile(this.#archive, files, executed, signal);
    const [oldest] = files;
    if (start < 0 && holdsStop) return null;
    if (start < 0 && oldest !== undefined) {
      throw this.#missing(await previousGtids(this.#archive, oldest, signal), `before ${oldest.name}`);
    }
    const commits = this.#backup.history?.commits;
    const history = new OneHistory(this.#archive, all, commits ?? {});
    // The backup's last transaction shows whether the archive continues it, and may be the end of the file before.
    const before = files[start - 1];
    if (commits !== undefined && before?.to === this.#held.count()) await history.seeEndOf(before, signal);
    await this.#read(files.slice(Math.max(0, start)), history, signal);
    await history.compareOverlaps(signal);
    if (this.#stopped && !this.#held.isSubsetOf(this.#reached)) return null;
    if (!this.#stopped && holdsStop) return null;
    if (!this.#stopped) this.#checkEnd();
    return {
      archive: this.#archive,
      backup: this.#backup,
      stop,
      files: this.#files,
      transactions: this.#transactions,
      bytes: this.#bytes,
      last: this.#last,
      gtidSet: this.#reached.union(this.#held),
      stretches: this.#stretches,
      statements: this.#statements,
      skipped: this.#head?.skipped ?? '',
      faultRecord: this.#head?.faults,
      settings: (this.#head?.settings ?? []).filter(
        ({ position }) => position >= this.#held.count() && position < (this.#last?.position ?? 0),
      ),
      disabledEvents: this.#disabledEvents,
      notes: this.#notes(),
    };
  }

  async #read(files: readonly ArchiveFile[], history: OneHistory, signal?: AbortSignal): Promise<void> {
    for await (const { file, previous, parts } of readFiles(this.#archive, files, signal)) {
      if (file !== this.#files.at(-1)) this.#enter(file, previous);
      for (const part of parts) {
        if (this.#stopped) break;
        if (part.first) history.see(file, part.transaction);
        this.#take(part);
      }
      // The rest of the file is still read, because its checksum is at its end.
      if (this.#stopped && parts.some(({ last, transaction }) => last && transaction.position === file.to)) return;
    }
  }

  #enter(file: ArchiveFile, previous: GtidSet): void {
    const before = this.#files.at(-1);
    this.#files.push(file);
    if (
      before !== undefined &&
      !previous.isSubsetOf(this.#reached.union(this.#held)) &&
      ruleHolds('replay-has-no-gap')
    ) {
      if (file.from > before.to) throw this.#missing(previous, `between ${before.name} and ${file.name}`);
      throw damaged(this.#archive, file, `it does not continue ${before.name}`);
    }
    this.#reached = this.#reached.union(previous);
  }

  #take(part: Part): void {
    const { transaction, first, last, events } = part;
    const { gtid } = transaction;
    const stop = this.#stop;
    if (first) {
      this.#stopped =
        (stop.kind === 'time' && transaction.commitMs > stop.ms) ||
        (stop.kind === 'before-gtid' && sameGtid(gtid, stop.gtid)) ||
        (stop.kind === 'backup' &&
          !stop.gtids.contains(gtid) &&
          stop.gtids.isSubsetOf(this.#reached.union(this.#held)));
      if (this.#stopped) return;
    }
    const isReplayed = !this.#held.contains(gtid);
    if (isReplayed) this.#statements.add(part);
    if (!last) return;
    if (isReplayed) {
      this.#pastBackup ||= this.#held.isSubsetOf(this.#reached);
      const fits = this.#pastBackup || preparesXa(part);
      if (!fits && ruleHolds('replay-starts-where-the-backup-ends')) throw this.#foreign(gtid);
      const endsInQuery = typeOfEvent(events.at(-1) as Buffer) === EVENT_TYPE.QUERY;
      if (first && endsInQuery && !this.#listed.contains(gtid)) {
        this.#disabledEvents = afterDefinition(this.#disabledEvents, Buffer.concat(events));
      }
      if (transaction.description !== this.#last?.description) this.#noteSeries(transaction);
      this.#transactions += 1;
      this.#bytes += transaction.bytes;
      this.#last = transaction;
    }
    this.#reached = this.#reached.add(gtid);
    this.#stopped = stop.kind === 'to-gtid' && sameGtid(gtid, stop.gtid);
  }

  #noteSeries({ description, gtid }: Transaction): void {
    const series = seriesOf(parseFormatDescription(description).serverVersion);
    if (series !== this.#stretches.at(-1)?.series) this.#stretches.push({ series, first: gtid });
  }

  /** Called when the files have ended before the stop point. */
  #checkEnd(): void {
    const head = this.#head;
    const stop = this.#stop;
    const archived = GtidSet.parse(head?.gtidSet ?? '');
    const complete = archived.isSubsetOf(this.#reached.union(this.#held));
    if (head !== null && !complete && ruleHolds('replay-has-no-gap')) {
      throw this.#missing(archived, `at its end, whose newest file should be ${head.lastFile || 'a later one'}`);
    }
    if (stop.kind === 'end' || stop.kind === 'time') return;
    if (stop.kind === 'backup') {
      if (stop.gtids.isSubsetOf(this.#reached.union(this.#held))) return;
      throw new PhxError('CONFIG_INVALID', 'The archive does not reach that far.');
    }
    throw new PhxError('CONFIG_INVALID', `The archive does not hold ${formatGtid(stop.gtid)}.`, {
      hint: 'If the cluster still runs, `phxsql backup archive` brings the archive up to date.',
    });
  }

  #notes(): string[] {
    const last = this.#last;
    if (last === null) return ['The archive holds nothing to replay between the backup and the stop point.'];
    const what = `${formatGtid(last.gtid)}, which committed at ${exactTime(last.commitMs)}`;
    const early = this.#stop.kind === 'time' && !this.#stopped;
    return [early ? `The archive ends before that time, with ${what}.` : `The last transaction to replay is ${what}.`];
  }

  #missing(needed: GtidSet, where: string): PhxError {
    const lacking = needed.subtract(this.#reached).subtract(this.#held);
    const before = this.#files.findLast(({ to }) => to <= this.#reached.count());
    const file = before === undefined ? 'A file' : `The file ${namePrefix(before.to)}*`;
    const usable = this.#last === null ? '' : ` Without it, use --to-gtid ${formatGtid(this.#last.gtid)}.`;
    return new PhxError(
      'STORE_CORRUPT',
      `${file} is missing in ${this.#archive.target.url}: the archive lacks the transactions ${lacking} ${where}.`,
      { hint: `Put the file back if you have a copy.${usable}` },
    );
  }

  #foreign(gtid: Gtid): PhxError {
    const why = `it lacks ${formatGtid(gtid)}, but holds transactions that do not come before that one`;
    return new PhxError(
      'DIVERGED',
      `The backup does not belong to the archive in ${this.#archive.target.url}: ${why}.`,
    );
  }
}
