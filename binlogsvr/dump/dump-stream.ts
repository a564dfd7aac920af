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
import { GtidSet } from '../../mysql/gtid/gtid-set.ts';
import type { LogSource } from '../log/log-source.ts';
import { apply } from '../state/state-machine.ts';
import type { ReplicatedState } from '../state/state-types.ts';
import type { AppendItem, AppendValue } from '../state/values.ts';
import { EventSplitter } from './event-splitter.ts';
import { COUNTED_BYTES_MIN, type RowTotals } from './row-totals.ts';

/** The most log bytes that one dump holds at a time. */
const READ_BYTES_MAX = 4 * 1024 * 1024;

/** Where a replica wants to start: after the GTIDs it has (auto-position), or at a position in a file (older tools). */
export type DumpStart =
  | Readonly<{ kind: 'gtid'; has: GtidSet }>
  | Readonly<{ kind: 'file'; name: string; position: number }>;

export type DumpStreamOptions = Readonly<{
  serverId: number;
  /**
   * Whether the first event carries a checksum. After a format description that announces checksums, all events do,
   * whatever the client asked for.
   */
  crc: boolean;
  /** Counts the rows of the large transactions that are sent, for tracking the local mysqld's progress. */
  totals?: RowTotals;
}>;

/** MySQL's error message for a file that was purged. */
const NO_SUCH_FILE = 'Could not find first log file name in binary log index file';

/** Returns the text of MySQL's ER_SOURCE_HAS_PURGED_REQUIRED_GTIDS, so that tools find it in a replica's status. */
function purgedRequired(has: GtidSet, missing: GtidSet): string {
  return (
    'Cannot replicate because the source purged required binary logs. Replicate the missing transactions from elsewhere, or ' +
    "provision a new replica from backup. Consider increasing the source's binary log expiration period. The GTID set sent " +
    `by the replica is '${has}', and the missing transactions are '${missing}'`
  );
}

/** Compares dump file names, which consist of the epoch and the master's own numbered file name. */
function isBefore(start: Readonly<{ name: string }>, epoch: number, file: string): boolean {
  const dash = start.name.indexOf('-');
  const asked = Number(start.name.slice(0, dash));
  const name = start.name.slice(dash + 1);
  // binlog.999999 is followed by binlog.1000000.
  const isLower = name.length === file.length ? name < file : name.length < file.length;
  return asked < epoch || (asked === epoch && isLower);
}

/**
 * Returns the position after the last transaction, as SHOW BINARY LOG STATUS does. A client that starts there gets what
 * comes next. If the position is unknown, returns 4, which is the start of the file.
 */
