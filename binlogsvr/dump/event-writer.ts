// Frames binlog events as MySQL packets and writes them to a binlog client.

import { eventSizeAt, eventsOf } from '../../mysql/binlog/event-splitter.ts';
import { PACKET_PAYLOAD_MAX } from '../../mysql/protocol/packet.ts';

/** The marker for a packet that holds an event, as opposed to an error or the end of the dump. */
const OK = Buffer.from([0]);

/**
 * Frames `00 | event` as packets numbered from `sequence`. The payload is split at 16 MiB - 1 (MySQL manual,
 * COM_BINLOG_DUMP response). The event is not copied, because a single row may be a gigabyte.
 */
export function frameEvent(event: Buffer, sequence: number): { packets: Buffer[]; next: number } {
  const packets: Buffer[] = [];
  let next = sequence;
  const head = (bytes: number): void => {
    const header = Buffer.allocUnsafe(4);
    header.writeUIntLE(bytes, 0, 3);
    header[3] = next & 0xff;
    packets.push(header);
    next += 1;
  };
  const total = OK.length + event.length;
  let sent = 0;
  do {
    const bytes = Math.min(PACKET_PAYLOAD_MAX, total - sent);
    head(bytes);
    if (sent === 0) packets.push(OK);
    packets.push(event.subarray(Math.max(0, sent - OK.length), sent + bytes - OK.length));
    sent += bytes;
  } while (sent < total);
  if (total % PACKET_PAYLOAD_MAX === 0) head(0);
  return { packets, next };
}

/** The number of bytes gathered before a write. It holds several transactions of typical size. */
export const GATHER_BYTES = 64 * 1024;
/** A larger event is passed to the socket as it is, because copying it would cost more than an extra write. */
const COPIED_BYTES_MAX = 8 * 1024;
/** A larger run is split into its events, so that large ones are not copied. */
const COPIED_RUN_BYTES_MAX = GATHER_BYTES;
/** This holds the runs that DumpStream yields at once, unless an append is unusually large. */
const SPARE_BYTES = 4 * GATHER_BYTES;

/** The header of a packet, and the marker. */
const FRAME_BYTES = 5;

/** The part of a socket that is used. drained() resolves when it has room again, and rejects if the client is gone. */
export type EventSocket = Readonly<{
  /** Returns false if the socket has no room for more. */
  write: (piece: Buffer) => boolean;
  cork: () => void;
  uncork: () => void;
  drained: () => Promise<unknown>;
  /** Returns true if the socket is open and no longer needs any buffer that was written to it. */
  isFlushed?: () => boolean;
}>;

/**
 * Writes binlog events to a client as packets. Consecutive small events are copied into one buffer and written
 * together. A typical transaction has four events and thus twelve pieces, and a write of many pieces costs the kernel,
 * and the receiver that it wakes, far more than the bytes do.
 */
export class EventWriter {
  readonly #socket: EventSocket;
  #sequence: number;
  #pieces: Buffer[] = [];
  #bytes = 0;
  #written = 0;
  #spare: Buffer | null = null;

  /** `sequence` is the sequence number of the first packet. */
  constructor(socket: EventSocket, sequence: number) {
    this.#socket = socket;
    this.#sequence = sequence;
  }

  /** The sequence number of the next packet, which comes after everything that has been gathered. */
  get sequence(): number {
    return this.#sequence & 0xff;
  }

  get holds(): boolean {
    return this.#pieces.length > 0;
  }

