// Reads the replicated log as a stream of binlog events.

import { type Epoch, type InstanceId, instanceId } from '../../base/brands.ts';
import { PhxError } from '../../base/errors.ts';
import { invariant } from '../../base/invariant.ts';
import {
  encodeRotate,
  endOfEvent,
  formatDescriptionForDump,
  parseEventHeader,
} from '../../mysql/binlog/binlog-event.ts';
import { EventSplitter } from '../../mysql/binlog/event-splitter.ts';
import { GtidSet } from '../../mysql/gtid/gtid-set.ts';
import type { Judged, LogSource } from '../core/log/log-source.ts';
import { apply } from '../core/state/state-machine.ts';
import type { ReplicatedState } from '../core/state/state-types.ts';
import type { AppendItem, AppendValue, LogValue } from '../core/state/values.ts';

/** The most log bytes that one dump reads at a time. */
const READ_BYTES_MAX = 4 * 1024 * 1024;

/** A transaction up to this size, such as an INSERT of mysqldump, is kept until its last chunk, and not read again. */
export const KEPT_BYTES_MAX = 2 * 1024 * 1024;

/** A piece of runs ends at this size. With their frames they then fit into a buffer that malloc reuses (128 KiB). */
export const RUNS_BYTES = 96 * 1024;

/**
 * Where a replica wants to start: after the GTIDs it has (auto-position), or at a position in a file (older tools).
 * `from` is a state before that position, which saves reading the log from its start.
 */
export type DumpStart =
  | Readonly<{ kind: 'gtid'; has: GtidSet }>
  | Readonly<{ kind: 'file'; name: string; position: number; from?: ReplicatedState }>;

export type DumpStreamOptions = Readonly<{
  serverId: number;
  /**
   * Whether the first event carries a checksum. After a format description that announces checksums, all events do,
   * whatever the client asked for.
   */
  crc: boolean;
  /** The most log bytes that are read and worked through at once. */
  readBytes?: number;
}>;

type Part = AppendItem & { kind: 'part' };
type Entries = Awaited<ReturnType<LogSource['readLog']>>;

/** MySQL's error message for a file that was purged. */
export const NO_SUCH_FILE = 'Could not find first log file name in binary log index file';

/** Returns the text of MySQL's ER_SOURCE_HAS_PURGED_REQUIRED_GTIDS, so that tools find it in a replica's status. */
function purgedRequired(has: GtidSet, missing: GtidSet): string {
  return (
    'Cannot replicate because the source purged required binary logs. Replicate the missing transactions from elsewhere, or ' +
    "provision a new replica from backup. Consider increasing the source's binary log expiration period. The GTID set sent " +
    `by the replica is '${has}', and the missing transactions are '${missing}'`
  );
}

/** Compares dump file names, which consist of the epoch and the master's own numbered file name. */
export function isBefore(start: Readonly<{ name: string }>, epoch: number, file: string): boolean {
  const dash = start.name.indexOf('-');
  const asked = Number(start.name.slice(0, dash));
  const name = start.name.slice(dash + 1);
  // binlog.999999 is followed by binlog.1000000.
  const isLower = name.length === file.length ? name < file : name.length < file.length;
  return asked < epoch || (asked === epoch && isLower);
}

/** Returns the GTIDs that the log cannot supply. `begin` is the state at the start of the retained log. */
export function purgedOf(source: LogSource, begin: ReplicatedState): GtidSet {
  const { baseline } = source.state;
  return baseline === null ? begin.gtidSet : begin.gtidSet.union(GtidSet.parse(baseline.gtidSet));
}

/** Files have the same names on all nodes, so that a CDC client can move between nodes. */
export function dumpFileName(epoch: number, file: string): string {
  return `${epoch}-${file}`;
}

/**
 * Presents the applied log as a binlog stream. Events come in order, with a Rotate event and a format description at
 * the start of each of a master's files, where logical clocks restart (docs/SCHEDULES.md 19).
 *
 * Only values that the state machine accepted are served. To know which those are, the stream runs the same pure state
 * machine over the log, starting from a sampled state, unless the log still remembers the result. A transaction in
 * chunks is sent only when its last chunk is applied. A large one is then read again from its first chunk.
 */