export async function endPosition(
  source: LogSource,
  { lastTransactionIndex: last, file }: ReplicatedState,
): Promise<number> {
  const isEmpty = file === null || last < file.instance;
  const [entry] = isEmpty ? [] : await source.readLog(last, 1).catch(() => []);
  if (entry?.value.kind !== 'append') return 4;
  const item = entry.value.items.at(-1);
  // The last chunk of a large transaction may start in the middle of an event.
  if (item?.kind !== 'part' || !item.first) return 4;
  const event = new EventSplitter().push(item.events).at(-1);
  return event === undefined ? 4 : parseEventHeader(event, 0).logPos;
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
 * machine over the log, starting from a sampled state. A transaction in chunks is skipped until its last chunk is
 * applied, and is then read again from its first chunk.
 */
export class DumpStream {
  readonly #source: LogSource;
  readonly #start: DumpStart;
  readonly #options: DumpStreamOptions;
  #state: ReplicatedState;
  /** The transactions that the replica already has. They are skipped. */
  #has: GtidSet;
  /** The file in whose middle the retained log starts, or ''. A position in that file may already be purged. */
  #cutFile: string;
  #began = false;
  #file = '';
  #position = 4;

  private constructor(source: LogSource, start: DumpStart, options: DumpStreamOptions, state: ReplicatedState) {
    this.#source = source;
    this.#start = start;
    this.#options = options;
    this.#state = state;
    const { file } = state;
    this.#cutFile = start.kind === 'file' && file !== null ? dumpFileName(file.epoch, file.name) : '';
    this.#has = start.kind === 'gtid' ? start.has : GtidSet.EMPTY;
  }

  /** @throws PhxError PURGED, with MySQL's message, if the log does not reach back to the replica's position */
  static async open(source: LogSource, start: DumpStart, options: DumpStreamOptions): Promise<DumpStream> {
    const begin = (await source.sampleFor(null)).state;
    if (start.kind === 'file') {
      const { file } = begin;
      const purged = file !== null && start.name !== '' && isBefore(start, file.epoch, file.name);
      if (purged) throw new PhxError('PURGED', NO_SUCH_FILE);
      return new DumpStream(source, start, options, begin);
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
   */
  async *events(): AsyncGenerator<Buffer[]> {
    if (!this.#began && this.#state.file !== null && this.#fileWanted(this.#state.file.epoch, this.#state.file.name)) {
      yield this.#begin(await this.#source.formatDescriptionOf(this.#state.file), true);
    }
    while (!this.caughtUp) {
      const entries = await this.#source.readLog(instanceId(this.#state.appliedIndex + 1), READ_BYTES_MAX);
      if (entries.length === 0) return;
      for (const { instance, value } of entries) {
        const before = this.#state;
        const { state, applied } = apply(before, instance, value);
        this.#state = state;
        if (value.kind === 'append' && applied.accepted) yield* this.#append(value, before);
      }
      yield [];
    }
  }

  async *#append(value: AppendValue, before: ReplicatedState): AsyncGenerator<Buffer[]> {
    let chunk = before.chunk;
    for (const item of value.items) {
      if (item.kind === 'file') {
        const name = dumpFileName(value.epoch, item.name);
        if (this.#began || this.#fileWanted(value.epoch, item.name)) {
          this.#file = name;
          yield this.#begin(item.formatDescription, false);
        }
        continue;
      }
      if (item.first && item.last) {
        if (this.#wanted(item)) yield this.#whole(item);
        chunk = null;
      } else if (item.last) {
        invariant(chunk !== null, `last chunk of ${item.gtid} without a first`);
        if (this.#began && !this.#has.contains(item.gtid)) yield* this.#chunked(value.epoch, chunk.firstInstance, item);
        chunk = null;
      } else if (item.first) {
        chunk = { gtid: item.gtid, firstInstance: this.#state.appliedIndex, crc: 0 };
      }
    }
  }

  /** Reads a chunked transaction again from its first chunk, so that memory use is bounded whatever its size. */
  async *#chunked(epoch: Epoch, from: InstanceId, last: AppendItem & { kind: 'part' }): AsyncGenerator<Buffer[]> {
    const to = this.#state.appliedIndex;
    const splitter = new EventSplitter();
    const counter = this.#options.totals?.counter(last.gtid);
    let begun = false;
    // Refused appends (duplicates, closed epochs) may lie in between. Each accepted append follows the previous one.
    let follows: number | null = null;
    for (let next: number = from; next <= to; ) {
      const entries = await this.#source.readLog(instanceId(next), READ_BYTES_MAX);
      invariant(entries.length > 0, `log entry ${next} of an applied transaction is gone`);
      for (const { instance, value } of entries) {
        next = instance + 1;
        if (instance > to || value.kind !== 'append' || value.epoch !== epoch) continue;
        if (follows !== null && value.follows !== follows) continue;
        follows = value.follows + 1;
        for (const item of value.items) {
          if (item.kind !== 'part' || item.gtid !== last.gtid || (item.first && instance !== from)) continue;
          if (item.first && !this.#wanted(item)) return;
          begun ||= item.first;
          if (!begun) continue;
          const events = splitter.push(item.events);
          counter?.push(events);
          if (item.last) counter?.done();
          if (events.length > 0) yield this.#transaction(item.gtid, events);
          if (item.last) return;
        }
      }
    }
  }

  #whole({ gtid, events: bytes }: AppendItem & { kind: 'part' }): Buffer[] {
    const events = new EventSplitter().push(bytes);
    if (bytes.length >= COUNTED_BYTES_MIN) {
      const counter = this.#options.totals?.counter(gtid);
      counter?.push(events);
      counter?.done();
    }
    return this.#transaction(gtid, events);
  }

  #transaction(gtid: string, events: Buffer[]): Buffer[] {
    const lastEvent = events.at(-1);
    invariant(lastEvent !== undefined, `transaction ${gtid} holds no event`);
    this.#position = endOfEvent(this.#position, parseEventHeader(lastEvent, 0).logPos);
    return events;
  }

  /**
   * Returns whether to send the transaction that starts with `part`. It is not sent if the replica has it or if it lies
   * before the requested position.
   */
  #wanted(part: Readonly<{ gtid: string; events: Uint8Array }>): boolean {
    if (!this.#began || this.#has.contains(part.gtid)) return false;
    if (this.#start.kind === 'gtid' || this.#start.name !== this.#file) return true;
    const { logPos, size } = parseEventHeader(
      Buffer.from(part.events.buffer, part.events.byteOffset, part.events.length),
      0,
    );
    const position = logPos - size;
    if (this.#cutFile === this.#start.name && position > this.#start.position)
      throw new PhxError('PURGED', NO_SUCH_FILE);
    this.#cutFile = '';
    return position >= this.#start.position;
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
    const rotate = encodeRotate({ file: this.#file, position: 4, serverId, crc: crc || this.#began });
    this.#began = true;
    const description = formatDescriptionForDump(Buffer.from(formatDescription), { midFile });
    // A replica stops at a heartbeat whose position is behind what it was sent. A format description that is resent in
    // the middle of a file has position 0.
    this.#position = Math.max(4, parseEventHeader(description, 0).logPos);
    return [rotate, description];
  }
}