  /** Returns true once for each time that `bytes` more have been written. */
  takeWritten(bytes: number): boolean {
    if (this.#written < bytes) return false;
    this.#written = 0;
    return true;
  }

  /** Adds an event to the next write. */
  gather(event: Buffer): void {
    const { packets, next } = frameEvent(event, this.#sequence);
    this.#sequence = next;
    for (const packet of packets) this.#pieces.push(packet);
    this.#bytes += event.length;
  }

  /** Gathers events, and writes them at GATHER_BYTES. Rejects if the client disconnects while the socket is full. */
  async push(events: readonly Buffer[]): Promise<void> {
    for (const event of events) {
      this.gather(event);
      if (this.#bytes >= GATHER_BYTES) await this.flush();
    }
  }

  /** Does the same for buffers that each hold one or more whole events, without making an object for each event. */
  async pushRuns(runs: readonly Buffer[]): Promise<void> {
    let small: Buffer[] = [];
    for (const run of runs) {
      if (run.length <= COPIED_RUN_BYTES_MAX) {
        small.push(run);
        continue;
      }
      this.#gatherRuns(small);
      small = [];
      await this.push(eventsOf(run));
    }
    this.#gatherRuns(small);
    if (this.#bytes >= GATHER_BYTES) await this.flush();
  }

  /**
   * The runs are copied to the end of one buffer, and each event is then moved forward behind its frame. Moving within a
   * buffer costs far less than copying each event from another one.
   */
  #gatherRuns(runs: readonly Buffer[]): void {
    if (runs.length === 0) return;
    const frameBytes = FRAME_BYTES * runs.reduce((sum, run) => sum + countEvents(run), 0);
    const out = this.#allocate(runs.reduce((sum, run) => sum + run.length, frameBytes));
    let end = frameBytes;
    for (const run of runs) {
      out.set(run, end);
      end += run.length;
    }
    for (let to = 0, from = frameBytes; from < end;) {
      const size = eventSizeAt(out, from);
      out.writeUInt32LE((size + OK.length + (this.#sequence << 24)) >>> 0, to);
      out[to + 4] = 0;
      out.copyWithin(to + FRAME_BYTES, from, from + size);
      to += FRAME_BYTES + size;
      from += size;
      this.#sequence = (this.#sequence + 1) & 0xff;
    }
    this.#pieces.push(out);
    this.#bytes += out.length;
  }

  /** Fresh memory costs a page fault for every 4 KiB, so a backlog is sent from the same memory again and again. */
  #allocate(bytes: number): Buffer {
    const isFree = this.#pieces.length === 0 && this.#socket.isFlushed?.() === true;
    if (!isFree || bytes < GATHER_BYTES || bytes > SPARE_BYTES) return Buffer.allocUnsafe(bytes);
    this.#spare ??= Buffer.allocUnsafeSlow(SPARE_BYTES);
    return this.#spare.subarray(0, bytes);
  }

  /** Writes what was gathered. */
  async flush(): Promise<void> {
    if (this.#pieces.length === 0) return;
    const pieces = this.#pieces;
    this.#pieces = [];
    this.#written += this.#bytes;
    this.#bytes = 0;
    const room = this.#write(joined(pieces));
    if (!room && this.#socket.isFlushed?.() !== true) await this.#socket.drained();
  }

  /** Returns false if the socket has no room for more. */
  #write(pieces: readonly Buffer[]): boolean {
    if (pieces.length === 1) return this.#socket.write(pieces[0] as Buffer);
    this.#socket.cork();
    let room = true;
    for (const piece of pieces) room = this.#socket.write(piece);
    this.#socket.uncork();
    return room;
  }
}

function countEvents(run: Buffer): number {
  let count = 0;
  for (let at = 0; at < run.length; at += eventSizeAt(run, at)) count += 1;
  return count;
}

/** Joins each run of small pieces into one buffer, and keeps the order. */
function joined(pieces: readonly Buffer[]): Buffer[] {
  const out: Buffer[] = [];
  let run: Buffer[] = [];
  const end = (): void => {
    if (run.length > 0) out.push(run.length === 1 ? (run[0] as Buffer) : Buffer.concat(run));
    run = [];
  };
  for (const piece of pieces) {
    if (piece.length <= COPIED_BYTES_MAX) {
      run.push(piece);
      continue;
    }
    end();
    out.push(piece);
  }
  end();
  return out;
}
