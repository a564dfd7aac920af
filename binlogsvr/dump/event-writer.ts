import { PACKET_PAYLOAD_MAX } from '../../mysql/protocol/packet.ts';

/** Says that an event follows, not an error or the end. */
const OK = Buffer.from([0]);

/**
 * `00 | event` as packets, beginning with `sequence`: one, or several where it is split at 16 MiB - 1 (manual: COM_BINLOG_DUMP
 * response). The event is not copied: a single row may be a gigabyte.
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

/** What is gathered before it is written; several transactions of usual size. */
export const GATHER_BYTES = 64 * 1024;
/** A larger event is handed to the socket as it is: copying it would cost more than one write more. */
const COPIED_BYTES_MAX = 8 * 1024;

/** The part of a socket that is used. `drained`: resolves when it has room again, rejects when the replica left. */
export type EventSocket = Readonly<{
  /** False: it has no room for more. */
  write: (piece: Buffer) => boolean;
  cork: () => void;
  uncork: () => void;
  drained: () => Promise<unknown>;
}>;

/**
 * Writes binlog events to a replica as packets. Small ones that follow each other are gathered into one piece of memory and one
 * write: a transaction of usual size has four events and thus twelve pieces, and a write of many pieces costs the system, and the
 * receiver it wakes, far more than the bytes do.
 */
export class EventWriter {
  readonly #socket: EventSocket;
  #sequence: number;
  #pieces: Buffer[] = [];
  #bytes = 0;

  /** `sequence`: of the first packet. */
  constructor(socket: EventSocket, sequence: number) {
    this.#socket = socket;
    this.#sequence = sequence;
  }

  /** Of the next packet. What was gathered comes before it. */
  get sequence(): number {
    return this.#sequence & 0xff;
  }

  get holds(): boolean {
    return this.#pieces.length > 0;
  }

  /** Gathers; writes if that has become much. Rejects when the replica left while it did not read. */
  async push(events: readonly Buffer[]): Promise<void> {
    for (const event of events) {
      const { packets, next } = frameEvent(event, this.#sequence);
      this.#sequence = next;
      for (const packet of packets) this.#pieces.push(packet);
      this.#bytes += event.length;
      if (this.#bytes >= GATHER_BYTES) await this.flush();
    }
  }

  /** Writes what was gathered. */
  async flush(): Promise<void> {
    if (this.#pieces.length === 0) return;
    const pieces = this.#pieces;
    this.#pieces = [];
    this.#bytes = 0;
    this.#socket.cork();
    let room = true;
    for (const piece of joined(pieces)) room = this.#socket.write(piece);
    this.#socket.uncork();
    if (!room) await this.#socket.drained();
  }
}

/** Runs of small pieces become one; the order stays. */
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
