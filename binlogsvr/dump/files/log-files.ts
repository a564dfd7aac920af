// Finds the binlog files in the log, and the offsets at which they end.

import { type InstanceId, instanceId } from '../../../base/brands.ts';
import { PhxError } from '../../../base/errors.ts';
import { parseEventHeader } from '../../../mysql/binlog/binlog-event.ts';
import type { BinlogPosition } from '../../../mysql/source/binlog-statements.ts';
import type { LogSource } from '../../core/log/log-source.ts';
import { apply } from '../../core/state/state-machine.ts';
import type { ReplicatedState } from '../../core/state/state-types.ts';
import type { AppendItem, AppendValue } from '../../core/state/values.ts';
import { dumpFileName } from '../dump-stream.ts';

/** The offset of a file's first event. */
export const FILE_START = 4;
const READ_BYTES_MAX = 256 * 1024;

/**
 * `instance` holds the start of the file. `end` is the offset after its last transaction, and null if the log has no
 * transaction of that file.
 */
export type LogFile = Readonly<{ name: string; instance: InstanceId; end: number | null }>;

/** The parts of earlier files that lead up to the instance in which a file starts, oldest first. */
type Earlier = readonly LogFile[];

/**
 * The replicated state names only the current file. Earlier files are found by going back from one file's start to the
 * next, which costs one replay from a saved state for each. The same file starts again whenever sync has reconnected.
 */
export class LogFiles {
  readonly #source: LogSource;
  /** By the instance that holds a file's start. Applied values never change, so only purging removes an entry. */
  readonly #earlier = new Map<InstanceId, Earlier>();
  /** The end of the last transaction in chunks that was asked for. Finding it means reading all its chunks. */
  #chunked: Readonly<{ instance: InstanceId; end: number }> | null = null;

  constructor(source: LogSource) {
    this.#source = source;
  }

