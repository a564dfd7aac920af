/** Recovers the store at startup by replaying the records that follow the newest checkpoint. */
import { open, readFile, unlink } from 'node:fs/promises';
import { ruleHolds } from '../../../base/rules.ts';
import type { Entry } from '../paxos/types.ts';
import type { Checkpoint } from './index-format.ts';
import { Ledger } from './ledger.ts';
import { listSegments, readRecords, segmentPath, syncDirectory } from './segment-files.ts';
import { endOf, KIND, type ParsedRecord, type Place, parseSegment } from './segment-format.ts';
import type { SavedState } from './store-port.ts';
import type { DurableHint } from './store-state.ts';

export type Replayed = Readonly<{
  ledger: Ledger;
  /** The accepted entries above the applied index, in instance order. */
  tail: Entry[];
  amnesia: string | null;
  /** The offset at which the newest group begins in its segment. */
  lastGroupOffset: number;
}>;

/**
 * Feeds whole groups to a ledger, and distinguishes a torn write from lost data. A group is written only after the one
 * before it is on disk. So a hole means lost data if any record of a later group exists. Otherwise it may be a write
 * that a crash interrupted.
 */
export class GroupReplay {
  readonly #ledger: Ledger;
  /** The records of the current group so far, without a hole. */
  #group: ParsedRecord[] = [];
  #expected: number;
  #damaged: string | null = null;
  lost: string | null = null;
  lastGroupOffset: number;

  constructor(ledger: Ledger) {
    this.#ledger = ledger;
    this.#expected = ledger.end.position;
    this.lastGroupOffset = ledger.end.offset;
  }

  /** Names the first record after the last whole group whose head is sound and whose body is not. */
  get damaged(): string | null {
    return this.#damaged;
  }

  take(record: ParsedRecord): void {
    const start = this.#group[0]?.group ?? this.#expected;
    if (record.slot.position !== this.#expected && record.group > start) {
      this.#commit();
      this.lost ??= this.#damaged ?? `acceptor record ${this.#ledger.durableSeq + 1} is missing`;
      this.#expected = record.slot.position;
    }
    if (!record.intact) this.#damaged ??= describeDamaged(record);
    if (!record.intact || record.slot.position !== this.#expected) return;
    this.#group.push(record);
    this.#expected = endOf(record.slot).position;
    if (record.last) this.#commit();
  }

  #commit(): void {
    this.lastGroupOffset = this.#group[0]?.slot.offset ?? this.lastGroupOffset;
    for (const record of this.#group) this.#ledger.note(record, record.slot);
    this.#group = [];
  }
}

function describeDamaged({ kind, seq, instance, slot }: ParsedRecord): string {
  if (seq === 0) return `the record at byte ${slot.offset} of segment ${slot.segment} is damaged`;
  return `acceptor record ${seq}${kind === KIND.entry ? ` (log entry ${instance})` : ''} is damaged`;
}

/**
 * Reads the records that follow the checkpoint, and checks every record on which the acceptor's votes still depend. It
 * changes no file. It holds one segment and the tail in memory.
 */
export async function replay(
  folder: string,
  marker: number,
  checkpoint: Checkpoint,
  saved: SavedState | null,
  hint: DurableHint,
): Promise<Replayed> {
  const ledger = new Ledger(checkpoint);
  const groups = new GroupReplay(ledger);
  const from = checkpoint.end;
  const segments = (await listSegments(folder)).filter((segment) => segment >= from.segment);
  for (const segment of segments) {
    const bytes = await readFile(segmentPath(folder, segment));
    const offset = segment === from.segment ? from.offset : 0;
    for (const record of parseSegment(bytes, marker, segment, offset)) groups.take(record);
  }
  let amnesia = ruleHolds('hole-is-amnesia') ? groups.lost : null;
  if (segments[0] !== from.segment) amnesia = `segment ${from.segment} is missing`;
  if (hint.seq > ledger.durableSeq) {
    amnesia ??= groups.damaged ?? `acceptor record ${hint.seq} was durable, the newest one is ${ledger.durableSeq}`;
  } else if (hint.position > ledger.end.position) {
    amnesia ??= groups.damaged ?? `${hint.position} bytes of records were durable, ${ledger.end.position} are left`;
  }
  const missing = saved === null ? null : ledger.takeApplied(saved);
  if (missing !== null) amnesia ??= `log entry ${missing} was applied and is missing`;

  const tail: Entry[] = [];
  const wanted = [...ledger.live]
    .filter(([instance, slot]) => instance > ledger.appliedIndex || slot.position < from.position)
    .sort(([a], [b]) => a - b);
  const records = await readRecords(
    folder,
    wanted.map(([, slot]) => slot),
  );
  wanted.forEach(([instance], i) => {
    const record = records[i];
    if (!record) amnesia ??= `the acceptor record of log entry ${instance} is damaged`;
    else if (instance > ledger.appliedIndex) tail.push({ instance, ballot: record.ballot, value: record.payload });
  });
  return { ledger, tail, amnesia, lastGroupOffset: groups.lastGroupOffset };
}

/**
 * Prepares the files for appending at `end`. It removes what a torn write left, so that those bytes can never join
 * later records. It also writes the newest group again and syncs it: the last process may have died, or its disk may
 * have failed, while that group was only in the page cache.
 */
export async function settleEnd(folder: string, end: Place, lastGroupOffset: number): Promise<void> {
  const later = (await listSegments(folder)).filter((segment) => segment > end.segment);
  for (const segment of later) await unlink(segmentPath(folder, segment));
  if (later.length > 0) await syncDirectory(folder);
  const file = await open(segmentPath(folder, end.segment), 'r+');
  try {
    const bytes = await file.readFile();
    const rest = bytes.subarray(end.offset);
    if (ruleHolds('torn-write-is-erased') && !rest.equals(Buffer.alloc(rest.length))) await file.truncate(end.offset);
    if (!ruleHolds('found-is-on-disk')) return;
    for (let at = lastGroupOffset; at < end.offset;) {
      at += (await file.write(bytes, at, end.offset - at, at)).bytesWritten;
    }
    await file.datasync();
  } finally {
    await file.close();
  }
}