export class DumpStream {
  readonly #source: LogSource;
  readonly #start: DumpStart;
  readonly #options: DumpStreamOptions;
  #state: ReplicatedState;
  #taken: ReplicatedState;
  /** The transactions that the replica already has. They are skipped. */
  #has: GtidSet;
  /** The file in whose middle the retained log starts, or ''. A position in that file may already be purged. */
  #cutFile = '';
  #cutHadTransactions = false;
  #began = false;
  #file = '';
  #position = 4;
  /** The requested offset in the current file, until the stream has reached it. */
  #seeks: number | null = null;
  /** All chunks of the unfinished transaction, or null if they are too large or the stream began among them. */
  #kept: { parts: Part[]; bytes: number } | null = null;

  private constructor(source: LogSource, start: DumpStart, options: DumpStreamOptions, state: ReplicatedState) {
    this.#source = source;
    this.#start = start;
    this.#options = options;
    this.#state = state;
    this.#taken = state;
    this.#has = start.kind === 'gtid' ? start.has : GtidSet.EMPTY;
  }

  /** @throws PhxError PURGED, with MySQL's message, if the log does not reach back to the replica's position */
  static async open(source: LogSource, start: DumpStart, options: DumpStreamOptions): Promise<DumpStream> {
    const begin = (await source.sampleFor(null)).state;
    if (start.kind === 'file') {
      const { file } = begin;
      const purged = file !== null && start.name !== '' && isBefore(start, file.epoch, file.name);
      if (purged) throw new PhxError('PURGED', NO_SUCH_FILE);
      const { from = begin } = start;
      if (from.appliedIndex > begin.appliedIndex) return new DumpStream(source, start, options, from);
      const stream = new DumpStream(source, start, options, begin);
      if (file !== null) stream.#cutFile = dumpFileName(file.epoch, file.name);
      stream.#cutHadTransactions = file !== null && begin.lastTransactionIndex >= file.instance;
      return stream;
    }
    const gone = purgedOf(source, begin);
    if (!gone.isSubsetOf(start.has)) throw new PhxError('PURGED', purgedRequired(start.has, gone.subtract(start.has)));
    const { state } = await source.sampleFor(start.has);
    return new DumpStream(source, start, options, state);
  }