  /** The state at the start of the retained log. */
  async begin(): Promise<ReplicatedState> {
    return (await this.#source.sampleFor(null)).state;
  }

  /** The newest saved state up to `instance`, or the start of the retained log if that is later. */
  async sampleUpTo(instance: number): Promise<ReplicatedState> {
    const begin = await this.begin();
    const sample = await this.#source.sampleWhile(({ appliedIndex }) => appliedIndex <= instance);
    return sample !== null && sample.appliedIndex > begin.appliedIndex ? sample : begin;
  }

  /** The state after an applied instance. @throws PhxError PURGED */
  async stateAt(instance: number): Promise<ReplicatedState> {
    let state = await this.sampleUpTo(instance);
    if (state.appliedIndex > instance) throw new PhxError('PURGED', `read log: log entry ${instance} was purged`);
    while (state.appliedIndex < instance) {
      const entries = await this.#source.readLog(instanceId(state.appliedIndex + 1), READ_BYTES_MAX);
      if (entries.length === 0) throw new PhxError('UNAVAILABLE', `read log: log entry ${instance} is not applied`);
      for (const entry of entries)
        if (entry.instance <= instance) ({ state } = apply(state, entry.instance, entry.value));
    }
    return state;
  }

  /** The position as SHOW BINARY LOG STATUS gives it. A client that starts there gets what follows `state`. */
  async positionOf(state: ReplicatedState): Promise<BinlogPosition> {
    const file = await this.lastOf(state);
    return { file: file?.name ?? '', position: file?.end ?? FILE_START, gtidSet: state.gtidSet.toString() };
  }

  /** The file that `state` is in, up to that state. */
  async lastOf(state: ReplicatedState): Promise<LogFile | null> {
    let last: LogFile | null = null;
    for await (const part of this.#backwards(state)) {
      if (last !== null && part.name !== last.name) break;
      last = part;
      if (part.end !== null) break;
    }
    return last;
  }

  /** The files that the retained log touches, oldest first. The start of the first one may have been purged. */
  async list(): Promise<LogFile[]> {
    const files: LogFile[] = [];
    for await (const part of this.#backwards(this.#source.state)) {
      const later = files.at(-1);
      if (later?.name === part.name) files[files.length - 1] = { ...part, end: later.end ?? part.end };
      else files.push(part);
    }
    return files.reverse();
  }

  /** Yields the stretches of the log between two starts of a file, newest first. */
  async *#backwards(state: ReplicatedState): AsyncGenerator<LogFile> {
    const begin = (await this.begin()).appliedIndex;
    for (const instance of this.#earlier.keys()) if (instance <= begin) this.#earlier.delete(instance);
    let part = await this.#lastStretch(state, begin);
    if (part === null) return;
    yield part;
    while (part.instance > begin) {
      const earlier: Earlier = this.#earlier.get(part.instance) ?? (await this.#findEarlier(part.instance, begin));
      this.#earlier.set(part.instance, earlier);
      yield* earlier.toReversed();
      const [oldest] = earlier;
      if (oldest === undefined || oldest.instance === part.instance) return;
      part = oldest;
    }
  }

  async #findEarlier(instance: InstanceId, begin: InstanceId): Promise<Earlier> {
    const before = await this.#lastStretch(await this.stateAt(instance - 1), begin);
    const value = await this.#appendAt(instance);
    const parts = before === null ? [] : [before];
    for (const item of value.items) {
      if (item.kind === 'file') parts.push({ name: dumpFileName(value.epoch, item.name), instance, end: null });
      else if (item.last) parts.push({ ...(parts.pop() as LogFile), end: await this.#endOf(item, value, instance) });
    }
    return parts.slice(0, -1);
  }

  /** The stretch from the last start of a file up to `state`. */
  async #lastStretch({ file, lastTransactionIndex: last }: ReplicatedState, begin: number): Promise<LogFile | null> {
    if (file === null) return null;
    const part = { name: dumpFileName(file.epoch, file.name), instance: file.instance, end: null };
    if (last < file.instance || last <= begin) return part;
    const value = await this.#appendAt(last);
    const item = value.items.findLast((each) => each.kind === 'file' || each.last);
    return item?.kind === 'part' ? { ...part, end: await this.#endOf(item, value, last) } : part;
  }

  /** The offset after the transaction that `last` completes. `last` is an item of `value`, which is at `instance`. */
  async #endOf(last: AppendItem & { kind: 'part' }, value: AppendValue, instance: InstanceId): Promise<number> {
    if (last.first) return startOf(last.events) + last.events.length;
    if (this.#chunked?.instance === instance) return this.#chunked.end;
    // A later chunk may begin in the middle of an event, so only the first one tells an offset.
    let bytes = 0;
    let items = value.items.slice(0, value.items.indexOf(last) + 1);
    for (let at: number = instance, follows = value.follows; ;) {
      for (const item of items.toReversed()) {
        if (item.kind !== 'part') continue;
        bytes += item.events.length;
        if (!item.first) continue;
        this.#chunked = { instance, end: startOf(item.events) + bytes };
        return this.#chunked.end;
      }
      at -= 1;
      const [entry] = await this.#source.readLog(instanceId(at), 1);
      if (entry === undefined) throw new PhxError('PURGED', `read log: the first chunk of ${last.gtid} was purged`);
      // Refused appends may lie in between. Each accepted append follows the previous one.
      const before = entry.value;
      const counts = before.kind === 'append' && before.epoch === value.epoch && before.follows === follows - 1;
      items = counts ? [...before.items] : [];
      if (counts) follows -= 1;
    }
  }

  async #appendAt(instance: InstanceId): Promise<AppendValue> {
    const [entry] = await this.#source.readLog(instance, 1);
    if (entry?.value.kind === 'append') return entry.value;
    throw new PhxError('UNAVAILABLE', `read log: log entry ${instance} cannot be read now`);
  }
}

/** The offset of the first event in `events`. */
function startOf(events: Uint8Array): number {
  const { logPos, size } = parseEventHeader(events, 0);
  return logPos - size;
}