  /** The stream's position, which heartbeats report. The file name is empty if nothing has been sent yet. */
  get at(): Readonly<{ file: string; position: number }> {
    return { file: this.#file, position: this.#position };
  }

  /** The state of the log up to which the caller has taken all events. */
  get state(): ReplicatedState {
    return this.#taken;
  }

  get caughtUp(): boolean {
    return this.#state.appliedIndex >= this.#source.state.appliedIndex;
  }

  /** Waits until the log extends beyond what has been read. */
  wait(signal: AbortSignal): Promise<void> {
    return this.#source.waitApplied(this.#state.appliedIndex, signal);
  }

  /**
   * Yields the events of the applied log in pieces, and returns at its end. An empty piece means that there is nothing
   * to send for the moment, and always lies between two transactions.
   *
   * With `inRuns`, a piece may hold many transactions, each in a single buffer. That is much faster than a piece for
   * each transaction.
   */
  async *events({ inRuns = false } = {}): AsyncGenerator<Buffer[]> {
    if (!this.#began && this.#state.file !== null && this.#fileWanted(this.#state.file.epoch, this.#state.file.name)) {
      yield this.#begin(await this.#source.formatDescriptionOf(this.#state.file), true);
    }
    let ahead: Promise<Entries> | null = null;
    while (!this.caughtUp) {
      const entries: Entries = await (ahead ?? this.#readAfter(this.#state.appliedIndex));
      const last = entries.at(-1);
      if (last === undefined) return;
      // Runs are sent about as fast as the store reads them, so the next read begins now.
      ahead = inRuns && last.instance < this.#source.state.appliedIndex ? this.#readAfter(last.instance) : null;
      ahead?.catch(() => {}); // The error is thrown in the next round.
      if (!this.#has.isEmpty && this.#has.isSubsetOf(this.#state.gtidSet)) this.#has = GtidSet.EMPTY;
      let runs: Buffer[] = [];
      let runBytes = 0;
      for (const { instance, value } of entries) {
        const before = this.#state;
        const { state, accepted } = this.#source.judgedAt?.(instance) ?? this.#judge(instance, value);
        this.#state = state;
        if (value.kind !== 'append' || !accepted) continue;
        const added = inRuns ? this.#addRuns(value, runs) : null;
        runBytes += added ?? 0;
        if (added !== null && runBytes < RUNS_BYTES) continue;
        if (runs.length > 0) yield runs;
        runs = [];
        runBytes = 0;
        if (added === null) yield* this.#append(value, before);
      }
      if (runs.length > 0) yield runs;
      this.#taken = this.#state;
      yield [];
    }
  }

  #readAfter(instance: InstanceId): Promise<Entries> {
    return this.#source.readLog(instanceId(instance + 1), this.#readBytes);
  }

  #judge(instance: InstanceId, value: LogValue): Judged {
    const { state, applied } = apply(this.#state, instance, value);
    return { state, accepted: applied.accepted };
  }

  /** Adds the transactions of `value` to `runs` if all of them are whole and wanted. Returns their size, or null. */
  #addRuns({ items }: AppendValue, runs: Buffer[]): number | null {
    if (!this.#began || this.#seeks !== null) return null;
    const isWanted = (gtid: string): boolean => this.#has.isEmpty || !this.#has.contains(gtid);
    if (!items.every((item) => item.kind === 'part' && item.first && item.last && isWanted(item.gtid))) return null;
    let bytes = 0;
    for (const item of items) {
      if (item.kind !== 'part') continue;
      runs.push(Buffer.from(item.events.buffer, item.events.byteOffset, item.events.length));
      bytes += item.events.length;
    }
    const last = runs.at(-1);
    if (last !== undefined && items.length > 0) {
      const { logPos, size } = parseEventHeader(last, 0);
      this.#position = endOfEvent(this.#position, logPos - size + last.length);
    }
    return bytes;
  }

  get #readBytes(): number {
    return this.#options.readBytes ?? READ_BYTES_MAX;
  }

  async *#append(value: AppendValue, before: ReplicatedState): AsyncGenerator<Buffer[]> {
    let chunk = before.chunk;
    for (const item of value.items) {
      if (item.kind === 'file') {
        const name = dumpFileName(value.epoch, item.name);
        // A file starts again when sync has reconnected. A Rotate event would set a client's position back to 4.
        if (this.#began && this.#start.kind === 'file' && name === this.#file) continue;
        // The file ends without a retained transaction, so transactions after the requested position may be purged.
        if (this.#seeks !== null && this.#cutFile === this.#file && this.#cutHadTransactions) {
          throw new PhxError('PURGED', NO_SUCH_FILE);
        }
        if (this.#began || this.#fileWanted(value.epoch, item.name)) {
          this.#file = name;
          yield this.#begin(item.formatDescription, false);
        }
        continue;
      }
      if (item.first) this.#kept = item.last ? null : { parts: [], bytes: 0 };
      this.#keep(item);
      if (item.first && item.last) {
        const events = this.#wanted(item) ? this.#whole(item) : [];
        if (events.length > 0) yield events;
        chunk = null;
      } else if (item.last) {
        invariant(chunk !== null, `last chunk of ${item.gtid} without a first`);
        const parts = this.#kept?.parts ?? this.#readAgain(value.epoch, chunk.firstInstance, item.gtid);
        this.#kept = null;
        if (this.#began && !this.#has.contains(item.gtid)) yield* this.#chunked(parts);
        chunk = null;
      } else if (item.first) {
        chunk = { gtid: item.gtid, firstInstance: this.#state.appliedIndex, crc: 0 };
      }
    }
  }

  #keep(part: Part): void {
    if (this.#kept === null) return;
    this.#kept.parts.push(part);
    this.#kept.bytes += part.events.length;
    if (this.#kept.bytes > KEPT_BYTES_MAX) this.#kept = null;
  }

  async *#chunked(parts: Iterable<Part> | AsyncIterable<Part>): AsyncGenerator<Buffer[]> {
    const splitter = new EventSplitter();
    for await (const part of parts) {
      if (part.first) this.#checkNotPurged(part.events);
      const events = splitter.push(part.events);
      const wanted = events.length > 0 ? this.#transaction(part.gtid, events) : [];
      if (wanted.length > 0) yield wanted;
    }
  }

  /** Reads a transaction again from its first chunk, so that memory use is bounded whatever its size. */
  async *#readAgain(epoch: Epoch, from: InstanceId, gtid: string): AsyncGenerator<Part> {
    const to = this.#state.appliedIndex;
    let begun = false;
    // Refused appends (duplicates, closed epochs) may lie in between. Each accepted append follows the previous one.
    let follows: number | null = null;
    for (let next: number = from; next <= to;) {
      const entries = await this.#source.readLog(instanceId(next), this.#readBytes);
      invariant(entries.length > 0, `log entry ${next} of an applied transaction is gone`);
      for (const { instance, value } of entries) {
        next = instance + 1;
        if (instance > to || value.kind !== 'append' || value.epoch !== epoch) continue;
        if (follows !== null && value.follows !== follows) continue;
        follows = value.follows + 1;
        for (const item of value.items) {
          if (item.kind !== 'part' || item.gtid !== gtid || (item.first && instance !== from)) continue;
          begun ||= item.first;
          if (!begun) continue;
          yield item;
          if (item.last) return;
        }
      }
    }
  }

  #whole(part: Part): Buffer[] {
    return this.#transaction(part.gtid, new EventSplitter().push(part.events));
  }

  #transaction(gtid: string, events: Buffer[]): Buffer[] {
    const lastEvent = events.at(-1);
    invariant(lastEvent !== undefined, `transaction ${gtid} holds no event`);
    const end = endOfEvent(this.#position, parseEventHeader(lastEvent, 0).logPos);
    if (this.#seeks === null) {
      this.#position = end;
      return events;
    }
    const { logPos, size } = parseEventHeader(events[0] as Buffer, 0);
    // Like MySQL, the stream may start at any event, also in the middle of a transaction.
    let offset = logPos - size;
    let skipped = 0;
    for (; skipped < events.length && offset < this.#seeks; skipped += 1) offset += (events[skipped] as Buffer).length;
    if (skipped > 0 && offset > this.#seeks) {
      throw new PhxError('PURGED', `bogus data in log event: no event of ${this.#file} starts at ${this.#seeks}`);
    }
    if (skipped === events.length) return [];
    this.#seeks = null;
    this.#position = logPos - size + events.reduce((sum, event) => sum + event.length, 0);
    return events.slice(skipped);
  }

  /** Returns false if the replica has the whole transaction in `part`, or if it lies before the requested position. */
  #wanted({ gtid, events }: Readonly<{ gtid: string; events: Uint8Array }>): boolean {
    if (!this.#began || this.#has.contains(gtid)) return false;
    if (this.#seeks === null) return true;
    this.#checkNotPurged(events);
    const { logPos, size } = parseEventHeader(events, 0);
    return logPos - size + events.length > this.#seeks;
  }

  /** Throws PURGED if the first retained transaction, which begins with `events`, lies after the requested position. */
  #checkNotPurged(events: Uint8Array): void {
    if (this.#seeks === null || this.#cutFile !== this.#file) return;
    const { logPos, size } = parseEventHeader(events, 0);
    if (logPos - size > this.#seeks) throw new PhxError('PURGED', NO_SUCH_FILE);
    this.#cutFile = '';
  }

  /** A dump by GTID starts with whichever file the log is in. A dump by file name waits for that file. */
  #fileWanted(epoch: number, file: string): boolean {
    const name = dumpFileName(epoch, file);
    if (this.#start.kind === 'file' && this.#start.name !== '' && this.#start.name !== name) return false;
    this.#file = name;
    return true;
  }

  #begin(formatDescription: Uint8Array, midFile: boolean): Buffer[] {
    const { serverId, crc } = this.#options;
    const start = this.#start;
    this.#seeks = start.kind === 'file' && start.name === this.#file ? start.position : null;
    // Clients take their position from the Rotate event, and would resume there.
    const position = Math.max(4, this.#seeks ?? 4);
    const rotate = encodeRotate({ file: this.#file, position, serverId, crc: crc || this.#began });
    this.#began = true;
    const description = formatDescriptionForDump(Buffer.from(formatDescription), { midFile: midFile || position > 4 });
    // A replica stops at a heartbeat whose position is behind what it was sent. A format description that is resent in
    // the middle of a file has position 0.
    this.#position = Math.max(position, parseEventHeader(description, 0).logPos);
    return [rotate, description];
  }
}
